package server

import (
	"context"
	"log/slog"

	"kaas/internal/limits"
	"kaas/kube"
	"kaas/meta"
	"kaas/meta/config"
)

// Reconcilers stop like the other parts of a server. Set the options before Start.
type Reconcilers struct {
	kube.Reconcilers
	*stopStack
}

// NewReconcilers returns reconcilers that are not running yet.
func NewReconcilers(store meta.ResourceStore, cfg *config.Broker, logger *slog.Logger, hooks kube.ReconcilerHooks) *Reconcilers {
	r := &Reconcilers{kube.Reconcilers{Store: store, Config: cfg, Logger: logger, Hooks: hooks}, &stopStack{}}
	r.Started = func(kind meta.Kind, stop func()) {
		r.onStop("the "+string(kind)+" reconciler", bounded(limits.StopStepTimeout, func() error { stop(); return nil }))
	}
	return r
}

// Start is StartAll. If it fails, it stops what it has started.
func (r *Reconcilers) Start(ctx context.Context) error {
	err := r.StartAll(ctx)
	if err != nil {
		r.abortStart(ctx, r.Logger)
	}
	return err
}

// Shutdown stops the reconcilers. It leaves the resource store open.
func (r *Reconcilers) Shutdown(ctx context.Context) error { return r.stopAll(ctx) }
