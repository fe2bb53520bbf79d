package admin

import (
	"context"
	"time"

	"kaas/codec"
	"kaas/internal/limits"
	"kaas/meta"
)

// storedChange is a write to the resource store. It takes effect when it has come back to this
// broker through a reconciler and a watch. None of its functions may use the request or the pool.
type storedChange struct {
	// await returns nil when the change is in force, or the context's error.
	await func(context.Context) error
	// refusal is the reconciler's reason why it never will be, or nil. The function may be nil.
	refusal func(context.Context) *failure
	// followUp waits for its further effects, which hold back only the next request. It may be nil.
	followUp func(context.Context) error
}

// shownBy returns the await of a change that the image shows.
func (a *Admin) shownBy(condition func(*meta.Image) bool) func(context.Context) error {
	return func(ctx context.Context) error { return a.Images.Await(ctx, condition) }
}

// poll waits until the change is in force or refused, or ctx ends.
func (c storedChange) poll(ctx context.Context) (inForce bool, refused *failure) {
	if c.refusal == nil {
		return c.await(ctx) == nil, nil
	}
	backoff := refusalPoll()
	for refused == nil {
		slice, stop := context.WithTimeout(ctx, backoff.Next())
		err := c.await(slice)
		stop()
		if err == nil || ctx.Err() != nil {
			return err == nil, nil
		}
		refused = c.refusal(ctx)
	}
	return false, refused
}

// awaitChange delays the response to a request without a timeout until its change is in force or
// refused. A change that is only slow counts as accepted, and then holds the connection.
func (a *Admin) awaitChange(r *codec.Request, change storedChange) (inForce bool, refused *failure) {
	ctx, cancel := context.WithTimeout(a.pool.ctx, limits.AdminConfigWaitMs*time.Millisecond)
	defer cancel()
	a.pool.Park(func() { inForce, refused = change.poll(ctx) })
	switch {
	case inForce && change.followUp != nil:
		a.holdConnection(r, storedChange{await: change.followUp})
	case !inForce && refused == nil:
		a.holdConnection(r, change)
	}
	return inForce, refused
}

// holdConnection keeps the connection's next request waiting for changes that the response does
// not wait for, as with a timeout of 0.
func (a *Admin) holdConnection(r *codec.Request, changes ...storedChange) {
	api := r.API.Name
	deadline := r.ReceivedAt.Add(limits.AdminOrderWait)
	r.Order.Extend(func() {
		ctx, cancel := context.WithDeadline(a.pool.ctx, deadline)
		defer cancel()
		for _, change := range changes {
			inForce, refused := change.poll(ctx)
			if inForce && change.followUp != nil {
				inForce = change.followUp(ctx) == nil
			}
			if a.pool.ctx.Err() != nil {
				return
			}
			if !inForce && refused == nil {
				a.slowChanges.Warn(a.Logger, "a change is stored but not in effect yet, so later "+
					"requests do not see it; check the resource's status and the operator", "api", api)
				return
			}
		}
	})
}

// topicChange is a write of a KafkaTopic, which gave it this generation.
func (a *Admin) topicChange(
	resource string, generation int64, shown func(*meta.Image) bool,
) storedChange {
	refusal := func(ctx context.Context) *failure {
		if reason, message := a.refusalOf(ctx, resource, generation); reason != "" {
			return refusalFailure(reason, message)
		}
		return nil
	}
	return storedChange{await: a.shownBy(shown), refusal: refusal}
}
