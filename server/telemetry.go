package server

import (
	"time"

	"kaas/admin"
	"kaas/broker/telemetry"
	"kaas/codec"
	"kaas/meta"
)

const (
	// telemetryWorkers is 1, so that clients' metrics take one core at most. telemetryQueue holds
	// the first requests of a fleet of clients that starts at once.
	telemetryWorkers = 1
	telemetryQueue   = 1_024
)

// startTelemetry puts clients' metrics on /metrics and returns the APIs by which they arrive.
func (s *Server) startTelemetry() []codec.API {
	pool := admin.NewPool(telemetryWorkers, telemetryQueue, s.logger)
	poolMetrics(s.registry, "telemetry", telemetryWorkers, pool)
	s.onStop("the telemetry worker pool", pool.Close)
	service := telemetry.New(telemetry.Options{
		Config: s.config, Logger: s.logger, Clock: time.Now, Submit: pool.Submit, Memory: s.memory.Console,
		Subscriptions: func() meta.NamedConfigs { return s.images.Load().ClientMetrics() },
	})
	s.registry.Collect(service.Collect)
	return service.APIs()
}
