package change

import (
	"context"
	"time"

	"kaas/auth/quota"
	"kaas/codec"
	"kaas/meta"
)

// This file has what the writer needs of the rest of the broker.

// Pool is the pool of workers that requests run on.
type Pool interface {
	// Context ends when the pool closes.
	Context() context.Context
	// Park gives the worker to another request during a wait.
	Park(wait func())
	// ParkIfSlow does that if work takes longer than patience. work must not park.
	ParkIfSlow(patience time.Duration, work func())
}

// Placement knows where partitions are.
type Placement interface {
	// HasLeaders reports whether the partitions of a topic of the image, from this one on, have been
	// created. topic may be nil.
	HasLeaders(topic *meta.Topic, from int32) bool
	// AwaitRetired waits until the coordinators no longer know these deleted topics.
	AwaitRetired(ctx context.Context, topics []meta.UUID) error
}

// Client is the broker's state of whoever sent a request. The Session.Context of every request
// must implement it.
type Client interface {
	quota.Holder
	// AutoCreator is nil for a client's own requests. It is what auto-creation uses for a
	// CreateTopics request that the broker makes in a client's name, for the internal topics of a
	// streams group. Like auto-creation, that must not take the name of a topic in the trash.
	AutoCreator() meta.TopicCreator
	// AwaitRemovals and AwaitTopicDefaults wait for what the broker does after it has published a change.
	AwaitRemovals(context.Context) error
	AwaitTopicDefaults(context.Context) error
}

// ClientOf returns the client that has sent a request.
func ClientOf(r *codec.Request) Client { return r.Session.Context.(Client) }

// StoreContext bounds the store calls of a request, so that the client gets REQUEST_TIMED_OUT
// before it gives up. timeoutMs is 0 for a request that has none.
func (w *Writer) StoreContext(r *codec.Request, timeoutMs int32) (context.Context, context.CancelFunc) {
	limit := w.Backend.storeTimeout(timeoutMs)
	if limit == 0 {
		return w.Pool.Context(), func() {}
	}
	return context.WithDeadline(w.Pool.Context(), r.ReceivedAt.Add(limit))
}

// CallStore runs calls of the store inside a request. They must not park.
func (w *Writer) CallStore(calls func()) { w.Backend.run(w.Pool, calls) }

// List returns the resources of a kind, inside a request.
func (w *Writer) List(ctx context.Context, kind meta.Kind) (objects []meta.Object, err error) {
	w.CallStore(func() { objects, _, err = w.Backend.storage().Store.List(ctx, kind) })
	return objects, err
}

func (c *call) store() meta.ResourceStore { return c.Backend.storage().Store }

// callStore and park also serve the broker's own calls, which hold no worker.
func (c *call) callStore(calls func()) {
	if c.request == nil {
		calls()
	} else {
		c.CallStore(calls)
	}
}

func (c *call) park(wait func()) {
	if c.request == nil {
		wait()
	} else {
		c.Pool.Park(wait)
	}
}
