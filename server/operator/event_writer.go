package operator

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/lru"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/kube/client"
	"kaas/meta"
	"kaas/obs"
)

const (
	// eventsPerSecond is the rate at which the operator writes Events of one type, Normal or Warning.
	//
	// It leaves the API server to the status writes when many resources arrive at once.
	eventsPerSecond = 10
	// eventQuietTime is how long no Ready condition must have changed before the operator writes a Normal Event.
	eventQuietTime = 500 * time.Millisecond
	// eventMaxDelay is the longest wait for such a pause before each Normal Event.
	eventMaxDelay = 5 * time.Second
	// pendingEvents is the maximum number of Events of one type that wait to be written. More are dropped.
	pendingEvents = 1000
	// recentEvents is how many written Events the operator remembers, to count repetitions instead of adding Events.
	recentEvents = 1000
)

const (
	eventComponent = "kaas-operator"
	eventNormal    = "Normal"
	eventWarning   = "Warning"
)

// notice is an Event that is not written yet.
type notice struct {
	kind                       meta.Kind
	namespace, name, uid       string
	eventType, reason, message string
	// eventName is set if the notice is about one occurrence, and not about the state of the resource.
	// It then replaces no other notice, and is written at most once.
	eventName string
}

func (n notice) key() string { return cmp.Or(n.eventName, n.uid) }

type timedNotice struct {
	notice
	at time.Time
}

type writtenEvent struct {
	name  string
	count int
}

// eventWriter writes Events at a bounded rate. Each type has its own queue, so that a Warning does
// not wait behind a thousand topics that became Ready. A failed write is not repeated, since the
// status has the same information.
//
// client-go's recorder links core/v1 and the OpenAPI models. They add 4 MB, which takes the binary
// past its limit of 40 MB.
type eventWriter struct {
	client   dynamic.NamespaceableResourceInterface
	identity string
	logger   *slog.Logger
	// recent maps a notice to its *writtenEvent, which only the worker of that type uses.
	recent  *lru.Cache
	queues  map[string]workqueue.TypedInterface[string] // keys of notices by Event type
	cancel  context.CancelFunc
	workers sync.WaitGroup

	// One name a line: checklocks miscounts the fields that follow a list of names.
	written  *obs.Counter
	dropped  *obs.Counter
	failed   *obs.Counter
	failures obs.Limited

	mu sync.Mutex
	// pending is by notice.key.
	// +checklocks:mu
	pending map[string]timedNotice
	// +checklocks:mu
	lastAdded time.Time
}

func startEventWriter(ctx context.Context, client *client.Client, identity string, registry *obs.Registry, logger *slog.Logger) *eventWriter {
	w := &eventWriter{
		client:   client.Dynamic.Resource(schema.GroupVersionResource{Version: "v1", Resource: "events"}),
		identity: identity, logger: logger, failures: obs.Limited{Every: time.Minute},
		recent:  lru.New(recentEvents),
		queues:  make(map[string]workqueue.TypedInterface[string]),
		pending: make(map[string]timedNotice),
		written: registry.Counter(`kaas_operator_events_total{result="written"}`),
		dropped: registry.Counter(`kaas_operator_events_total{result="dropped"}`),
		failed:  registry.Counter(`kaas_operator_events_total{result="failed"}`),
	}
	ctx, w.cancel = context.WithCancel(ctx)
	for _, eventType := range []string{eventNormal, eventWarning} {
		queue := workqueue.NewTyped[string]()
		w.queues[eventType] = queue
		w.workers.Go(func() { w.work(ctx, eventType, queue) })
	}
	return w
}

// stop drops the Events that still wait.
func (w *eventWriter) stop() {
	w.cancel()
	for _, queue := range w.queues {
		queue.ShutDown()
	}
	w.workers.Wait()
}

// add does not block. It replaces a notice that still waits for the same resource, so that a late
// Event never contradicts a newer one.
func (w *eventWriter) add(n notice) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastAdded = time.Now()
	if _, replaced := w.pending[n.key()]; replaced {
		delete(w.pending, n.key())
		w.dropped.Inc()
	}
	queue := w.queues[n.eventType]
	if queue.Len() >= pendingEvents {
		w.dropped.Inc()
		return
	}
	w.pending[n.key()] = timedNotice{n, w.lastAdded}
	queue.Add(n.key())
}

// take returns false if the resource's notice was replaced by one of the other type.
func (w *eventWriter) take(key, eventType string) (timedNotice, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.pending[key]
	if n.eventType != eventType {
		return n, false
	}
	delete(w.pending, key)
	return n, true
}

// awaitQuiet lets a burst of changes pass, since clients may be waiting for those.
func (w *eventWriter) awaitQuiet(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, eventMaxDelay)
	defer cancel()
	for ctx.Err() == nil {
		w.mu.Lock()
		wait := eventQuietTime - time.Since(w.lastAdded)
		w.mu.Unlock()
		if wait <= 0 {
			return
		}
		clock.Sleep(ctx, wait)
	}
}

func (w *eventWriter) work(ctx context.Context, eventType string, queue workqueue.TypedInterface[string]) {
	for ctx.Err() == nil {
		key, shutDown := queue.Get()
		if shutDown {
			return
		}
		if eventType == eventNormal {
			w.awaitQuiet(ctx)
		}
		if n, ok := w.take(key, eventType); ok {
			if err := w.write(ctx, n.notice, n.at); err == nil {
				w.written.Inc()
			} else if ctx.Err() == nil {
				w.failed.Inc()
				w.failures.Warn(w.logger, "cannot write an Event", "kind", n.kind, "resource", n.name, "error", err)
			}
			clock.Sleep(ctx, time.Second/eventsPerSecond)
		}
		queue.Done(key)
	}
}

// write creates an Event, or raises the count of the one that it has written for an equal notice.
func (w *eventWriter) write(ctx context.Context, n notice, at time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, limits.OperatorRequestTimeout)
	defer cancel()
	events, timestamp := w.client.Namespace(n.namespace), at.UTC().Format(time.RFC3339)
	if cached, ok := w.recent.Get(n); ok {
		last := cached.(*writtenEvent)
		last.count++
		patch := fmt.Appendf(nil, `{"count":%d,"lastTimestamp":%q}`, last.count, timestamp)
		_, err := events.Patch(ctx, last.name, types.MergePatchType, patch, metav1.PatchOptions{})
		if !apierrors.IsNotFound(err) { // the API server deletes Events after an hour
			return err
		}
	}
	metadata := map[string]any{"generateName": n.name + "-"}
	if n.eventName != "" {
		metadata = map[string]any{"name": n.eventName}
	}
	created, err := events.Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Event", "metadata": metadata,
		"involvedObject": map[string]any{"apiVersion": meta.APIVersion, "kind": string(n.kind), "namespace": n.namespace, "name": n.name, "uid": n.uid},
		"type":           n.eventType, "reason": n.reason, "message": n.message,
		"count": int64(1), "firstTimestamp": timestamp, "lastTimestamp": timestamp,
		"source": map[string]any{"component": eventComponent}, "reportingComponent": eventComponent, "reportingInstance": w.identity,
	}}, metav1.CreateOptions{})
	switch {
	case n.eventName != "" && apierrors.IsAlreadyExists(err):
		return nil // from an earlier operator
	case n.eventName == "" && err == nil:
		w.recent.Add(n, &writtenEvent{name: created.GetName(), count: 1})
	}
	return err
}
