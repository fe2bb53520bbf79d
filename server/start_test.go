package server

import (
	"log/slog"
	"testing"

	"kaas/archive/stores"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/obs"
	"kaas/server/profiling"
)

func loadConfig(t *testing.T, settings ...string) *config.Broker {
	t.Helper()
	cfg, _, err := config.LoadBroker(nil, nil, EmbeddedSettings(settings...))
	testutil.Must(t, err)
	return cfg
}

func quietOptions(cfg *config.Broker) Options {
	return Options{
		Config: cfg, Logger: obs.Discard(), LogLevel: new(slog.LevelVar),
		OpenBucket: stores.OpenWithin, Profiler: profiling.Start,
	}
}

// tryStart starts a broker as package kaastest does, which these tests cannot import.
func tryStart(t *testing.T, cfg *config.Broker) (*Server, error) {
	e, err := StartEmbedded(t.Context(), quietOptions(cfg))
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { testutil.Must(t, e.Close()) })
	return e.Server, nil
}

func mustStart(t *testing.T, cfg *config.Broker) *Server {
	t.Helper()
	s, err := tryStart(t, cfg)
	testutil.Must(t, err)
	return s
}

// newServer is for a test that replaces a part of the broker before its start, or looks at the process.
func newServer(cfg *config.Broker) *Server { return New(quietOptions(cfg)) }
