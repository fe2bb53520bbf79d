package server

import (
	"time"

	"kaas/admin"
	"kaas/codec"
	"kaas/internal/base/limits"
	"kaas/internal/service/telemetry"
	"kaas/meta"
)

// startTelemetry puts clients' metrics on /metrics and returns the APIs by which they arrive.
func (s *Server) startTelemetry() []codec.API {
	pool := admin.NewPool(limits.TelemetryWorkers, limits.TelemetryQueue, s.logger)
	poolMetrics(s.registry, "telemetry", limits.TelemetryWorkers, pool)
	s.onStop("the telemetry worker pool", pool.Close)
	service := telemetry.New(telemetry.Options{
		Config: s.config, Logger: s.logger, Clock: time.Now, Submit: pool.Submit,
		Subscriptions: func() meta.NamedConfigs { return s.images.Load().ClientMetrics() },
	})
	s.registry.Collect(service.Collect)
	return service.APIs()
}
