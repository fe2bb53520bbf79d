package operator

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/internal/clock"
	"kaas/kube/client"
	"kaas/meta/config"
)

const (
	// operatorLeaseDuration is how long a standby operator waits for a leader that has stopped renewing.
	//
	// It is short because admin requests wait for the operator.
	operatorLeaseDuration = 5 * time.Second
	// operatorWriteWindow is how long the leader may write after it has sent a successful renewal.
	//
	// Standbys of earlier releases compare renewal times in whole seconds, so their wait can begin one second early.
	// The remaining half second is for writes that are on their way.
	operatorWriteWindow = operatorLeaseDuration - 1500*time.Millisecond
	// operatorRetry is the interval of the leader's renewals, and the operator's shortest wait after a failure.
	operatorRetry = time.Second
)

var errNotLeader = errors.New("this operator does not hold the Lease")

func leaseName(cfg *config.Broker) string { return cfg.KubernetesCluster() + "-operator" }

// elector competes for the operator's Lease.
type elector struct {
	leases   client.Leases
	lease    metav1.ObjectMeta
	identity string
	logger   *slog.Logger

	// seen is the last version of another holder's Lease, which was first read at seenAt.
	seen   string
	seenAt time.Time
}

// termWork runs until ctx ends. It sends its requests through fence.
type termWork func(ctx context.Context, fence func(http.RoundTripper) http.RoundTripper)

// run calls work for each term of leadership, until ctx ends. It does not log failed attempts: the
// prerequisite check reports the cause once.
func (e *elector) run(ctx context.Context, work termWork) {
	candidate := &client.Candidate{
		Leases: e.leases, Lease: e.lease, Identity: e.identity, Duration: operatorLeaseDuration,
		Window: operatorWriteWindow, Interval: operatorRetry, Timeout: operatorWriteWindow,
	}
	logger, leader := e.logger.With("lease", candidate.Name()), ""
	for ctx.Err() == nil {
		led, err := candidate.Lead(ctx, e.expired, func(term *client.Term) {
			leader, e.seen, e.seenAt = "", "", time.Time{}
			logger.Info("leading")
			work(term.Context(), fence(term.AwaitValid))
		})
		switch held, isHeld := errors.AsType[*client.HeldError](err); {
		case led && ctx.Err() != nil:
			if err := candidate.Release(ctx, operatorWriteWindow); err != nil {
				logger.Warn("cannot release the Lease; a standby takes over when it expires", "error", err)
			}
		case led:
			logger.Warn("lost the Lease; writing nothing until it is acquired again", "error", err)
			continue
		case isHeld && held.Holder != leader:
			leader = held.Holder
			logger.Info("standing by: another operator holds the Lease", "leader", leader)
		}
		clock.Sleep(ctx, operatorRetry)
	}
}

// expired compares no clocks: it times how long the Lease has not changed. A deletion is a change,
// because the leader goes on and creates the Lease again.
func (e *elector) expired(lease *coordinationv1.Lease) bool {
	version := ""
	if lease != nil {
		version = lease.ResourceVersion
	}
	if version != e.seen {
		e.seen, e.seenAt = version, time.Now()
	}
	return time.Since(e.seenAt) >= operatorLeaseDuration
}

// fence lets reads pass, and holds a write until the term may write or has ended.
func fence(mayWrite func(context.Context) bool) func(http.RoundTripper) http.RoundTripper {
	return func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodGet || mayWrite(r.Context()) {
				return next.RoundTrip(r)
			}
			if r.Body != nil {
				_ = r.Body.Close() // a RoundTripper must close it; nothing was read
			}
			return nil, errNotLeader
		})
	}
}
