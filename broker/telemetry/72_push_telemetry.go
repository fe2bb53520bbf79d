package telemetry

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/codec/batch"
	"kaas/meta"
)

// telemetryExpiryMs is the shortest time for which a silent instance is kept, as in Kafka. It is
// also how long the last values of a closed client stay for a scrape.
const telemetryExpiryMs = 60_000

// PushTelemetry (key 72), v0. It needs no ACL.
//
//   - An instance may push once per interval, once right after it got its subscription, and once
//     more when it terminates. Unlike in Kafka, a refused last push can be sent again.
//   - A payload above telemetry.max.bytes gets TELEMETRY_TOO_LARGE. One that exceeds it after
//     decompression gets INVALID_RECORD, as in Kafka, and so does one that cannot be read.
//   - Values beyond a bound are dropped and counted. The push succeeds.
func (s *Service) pushAPI() codec.API {
	return serve(s, codec.API{Key: 72, Name: "PushTelemetry", Note: "the values appear on /metrics"},
		kmsg.NewPtrPushTelemetryRequest, s.push, pushAnswer)
}

func pushAnswer(code int16) kmsg.Response { return &kmsg.PushTelemetryResponse{ErrorCode: code} }

func (s *Service) push(c *client, request *kmsg.PushTelemetryRequest) kmsg.Response {
	id := meta.UUID(request.ClientInstanceID)
	if id.IsZero() || id == (meta.UUID{15: 1}) { // Kafka reserves both
		return pushAnswer(kerr.InvalidRequest.Code)
	}
	var own *subscription
	in, refusal := s.withInstance(id, c, func(in *instance, now time.Time) *kerr.Error {
		own = in.subscription
		refusal := s.admit(in, request, now)
		in.pace.mayGet = refusal == kerr.UnknownSubscriptionID || refusal == kerr.UnsupportedCompressionType
		if request.Terminating {
			in.expires = now.Add(telemetryExpiryMs * time.Millisecond)
		} else {
			in.pace.terminated = false // as in Kafka, an instance that goes on is refused only once
		}
		return refusal
	})
	if refusal != nil {
		return pushAnswer(refusal.Code)
	}
	pushed, err := s.read(request, own)
	if err != nil {
		s.badPushes.Warn(s.Logger, "a client's metrics are refused with INVALID_RECORD; it must push OTLP that is at most telemetry.max.bytes long after decompression",
			"remote", c.address, "clientId", shortLabel(c.id), "error", err)
		return pushAnswer(kerr.InvalidRecord.Code)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	in.pace.terminated = request.Terminating
	s.instances.store(in, pushed)
	return pushAnswer(0)
}

// admit checks a push in Kafka's order. A push that is on time uses up its turn even if it is refused.
func (s *Service) admit(in *instance, request *kmsg.PushTelemetryRequest, now time.Time) *kerr.Error {
	switch p := &in.pace; {
	case p.terminated:
		return kerr.InvalidRequest
	case p.mayPush || now.Sub(p.lastPush) >= in.subscription.interval():
		p.lastPush, p.mayPush = now, false
	case !request.Terminating:
		return kerr.ThrottlingQuotaExceeded
	}
	switch {
	case request.SubscriptionID != in.subscription.id:
		return kerr.UnknownSubscriptionID
	case request.CompressionType != 0 && !slices.Contains(compressions, request.CompressionType):
		return kerr.UnsupportedCompressionType
	case len(request.Metrics) > int(s.Config.TelemetryMaxBytes):
		return kerr.TelemetryTooLarge
	}
	return nil
}

func (s *Service) read(request *kmsg.PushTelemetryRequest, own *subscription) (_ *payload, err error) {
	data := request.Metrics
	if len(data) > 0 && request.CompressionType != 0 {
		if data, err = batch.DecompressBytes(data, batch.Compression(request.CompressionType), int(s.Config.TelemetryMaxBytes)); err != nil {
			return nil, err
		}
	}
	return decode(data, own.wants)
}
