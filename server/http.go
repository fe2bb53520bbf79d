package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"time"

	"kaas/auth/expiry"
	"kaas/auth/tlsconfig"
	"kaas/meta/config"
	"kaas/obs"
)

const (
	// httpHeaderTimeout and httpHeaderBytes bound what an idle or hostile peer
	// of http.address costs.
	httpHeaderTimeout = 5 * time.Second
	httpHeaderBytes   = 16 << 10
	// httpIdleTimeout is longer than the usual intervals of scrapes.
	httpIdleTimeout = 5 * time.Minute
)

// httpServer serves /healthz, /readyz, /metrics and the console.
type httpServer struct {
	server      *http.Server
	addr        net.Addr
	done        chan struct{}
	logins      *httpLogins
	connections *httpConnections
	// console is nil in a process that has none.
	console atomic.Pointer[http.HandlerFunc]
	// stopWatching is nil without TLS.
	stopWatching func(context.Context) error
}

// startHTTP returns nil without an error when http.address is empty, and when
// it was not set and its default is taken: two brokers on one host are common,
// and the second one must serve Kafka all the same. An address that the
// operator chose must be had.
func startHTTP(cfg *config.Broker, health *obs.Health, registry *obs.Registry, logger *slog.Logger) (*httpServer, error) {
	if cfg.HTTPAddress == "" {
		return nil, nil
	}
	var certificates *tlsconfig.Listener
	if cfg.HTTPTLSEnable {
		var err error
		certificates, err = tlsconfig.New(config.HTTPListener, "HTTPS", httpTLSSettings{cfg.ForListener(config.HTTPListener)}, logger)
		if err != nil {
			return nil, fmt.Errorf("http.tls.enable: %w", err)
		}
	}
	listener, err := net.Listen("tcp", cfg.HTTPAddress)
	if err != nil {
		if errors.Is(err, syscall.EADDRINUSE) && !cfg.IsSet("http.address") {
			logger.Warn("http.address is in use: running without /healthz, /readyz and /metrics; set another address, or an empty one to switch it off",
				slog.String("http.address", cfg.HTTPAddress))
			return nil, nil
		}
		return nil, fmt.Errorf("http.address %s: %w", cfg.HTTPAddress, err)
	}
	h := &httpServer{addr: listener.Addr(), done: make(chan struct{}), logins: newHTTPLogins(cfg, certificates)}
	h.connections = newHTTPConnections(logger)
	handler := h.logins.guard(h.withConsole(httpHandler(health, registry, h.logins)))
	h.server = newHTTPServer(handler, h.connections, logger)
	if certificates != nil {
		listener, h.stopWatching = tls.NewListener(listener, certificates.Config()), watchTLS(certificates)
	}
	go func() {
		defer close(h.done)
		if err := h.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			logger.Error("the HTTP server has stopped", slog.String("http.address", cfg.HTTPAddress), slog.Any("error", err))
		}
	}()
	return h, nil
}

func (h *httpServer) watchCertificates(monitor *expiry.Monitor) {
	if listener := h.logins.certificates; listener != nil {
		monitor.Watch("http", listener.Certificates)
	}
}

func newHTTPServer(handler http.Handler, connections *httpConnections, logger *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: httpHeaderTimeout,
		MaxHeaderBytes:    httpHeaderBytes,
		IdleTimeout:       httpIdleTimeout,
		ConnState:         connections.changed,
		ErrorLog:          slog.NewLogLogger(logger.Handler(), slog.LevelWarn),
	}
}

// httpHandler serves the paths outside the console. Only the probes are open to everybody.
func httpHandler(health *obs.Health, registry *obs.Registry, logins *httpLogins) http.Handler {
	withPprof := logins.config.ProfilingPprofEnable
	pages := newMetricsPages(registry.Write, usableMemory()/metricsMemoryRatio)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintln(w, "ok") // a peer that is gone needs no answer
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		ready, reasons := health.State()
		if !ready {
			if !logins.seesReasons(r) {
				reasons = "not ready; log in with Describe on the cluster, or run kaas health, to see the reason"
			}
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = fmt.Fprintln(w, reasons)
			return
		}
		_, _ = fmt.Fprintln(w, "ready")
	})
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		if caller, ok := logins.admit(w, r); ok {
			pages.serve(w, r, caller.describer())
		}
	})
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		if _, ok := logins.admit(w, r); ok {
			_, _ = fmt.Fprint(w, rootPage(withPprof))
		}
	})
	if withPprof {
		profiles := http.NewServeMux()
		servePprof(profiles)
		mux.HandleFunc("GET /debug/pprof/", func(w http.ResponseWriter, r *http.Request) {
			if logins.admitToProfiles(w, r) {
				profiles.ServeHTTP(w, r)
			}
		})
	}
	return mux
}

// rootPage says which paths there are.
func rootPage(withPprof bool) string {
	page := "kaas, a Kafka-compatible broker. Endpoints:\n\n" +
		"/healthz  200 while the process is alive\n" +
		"/readyz   200 when the broker is ready, otherwise 503 with the reason\n" +
		"/metrics  metrics in the Prometheus text format\n"
	if withPprof {
		page += "/debug/pprof/  Go runtime profiles\n"
	}
	return page
}

func (h *httpServer) stop(ctx context.Context) error {
	if h == nil {
		return nil
	}
	err := h.server.Shutdown(ctx)
	<-h.done
	if h.stopWatching != nil {
		err = errors.Join(err, h.stopWatching(ctx))
	}
	return err
}

func (s *Server) startHTTP(context.Context) (err error) {
	s.http, err = startHTTP(s.config, s.health, s.registry, s.logger)
	if s.http != nil {
		s.http.connections.countIn(s.memory.Connections)
		s.http.watchCertificates(s.certificates)
	}
	if err == nil {
		s.onStop("http.address", s.http.stop)
		s.serveConsole(consoleUnavailable)
	}
	return err
}
