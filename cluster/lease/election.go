package lease

import (
	"context"
	"strconv"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/kube/client"
	"kaas/meta/config"
	"kaas/obs"
)

// brokerLeaseReleaseTimeout is how long a stopping broker waits for the API server to release a Lease.
const brokerLeaseReleaseTimeout = time.Second

// ControllerLeaseName returns the name of the Lease that the controller holds.
func ControllerLeaseName(cfg *config.Broker) string { return cfg.KubernetesCluster() + "-controller" }

// Lead competes for the controller's Lease until ctx ends, and calls term each time it is acquired.
// The context of term ends when the Lease is lost. The identity is the node id, so a restarted
// controller regains the Lease at once.
//
// A standby does not poll. It tries to acquire the Lease only when the watch shows it to be vacant.
func (l *Lease) Lead(ctx context.Context, term func(context.Context)) error {
	leases, err := client.NewLeases(l.client)
	if err != nil {
		return err
	}
	cfg, warnings := l.options.Config, obs.Limited{Every: time.Minute}
	candidate := &client.Candidate{
		Leases: leases, Identity: strconv.Itoa(int(cfg.NodeID)), Healthy: l.canFailOver,
		Lease: metav1.ObjectMeta{
			Namespace: l.client.Namespace, Name: ControllerLeaseName(cfg),
			Labels: map[string]string{ClusterLabel: cfg.KubernetesCluster()},
		},
		Duration: l.session, Window: l.heartbeat + l.session*2/3, Interval: l.heartbeat, Timeout: l.session / 2,
	}
	for ctx.Err() == nil {
		changed := l.Changed()
		if vacant, expiredRenewal := l.history.controllerVacant(candidate.Identity, time.Now()); vacant {
			expired := func(lease *coordinationv1.Lease) bool {
				return lease == nil || lease.Spec.RenewTime == nil || lease.Spec.RenewTime.Time.Equal(expiredRenewal)
			}
			led, err := candidate.Lead(ctx, expired, func(t *client.Term) { term(t.Context()) })
			if ctx.Err() == nil && err != nil && !client.LostRace(err) {
				warnings.Warn(l.options.Logger, "cannot acquire or keep the controller's Lease", "lease", candidate.Name(), "error", err)
			}
			if ctx.Err() != nil && led {
				if err := candidate.Release(ctx, brokerLeaseReleaseTimeout); err != nil {
					l.options.Logger.Info("cannot release the controller's Lease; it will expire", "error", err)
				}
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// canFailOver fails while the broker is cut from the volume or its watch. It must not be the
// controller then.
func (l *Lease) canFailOver() error {
	err := l.checkVolume()
	if err == nil && !l.history.watching(time.Now()) {
		return errSilentWatch
	}
	return err
}
