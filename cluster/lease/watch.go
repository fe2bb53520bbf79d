package lease

import (
	"context"
	"errors"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/watch"

	"kaas/internal/clock"
	"kaas/obs"
)

// watch feeds the history until ctx ends. It is not a reflector, because a reflector would not
// notice a watch that has gone silent, and no failover happens without a working watch.
func (l *Lease) watch(ctx context.Context) {
	warnings := obs.Limited{Every: time.Minute}
	for ctx.Err() == nil {
		if err := l.watchOnce(ctx); err != nil && ctx.Err() == nil {
			warnings.Warn(l.options.Logger, "cannot watch the brokers' Leases; this broker cannot act as the controller meanwhile", "error", err)
		}
		clock.Sleep(ctx, l.heartbeat)
	}
}

var errSilentWatch = errors.New("the watch has shown no renewal for broker.session.timeout.ms")

// watchOnce names no resource version, so the API server begins with the present Leases.
func (l *Lease) watchOnce(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(l.session, func() { cancel(errSilentWatch) })
	defer silence.Stop()
	api, err := l.api()
	if err != nil {
		return err
	}
	request := l.onLeases(api.Get()).Param("watch", "true")
	request.Param("labelSelector", ClusterLabel+"="+l.options.Config.KubernetesCluster())
	events, err := request.Watch(ctx)
	if err != nil {
		return err
	}
	defer events.Stop()
	for event := range events.ResultChan() {
		silence.Reset(l.session)
		lease, ok := event.Object.(*coordinationv1.Lease)
		switch {
		case ctx.Err() != nil:
		case event.Type == watch.Error:
			return apierrors.FromObject(event.Object)
		case ok:
			l.observe(lease, event.Type == watch.Deleted)
		}
	}
	return context.Cause(ctx)
}

func (l *Lease) observe(lease *coordinationv1.Lease, deleted bool) {
	if lease.GetName() == ControllerLeaseName(l.options.Config) {
		observed := observedController{seen: time.Now()}
		if !deleted && lease.Spec.RenewTime != nil { // brokers always write that
			observed.holder, observed.duration = holding(lease.Spec)
			observed.stated = lease.Spec.RenewTime.Time
		}
		l.history.observeController(observed)
		return
	}
	// The operator warns of a Lease that does not describe a broker. A broker whose Lease is deleted
	// creates it again with its next renewal.
	if record, err := parse(lease); err == nil && !deleted && !l.onOtherVolume(record) {
		l.history.observeBroker(record, time.Now())
	}
}
