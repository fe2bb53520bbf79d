package server

import (
	"fmt"
	"log/slog"
	"time"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/codec"
	"kaas/kube/filestore"
	"kaas/obs"
)

// requestMetrics implements broker.Metrics. It is called on event loops:
// everything is looked up before, so a request costs a few atomic adds and no
// allocation. Immutable after newRequestMetrics.
type requestMetrics struct {
	byKey   [maxAPIKey]*obs.Durations
	other   *obs.Durations
	refused map[string]*obs.Counter
}

const maxAPIKey = 128

// refusals are the reasons that the broker gives to RequestRefused.
var refusals = []string{"malformed", "not served", "memory of requests under way", "memory of answers", "worker pool", "not authenticated", "authentication failed"}

func newRequestMetrics(registry *obs.Registry) *requestMetrics {
	m := &requestMetrics{other: newAPIMetrics(registry, "other"), refused: make(map[string]*obs.Counter)}
	for _, reason := range refusals {
		m.refused[reason] = registry.Counter(fmt.Sprintf("kaas_requests_refused_total{reason=%q}", reason))
	}
	return m
}

// serves makes the series of the registry's APIs; before the first request.
func (m *requestMetrics) serves(registry *obs.Registry, apis *codec.Registry) {
	for _, api := range apis.All() {
		if api.Key >= 0 && api.Key < maxAPIKey {
			m.byKey[api.Key] = newAPIMetrics(registry, api.Name)
		}
	}
}

func newAPIMetrics(registry *obs.Registry, api string) *obs.Durations {
	durations := registry.Durations(fmt.Sprintf("kaas_request_seconds{api=%q}", api))
	registry.Collect(func(add obs.Add) {
		requests, requestBytes := durations.Totals()
		add("kaas_requests_total", float64(requests), api)
		add("kaas_request_bytes_total", float64(requestBytes), api)
	})
	return durations
}

// RequestEnded implements broker.Metrics. Bytes of replies are counted by
// the network: the broker does not know them for replies that hold file ranges.
func (m *requestMetrics) RequestEnded(loop int, api *codec.API, requestBytes int, took time.Duration) {
	durations := m.other
	if api.Key >= 0 && api.Key < maxAPIKey && m.byKey[api.Key] != nil {
		durations = m.byKey[api.Key]
	}
	durations.Observe(loop, took, requestBytes)
}

// newThrottleMetrics counts throttled replies and for how long.
func newThrottleMetrics(registry *obs.Registry) func(quota.Kind, time.Duration) {
	var replies [4]*obs.Counter
	var seconds [4]*obs.FloatCounter
	for kind, name := range []string{quota.Produce: "produce", quota.Consume: "fetch", quota.Request: "request", quota.Mutation: "controller_mutation"} {
		replies[kind] = registry.Counter(fmt.Sprintf("kaas_throttled_total{quota=%q}", name))
		seconds[kind] = registry.FloatCounter(fmt.Sprintf("kaas_throttled_seconds_total{quota=%q}", name))
	}
	return func(kind quota.Kind, throttle time.Duration) {
		replies[kind].Inc()
		seconds[kind].Add(throttle.Seconds())
	}
}

// newDenialMetrics counts denials and writes what Kafka's authorizer writes of them
// (its audit line at INFO), at most one line a second.
func newDenialMetrics(registry *obs.Registry, logger *slog.Logger) func(auth.Denial) {
	type question struct {
		op       auth.Operation
		resource auth.ResourceType
	}
	counters := map[question]*obs.Counter{} // not changed any more
	for _, resource := range []auth.ResourceType{auth.ResourceTopic, auth.ResourceGroup, auth.ResourceCluster, auth.ResourceTransactionalID} {
		for _, op := range auth.SupportedOperations(resource) {
			counters[question{op, resource}] = registry.Counter(fmt.Sprintf("kaas_authorization_denied_total{operation=%q,resource_type=%q}", op, resource))
		}
	}
	limited := &obs.Limited{}
	return func(d auth.Denial) {
		if c := counters[question{d.Operation, d.Resource}]; c != nil {
			c.Inc()
		}
		limited.Info(logger, "authorization denied", "principal", d.Principal, "operation", d.Operation.String(), "host", d.Host,
			"resource", d.Pattern(), "request", d.Request)
	}
}

// resourceMetrics counts the resources and the files that can't be read.
func resourceMetrics(registry *obs.Registry, files *filestore.Store) {
	registry.Collect(func(add obs.Add) {
		for of, n := range files.Census() {
			add("kaas_resources", float64(n), string(of.Kind), of.Ready)
		}
	})
	registry.Gauge("kaas_resource_files_unreadable", func() float64 { return float64(files.UnreadableFiles()) })
}

// RequestRefused implements broker.Metrics.
func (m *requestMetrics) RequestRefused(reason string) {
	if c := m.refused[reason]; c != nil {
		c.Inc()
	}
}
