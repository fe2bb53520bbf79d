package server

import (
	"context"
	"log/slog"

	"kaas/auth/expiry"
	"kaas/meta/config"
	"kaas/obs"
)

// Monitoring gives a process without a broker the HTTP endpoints and the profiling of one.
type Monitoring struct {
	stopStack
}

// MonitoringOptions configure Monitoring. All fields are required.
type MonitoringOptions struct {
	// Component is a label of the profiles, which tells them from those of brokers.
	Component string
	Config    *config.Broker
	Health    *obs.Health
	Registry  *obs.Registry
	Logger    *slog.Logger
	Version   string
	Profiler  Profiler
	// KubernetesCertificates lists those of the client of the API server.
	KubernetesCertificates func() []expiry.Certificate
}

// StartMonitoring opens http.address and starts the profiler, as far as they are configured.
func StartMonitoring(ctx context.Context, o MonitoringOptions) (*Monitoring, error) {
	m := &Monitoring{}
	processMetrics(o.Registry, o.Health, o.Version)
	http, err := startHTTP(o.Config, o.Health, o.Registry, o.Logger)
	if err != nil {
		return nil, err
	}
	m.onStop("http.address", http.stop)
	certificates := expiry.NewMonitor(o.Logger)
	m.onStop("the watch of certificates", certificates.Start(o.Registry))
	certificates.Watch("kubernetes", o.KubernetesCertificates)
	if http != nil {
		http.watchCertificates(certificates)
		o.Logger.Info("serving /healthz, /readyz and /metrics", slog.String("http", http.addr.String()))
	}
	labels := profileLabels(o.Config, o.Config.KubernetesCluster(), o.Version)
	labels["component"] = o.Component
	delete(labels, "node")
	if err := o.Profiler.start(o.Config, labels, o.Logger, &m.stopStack); err != nil {
		m.abortStart(ctx, o.Logger)
		return nil, err
	}
	return m, nil
}

// Shutdown stops the profiler and the HTTP server.
func (m *Monitoring) Shutdown(ctx context.Context) error { return m.stopAll(ctx) }
