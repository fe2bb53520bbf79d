// Package election holds a Kubernetes Lease for one leader: the operator or the controller.
//
// client-go's leader election is not used for two reasons. It links every API group, which doubles
// the binary. And it counts its deadline from the response to a renewal, while a standby counts
// from the renewal itself.
package election

import (
	"context"
	"errors"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
)

// HeldError says that another candidate holds the Lease.
type HeldError struct{ Holder string }

func (e *HeldError) Error() string { return "the Lease is held by " + e.Holder }

// LostRace reports whether an error only says that another candidate was first.
func LostRace(err error) bool {
	var held *HeldError
	return errors.As(err, &held) || apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err)
}

// Candidate competes for one Lease. It is not safe for concurrent use.
type Candidate struct {
	Leases Leases
	// Lease has the namespace, the name and the labels of the Lease.
	Lease    metav1.ObjectMeta
	Identity string
	// Duration is how long other candidates wait for a holder that has stopped renewing.
	Duration time.Duration
	// Window is how long a term lasts after a successful renewal was sent.
	Window time.Duration
	// Interval is the time between renewals, and Timeout the limit of one request.
	Interval, Timeout time.Duration
	// Healthy, if set, must return nil for the Lease to be acquired or renewed.
	Healthy func() error

	// written is the result of the last write, or nil if that failed.
	written *coordinationv1.Lease
}

// Name returns the namespace and the name of the Lease.
func (c *Candidate) Name() string { return c.Lease.Namespace + "/" + c.Lease.Name }

// Lead makes one attempt to acquire the Lease. expired judges the Lease of another holder, and a
// missing one, for which it gets nil. If the attempt succeeds, Lead calls work and renews until the
// Lease is lost, ctx ends or work returns. It returns after work, with the error of the last attempt
// to acquire or renew.
func (c *Candidate) Lead(ctx context.Context, expired func(*coordinationv1.Lease) bool, work func(*Term)) (led bool, err error) {
	sent := time.Now()
	c.written = nil
	if err := c.hold(ctx, expired); err != nil {
		return false, err
	}
	term := newTerm(ctx, sent.Add(c.Window))
	renewed := make(chan error)
	go func() { renewed <- c.renew(term) }()
	work(term)
	term.revoke()
	return true, <-renewed
}

func (c *Candidate) renew(term *Term) (err error) {
	for {
		select {
		case <-term.ctx.Done():
			return err
		case <-time.After(c.Interval):
		}
		sent := time.Now()
		var held *HeldError
		if err = c.hold(term.ctx, func(lease *coordinationv1.Lease) bool { return lease == nil }); err == nil {
			term.extend(sent.Add(c.Window))
		} else if errors.As(err, &held) {
			term.revoke()
			return err
		}
	}
}

// hold acquires or renews the Lease. A renewal takes one request unless somebody else has written.
func (c *Candidate) hold(ctx context.Context, expired func(*coordinationv1.Lease) bool) error {
	if c.written != nil && c.write(ctx, c.written) == nil {
		return nil
	}
	lease, err := c.get(ctx)
	if apierrors.IsNotFound(err) && expired(nil) {
		return c.write(ctx, &coordinationv1.Lease{ObjectMeta: c.Lease})
	} else if err != nil {
		return err
	}
	if holder := holderOf(lease); holder != "" && holder != c.Identity && !expired(lease) {
		return &HeldError{holder}
	}
	return c.write(ctx, lease)
}

func (c *Candidate) get(ctx context.Context) (*coordinationv1.Lease, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return c.Leases.Get(ctx, c.Lease.Name)
}

func (c *Candidate) write(ctx context.Context, lease *coordinationv1.Lease) error {
	c.written = nil
	if c.Healthy != nil {
		if err := c.Healthy(); err != nil {
			return err
		}
	}
	now, spec := metav1.NowMicro(), &lease.Spec
	if holderOf(lease) != c.Identity {
		transitions := int32(0)
		if spec.LeaseTransitions != nil {
			transitions = *spec.LeaseTransitions + 1
		}
		spec.HolderIdentity, spec.AcquireTime, spec.LeaseTransitions = new(c.Identity), &now, &transitions
	}
	spec.RenewTime, spec.LeaseDurationSeconds = &now, new(int32(c.Duration/time.Second))
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	written, err := c.Leases.Put(ctx, lease)
	if err == nil {
		c.written = written
	}
	return err
}

// Release lets another candidate take over at once. Call it after Lead has returned.
func (c *Candidate) Release(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	// A renewal that was canceled on its way can still arrive and cause a conflict.
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		lease, err := c.Leases.Get(ctx, c.Lease.Name)
		if err != nil || holderOf(lease) != c.Identity {
			return err
		}
		lease.Spec.HolderIdentity = new("")
		_, err = c.Leases.Put(ctx, lease)
		return err
	})
}

func holderOf(lease *coordinationv1.Lease) string {
	if lease.Spec.HolderIdentity == nil {
		return ""
	}
	return *lease.Spec.HolderIdentity
}
