package telemetry

import (
	"cmp"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth/quota"
	"kaas/codec"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

// Options are what a Service is made of. All must be given.
type Options struct {
	Config *config.Broker
	// Subscriptions returns those in force.
	Subscriptions func() meta.NamedConfigs
	// Submit runs work off the event loop, or returns false at once.
	Submit func(work func()) bool
	Clock  func() time.Time
	Logger *slog.Logger
	// Memory is the console's share. Nil is unlimited.
	Memory *budget.Share
}

// Service answers the two requests and holds what clients have pushed.
type Service struct {
	Options
	subscriptions subscriptionCache
	badPushes     obs.Limited

	mu sync.Mutex
	// +checklocks:mu
	instances instances
}

// New returns a service without instances.
func New(o Options) *Service {
	return &Service{Options: o, instances: instances{
		byID: map[meta.UUID]*instance{}, maxInstances: int(o.Config.MetricsClientMaxInstances), maxSeries: int(o.Config.MetricsClientMaxSeries),
		share: o.Memory, held: budget.NewAllowance(o.Memory, budget.ClientMetrics).Hold(),
	}}
}

// APIs returns no keys if client metrics are off. Clients then do not ask.
func (s *Service) APIs() []codec.API {
	if s.Config.MetricsClientMaxSeries == 0 {
		return nil
	}
	return []codec.API{s.getSubscriptionsAPI(), s.pushAPI()}
}

// client is the sender of a request.
type client struct {
	principal, id, software, version, address string
	port                                      int32
}

// property returns what a subscription's match compares.
func (c *client) property(name string, instance meta.UUID) string {
	switch name {
	case "client_instance_id":
		return instance.String()
	case "client_id":
		return c.id
	case "client_software_name":
		return c.software
	case "client_software_version":
		return c.version
	case "client_source_address":
		return c.address
	case "client_source_port":
		return strconv.Itoa(int(c.port))
	}
	panic("BUG: a subscription with an unknown property was accepted: " + name)
}

// serve completes an API. The handler copies the session on the event loop, which may write it
// again, and decodes and answers on the pool.
func serve[Q kmsg.Request](s *Service, api codec.API, newRequest func() Q, answer func(*client, Q) kmsg.Response, refusal func(code int16) kmsg.Response) codec.API {
	api.Class, api.EstimateBytes = codec.TwoPhase, codec.SmallEstimate
	api.Refuse = func(r *codec.Request, code int16, _ int32) { r.Respond(refusal(code)) }
	api.Handle = func(r *codec.Request) {
		session := r.Session
		c := &client{principal: session.Principal, id: string(r.ClientID), address: session.RemoteHost, port: session.RemotePort,
			software: cmp.Or(session.ClientSoftwareName, "unknown"), version: cmp.Or(session.ClientSoftwareVersion, "unknown")}
		work := codec.Guarded(r, s.Logger, func(r *codec.Request) {
			started, request := time.Now(), newRequest()
			if err := r.Decode(request); err != nil {
				r.Fail(err)
				return
			}
			response := answer(c, request)
			if user, ok := r.Throttler.(*quota.Connection); ok { // dispatch has charged only the time on the loop
				user.Charge(quota.Request, float64(time.Since(started)))
			}
			r.Respond(response)
		})
		if !s.Submit(work) {
			r.API.Refuse(r, kerr.ThrottlingQuotaExceeded.Code, limits.RefusedThrottleMs)
		}
	}
	return api
}

// withInstance runs use under the lock, with an instance whose subscription is current, and returns
// its error. Instance ids are public on /metrics, so one that another user holds is refused.
func (s *Service) withInstance(id meta.UUID, c *client, use func(in *instance, now time.Time) *kerr.Error) (*instance, *kerr.Error) {
	all := s.subscriptions.current(s.Subscriptions(), s.Logger)
	s.mu.Lock()
	var own *subscription
	if in := s.instances.byID[id]; in != nil && in.subscription.of == all {
		own = in.subscription
	}
	s.mu.Unlock()
	if own == nil {
		own = all.match(id, c)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.Clock()
	in := s.instances.get(id, c, now)
	if in.principal != c.principal {
		return nil, kerr.InvalidRequest
	}
	s.instances.subscribe(in, own)
	in.expires = now.Add(max(telemetryExpiryMs*time.Millisecond, 3*own.interval()))
	return in, use(in, now)
}
