package server

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/pprof"
	"os"
	"strconv"
	"strings"

	"kaas/codec"
	"kaas/meta/config"
	"kaas/obs"
)

// startProfiling begins to push profiles when a Pyroscope server is set. It
// comes after the store, whose cluster id is a label.
func (s *Server) startProfiling(context.Context) error {
	labels := profileLabels(s.config, s.store.ClusterID(), s.version)
	return s.profiler.start(s.config, labels, s.logger, &s.stopStack)
}

func (p Profiler) start(c *config.Broker, labels map[string]string, logger *slog.Logger, stack *stopStack) error {
	if !c.ProfilingPprofEnable && c.ProfilingPyroscopeServerAddress == "" {
		return nil
	}
	stop, err := p(c, labels, logger)
	if err != nil {
		return err
	}
	stack.onStop("profiling", func(context.Context) error {
		stop()
		return nil
	})
	return nil
}

// profileLabels are those that are always there and the configured ones, which
// win.
func profileLabels(c *config.Broker, clusterID, version string) map[string]string {
	labels := map[string]string{"version": version, "node": strconv.Itoa(int(c.NodeID)), "cluster": clusterID}
	if pod := os.Getenv("HOSTNAME"); pod != "" {
		labels["pod"] = pod
	}
	for _, label := range c.ProfilingPyroscopeLabels {
		name, value, _ := strings.Cut(label, "=")
		labels[name] = value
	}
	return labels
}

// labelled makes each API's handler run with the API's name as a label of the
// goroutine, if that is asked for.
func labelled(enabled bool, apis []codec.API) []codec.API {
	if !enabled {
		return apis
	}
	for i := range apis {
		labels, handle := obs.NewAPILabel(apis[i].Name), apis[i].Handle
		apis[i].Handle = func(r *codec.Request) {
			labels.Begin()
			handle(r)
			obs.EndAPILabel()
		}
	}
	return apis
}

// servePprof adds /debug/pprof.
func servePprof(mux *http.ServeMux) {
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", serveCmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
}
