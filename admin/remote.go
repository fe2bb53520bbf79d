package admin

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"kaas/codec"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/meta"
)

const (
	// adminConflictRetries is how often a read-modify-write of a resource is
	// repeated when someone else changed it in between.
	adminConflictRetries = 10
	// adminStoreMinWait is the least time that an admin request gives the API server, however short
	// its timeout is.
	adminStoreMinWait = 900 * time.Millisecond
	// adminStoreParkAfter is how long a call of the API server may keep an admin worker.
	adminStoreParkAfter = 50 * time.Millisecond
	// adminStoreGets is how many topics an admin request reads one by one. For more it lists them.
	adminStoreGets = 8
	// adminConflictBackoff is the step by which the random pause between conflicting writes to the
	// API server grows.
	adminConflictBackoff = 10 * time.Millisecond
)

// This file has what changes when the resource store is across a network (Options.RemoteStore).

// noTimeout is the timeout of the requests that have no such field.
const noTimeout = 0

// storeContext bounds the store calls of a request, so that the client gets REQUEST_TIMED_OUT before
// it gives up. Writes to local files are not bounded.
func (a *Admin) storeContext(r *codec.Request, timeoutMs int32) (context.Context, context.CancelFunc) {
	if !a.RemoteStore {
		return a.pool.ctx, func() {}
	}
	return context.WithDeadline(a.pool.ctx, r.ReceivedAt.Add(storeWait(timeoutMs)))
}

// storeWait leaves a tenth of the timeout for the response. A request with a timeout of 0 does not
// wait for the effect, but it is still carried out.
func storeWait(timeoutMs int32) time.Duration {
	if timeoutMs <= 0 {
		return limits.AdminStoreWait
	}
	timeout := clock.FromMillis(min(timeoutMs, limits.AdminMaxWaitMs))
	return max(timeout-timeout/10, adminStoreMinWait)
}

// callStore runs calls of the store. If they take long, the request gives its worker to the next,
// so that an API server that hangs does not hold up requests that only read. Only inside a request.
func (a *Admin) callStore(calls func()) {
	if a.RemoteStore {
		a.pool.parkIfSlow(adminStoreParkAfter, calls)
	} else {
		calls()
	}
}

// retryConflict says whether a read-modify-write that met a conflict is tried again. A remote store
// gets more attempts, and pauses between them, because the window for conflicts is wider.
func (a *Admin) retryConflict(ctx context.Context, attempts int) bool {
	if !a.RemoteStore {
		return attempts <= adminConflictRetries
	}
	if attempts > limits.AdminRemoteConflictRetries || ctx.Err() != nil {
		return false
	}
	pause := rand.N(time.Duration(min(attempts, adminConflictRetries)) * adminConflictBackoff)
	a.pool.Park(func() { clock.Sleep(ctx, pause) })
	return true
}

// retriable reports whether err is a passing failure of a remote store.
func (a *Admin) retriable(err error) bool {
	return a.RemoteStore && !errors.Is(err, meta.ErrForbidden) && (errors.Is(err, meta.ErrUnavailable) || errors.Is(err, meta.ErrConflict))
}

// listTopics returns the topic resources from the store's cache if a request has too many topics to
// ask the API server for each. Otherwise, or if the list fails, it returns nil.
func (a *Admin) listTopics(ctx context.Context, wanted int) []meta.Object {
	if !a.RemoteStore || wanted <= adminStoreGets {
		return nil
	}
	objects, _, err := a.Resources.List(ctx, meta.KindTopic)
	if err != nil {
		return nil // the calls for single topics report it
	}
	return objects
}

// topicFinder returns topicResource for a request that needs it this often.
func (a *Admin) topicFinder(ctx context.Context, wanted int) func(name string) (*meta.KafkaTopic, error) {
	listed := make(map[string]*meta.KafkaTopic)
	for _, object := range a.listTopics(ctx, wanted) {
		if topic, ok := object.(*meta.KafkaTopic); ok && standsFor(topic, topic.Status.TopicName) {
			listed[topic.Status.TopicName] = topic
		}
	}
	return func(name string) (*meta.KafkaTopic, error) {
		if topic := listed[name]; topic != nil {
			return topic, nil
		}
		return a.topicResource(ctx, name)
	}
}

// refusalFinder returns refusalOf for a request that needs it this often.
func (a *Admin) refusalFinder(ctx context.Context, wanted int) func(resource string, generation int64) (reason, message string) {
	listed := make(map[string]meta.Object)
	for _, object := range a.listTopics(ctx, wanted) {
		listed[object.Meta().Name] = object
	}
	return func(resource string, generation int64) (reason, message string) {
		if object := listed[resource]; object != nil {
			return refusalIn(object, generation)
		}
		return a.refusalOf(ctx, resource, generation)
	}
}
