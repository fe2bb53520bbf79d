package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
)

// A Candidate holds a Kubernetes Lease for one leader: the operator or the controller.
//
// client-go's leader election is not used for two reasons. It links every API group, which doubles
// the binary. And it cannot tell a leader when to stop writing: it counts only from the response to
// a renewal, while a standby counts from the renewal itself.

// HeldError says that another candidate holds the Lease, or has held it if Holder is empty.
type HeldError struct{ Holder string }

func (e *HeldError) Error() string { return "the Lease is held by " + cmp.Or(e.Holder, "nobody") }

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
	// Window is how long a term is valid after a successful renewal was sent, and how long it lasts
	// after the response.
	Window time.Duration
	// Interval is the time between renewals, and Timeout the limit of one request.
	Interval, Timeout time.Duration
	// Healthy, if set, must return nil for the Lease to be acquired or renewed.
	Healthy func() error

	// written is the result of the last write, or nil if that failed.
	written *coordinationv1.Lease
	// sent is when the last successful write was sent.
	sent time.Time
}

// Name returns the namespace and the name of the Lease.
func (c *Candidate) Name() string { return c.Lease.Namespace + "/" + c.Lease.Name }

// Lead makes one attempt to acquire the Lease. expired judges the Lease of another holder, and a
// missing one, for which it gets nil. If the attempt succeeds, Lead calls work and renews until the
// Lease is lost, ctx ends or work returns. It returns after work, with the error of the last attempt
// to acquire or renew.
func (c *Candidate) Lead(ctx context.Context, expired func(*coordinationv1.Lease) bool, work func(*Term)) (led bool, err error) {
	c.written = nil
	vacant := func(lease *coordinationv1.Lease) bool { return lease != nil && holderOf(lease) == "" || expired(lease) }
	if err := c.hold(ctx, vacant); err != nil {
		return false, err
	}
	term := newTerm(ctx, c.sent, c.Window)
	renewed := make(chan error)
	go func() { renewed <- c.renew(term) }()
	work(term)
	lost := term.ctx.Err() != nil && ctx.Err() == nil
	term.revoke()
	if err = <-renewed; lost && err == nil {
		err = fmt.Errorf("the API server has not answered a renewal within %v", c.Window)
	}
	return true, err
}

func (c *Candidate) renew(term *Term) (last error) {
	// Once the term is not valid, a Lease without a holder may have had another one meanwhile.
	vacant := func(lease *coordinationv1.Lease) bool { return (lease == nil || holderOf(lease) == "") && term.Valid() }
	// The interval includes the request, so that a slow API server does not stretch it.
	for began := c.sent; ; {
		select {
		case <-term.ctx.Done():
			return last
		case <-time.After(time.Until(began.Add(c.Interval))):
		}
		began = time.Now()
		err := c.hold(term.ctx, vacant)
		if term.ctx.Err() != nil {
			return last
		}
		if last = err; err == nil {
			term.extend(c.sent)
		} else if _, held := errors.AsType[*HeldError](err); held {
			term.revoke()
			return err
		}
	}
}

// hold acquires or renews the Lease. A renewal takes one request unless somebody else has written.
// vacant judges a Lease that does not name this candidate, and gets nil for a missing one.
func (c *Candidate) hold(ctx context.Context, vacant func(*coordinationv1.Lease) bool) error {
	if c.written != nil && c.write(ctx, c.written) == nil {
		return nil
	}
	lease, err := c.get(ctx)
	if apierrors.IsNotFound(err) && vacant(nil) {
		return c.write(ctx, &coordinationv1.Lease{ObjectMeta: c.Lease})
	} else if err != nil {
		return err
	}
	if holder := holderOf(lease); holder != c.Identity && !vacant(lease) {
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
		c.written, c.sent = written, now.Time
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
