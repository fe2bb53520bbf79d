package telemetry

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/codec/batch"
	"kaas/meta"
)

// GetTelemetrySubscriptions (key 71), v0. It needs no ACL.
//
//   - A request without an instance id gets a new one.
//   - The answer joins all matching subscriptions. Without metrics in it, the client asks again
//     after the interval.
//   - An instance may ask once per interval, or at once after a push was refused for its
//     subscription id or compression. Otherwise it gets THROTTLING_QUOTA_EXCEEDED.
func (s *Service) getSubscriptionsAPI() codec.API {
	return serve(s, codec.API{Key: 71, Name: "GetTelemetrySubscriptions", Note: "needs no plug-in; advertised only while a subscription exists"},
		kmsg.NewPtrGetTelemetrySubscriptionsRequest, s.getSubscriptions, refuseGet)
}

func refuseGet(code int16) kmsg.Response {
	return &kmsg.GetTelemetrySubscriptionsResponse{ErrorCode: code}
}

// compressions are in the order in which clients should prefer them.
var compressions = []int8{int8(batch.Zstd), int8(batch.LZ4), int8(batch.Gzip), int8(batch.Snappy)}

func (s *Service) getSubscriptions(c *client, request *kmsg.GetTelemetrySubscriptionsRequest) kmsg.Response {
	id := meta.UUID(request.ClientInstanceID)
	if id.IsZero() {
		id = meta.NewUUID()
	}
	var own *subscription
	_, refusal := s.withInstance(id, c, func(in *instance, now time.Time) *kerr.Error {
		own = in.subscription
		switch p := &in.pace; {
		case now.Sub(p.lastGet) >= own.interval() && now.Sub(p.lastPush) >= own.interval():
			p.lastGet, p.mayPush = now, true
		case !p.mayGet:
			return kerr.ThrottlingQuotaExceeded
		}
		in.pace.mayGet = false
		return nil
	})
	if refusal != nil {
		return refuseGet(refusal.Code)
	}
	return &kmsg.GetTelemetrySubscriptionsResponse{
		ClientInstanceID: id, SubscriptionID: own.id, RequestedMetrics: own.metrics, PushIntervalMillis: own.intervalMs,
		AcceptedCompressionTypes: compressions, TelemetryMaxBytes: s.Config.TelemetryMaxBytes, DeltaTemporality: true,
	}
}
