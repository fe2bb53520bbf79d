package server

import (
	"bytes"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"kaas/meta/config"
	"kaas/obs"
)

func TestBusyDefaultOfHTTPAddressIsAWarning(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	cfg := *config.DefaultBroker()
	cfg.HTTPAddress = taken.Addr().String() // as if it were the default: no key set it
	var log bytes.Buffer
	h, err := startHTTP(&cfg, &obs.Health{}, obs.NewRegistry(), obs.NewLogger(&log, true, slog.LevelInfo))
	if err != nil || h != nil {
		t.Fatalf("%v %v", h, err)
	}
	if !strings.Contains(log.String(), "level=WARN") || !strings.Contains(log.String(), cfg.HTTPAddress) {
		t.Errorf("%q", log.String())
	}
	if err := h.stop(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestPprofIsOffUnlessEnabled(t *testing.T) {
	t.Parallel()
	for enabled, want := range map[bool]int{false: http.StatusNotFound, true: http.StatusOK} {
		answer := httptest.NewRecorder()
		cfg := config.DefaultBroker()
		cfg.ProfilingPprofEnable = enabled
		httpHandler(&obs.Health{}, obs.NewRegistry(), newHTTPLogins(cfg, nil)).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/debug/pprof/", nil))
		if answer.Code != want {
			t.Errorf("profiling.pprof.enable=%v: %d", enabled, answer.Code)
		}
	}
}
