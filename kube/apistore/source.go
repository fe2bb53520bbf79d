package apistore

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"kaas/internal/clock"
	"kaas/meta"
	"kaas/obs"
)

const (
	// kubernetesRequestTimeout bounds one request to the API server. It is above the 10 s that an
	// admission webhook gets by default, and below the 30 s that Kafka's clients wait.
	kubernetesRequestTimeout = 15 * time.Second
	// kubernetesMinBackoff is the wait before the first new list after a watch has ended.
	kubernetesMinBackoff = 50 * time.Millisecond
	// kubernetesMaxBackoff is the longest wait between failed lists, and so the time in which a
	// restored API server, CRD or Role is noticed.
	kubernetesMaxBackoff = 2 * time.Second
	// kubernetesNotInstalledRetry takes its place for an optional kind, which a cluster may lack for good.
	kubernetesNotInstalledRetry = 10 * time.Second
	// A crowded namespace is listed again when its changes have paused for crowdedQuiet plus the time
	// of a list, or when they have gone on for crowdedMaxWait.
	crowdedQuiet   = time.Second
	crowdedMaxWait = time.Minute
)

// source feeds a kindCache with the objects of one namespace, or of all. It is both the
// cache.ListerWatcher and the cache.ReflectorStore of a reflector.
type source struct {
	store     *Store
	cache     *kindCache
	kind      meta.Kind
	namespace string

	// The fields below belong to the goroutine of run, and to a list for which that waits.

	// failure is the error that was logged last.
	failure string
	// crowded and listDuration are those of the last list.
	crowded         map[string]bool
	listDuration    time.Duration
	crowdedWarnings obs.Limited
	// publish gives the last list to the cache. It is nil once that is done.
	publish   func()
	forbidden bool
	// relist ends the watch. relistBy is zero while it is stopped.
	relist   *time.Timer
	relistBy time.Time
}

func (s *source) location() location { return location{kind: s.kind, namespace: s.namespace} }

// run has its own loop, because the reflector's does not report failures to the store and backs
// off for up to a minute.
func (s *source) run() {
	ctx := s.store.ctx
	s.crowdedWarnings.Every = time.Minute
	functions := &cache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}
	reflector := cache.NewReflectorWithOptions(cache.ToListWatcherWithWatchListSemantics(functions, s), &item{}, s,
		cache.ReflectorOptions{Name: s.location().String(), TypeDescription: string(s.kind)})
	backoff := clock.Backoff{First: kubernetesMinBackoff, Max: kubernetesMaxBackoff}
	for ctx.Err() == nil {
		started := time.Now()
		err := s.listAndWatch(ctx, reflector)
		if ctx.Err() != nil {
			return
		}
		s.ended(err)
		if time.Since(started) > 2*kubernetesMaxBackoff {
			backoff.Reset()
		}
		backoff.Max = kubernetesMaxBackoff
		if errors.Is(err, meta.ErrNotInstalled) {
			backoff.Max = kubernetesNotInstalledRetry
		}
		clock.Sleep(ctx, wait.Jitter(backoff.Next(), 0.25))
	}
}

func (s *source) listAndWatch(ctx context.Context, reflector *cache.Reflector) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.relist, s.relistBy = time.AfterFunc(math.MaxInt64, cancel), time.Time{}
	defer s.relist.Stop()
	if err := reflector.ListAndWatchWithContext(ctx); ctx.Err() == nil {
		return err
	}
	return nil
}

// apply also schedules a list if the event may have made space for what was left out.
func (s *source) apply(changed *item, deleted bool) {
	s.cache.apply(s.namespace, changed, deleted)
	if !s.cache.isCrowded(changed.object.Meta().Namespace) {
		return
	}
	if s.relistBy.IsZero() {
		s.relistBy = time.Now().Add(crowdedMaxWait)
	}
	s.relist.Reset(min(crowdedQuiet+s.listDuration, time.Until(s.relistBy)))
}

func (s *source) ended(err error) {
	if err == nil { // the watch has expired or was cut; the next list tells which
		s.cache.setState(s.namespace, false, nil)
		return
	}
	if cause, ok := errors.AsType[*readError](err); ok {
		err = cause
	}
	s.publish = nil
	ofTeam := s.namespace != allNamespaces && s.namespace != s.store.scope.namespace
	if ofTeam && errors.Is(err, meta.ErrForbidden) {
		s.forbidden = true
		s.cache.forbid(s.namespace, err)
	}
	s.cache.setState(s.namespace, false, err)
	if s.failure == err.Error() {
		return
	}
	s.failure = err.Error()
	message := "cannot watch Kubernetes resources; retrying"
	if s.forbidden {
		message = "cannot read a watched namespace; its resources stay as they were until the RoleBindings are back"
	} else if errors.Is(err, meta.ErrNotInstalled) {
		message = "resources of one kind are ignored until its CRD and RBAC rules are installed; all others work"
	}
	s.store.logger.Warn(message, "resources", s.location().String(), "error", err)
}

// readError is always meta.ErrUnavailable, and also meta.ErrForbidden or meta.ErrNotInstalled if its
// cause is. It hides client-go's error, for which a reflector would retry a watch without telling the store.
type readError struct{ cause error }

func (e *readError) Error() string { return e.cause.Error() }

func (e *readError) Is(target error) bool {
	if target == meta.ErrForbidden || target == meta.ErrNotInstalled {
		return errors.Is(e.cause, target)
	}
	return target == meta.ErrUnavailable
}

// IsWatchListSemanticsUnSupported makes the reflector call list, and not stream the initial objects.
func (s *source) IsWatchListSemanticsUnSupported() bool { return true }

func (s *source) request() *rest.Request {
	request := s.store.api.Get().AbsPath(s.location().path())
	if selector := s.store.scope.selector(s.kind); selector != "" {
		request.Param("labelSelector", selector)
	}
	return request
}

func (s *source) watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	seconds := *options.TimeoutSeconds
	// The server ends the watch at its timeout. The deadline is for one that has stopped responding.
	streaming, cancel := context.WithTimeout(ctx, time.Duration(seconds)*time.Second+kubernetesRequestTimeout)
	opening := time.AfterFunc(kubernetesRequestTimeout, cancel)
	body, err := s.request().Param("watch", "true").Param("allowWatchBookmarks", "true").
		Param("resourceVersion", options.ResourceVersion).Param("timeoutSeconds", strconv.FormatInt(seconds, 10)).Stream(streaming)
	if !opening.Stop() && err != nil {
		err = context.DeadlineExceeded
	}
	if err != nil {
		cancel()
		return nil, &readError{translate(ctx, s.location(), err)}
	}
	if s.publish != nil {
		s.publish()
	}
	s.forbidden = false
	s.cache.setState(s.namespace, true, nil)
	if s.failure != "" {
		s.failure = ""
		s.store.logger.Info("watching Kubernetes resources again", "resources", s.location().String())
	}
	decoder := &eventDecoder{source: s, body: body, json: json.NewDecoder(body), streaming: streaming, cancel: cancel}
	return watch.NewStreamWatcher(decoder, decoder), nil
}

// eventDecoder implements watch.Decoder and watch.Reporter.
type eventDecoder struct {
	source    *source
	body      io.Closer
	json      *json.Decoder
	streaming context.Context
	cancel    context.CancelFunc
}

func (d *eventDecoder) Decode() (watch.EventType, runtime.Object, error) {
	var event struct {
		Type   watch.EventType
		Object json.RawMessage
	}
	if err := d.json.Decode(&event); err != nil {
		if d.streaming.Err() != nil {
			err = io.EOF
		}
		return "", nil, err
	}
	if event.Type == watch.Error {
		status := &metav1.Status{}
		return event.Type, status, json.Unmarshal(event.Object, status)
	}
	decoded, err := d.source.store.scope.decode(d.source.kind, event.Object)
	return event.Type, decoded, err
}

func (d *eventDecoder) Close() {
	d.cancel()
	_ = d.body.Close() // nothing was written
}

func (d *eventDecoder) AsObject(err error) runtime.Object {
	return &metav1.Status{Status: metav1.StatusFailure, Message: err.Error()}
}

func (s *source) Add(object any) error { return s.Update(object) }

func (s *source) Update(object any) error {
	changed := object.(*item)
	s.logProblems(changed)
	s.apply(changed, !changed.ours)
	return nil
}

func (s *source) Delete(object any) error {
	s.apply(object.(*item), true)
	return nil
}

func (s *source) Replace(objects []any, resourceVersion string) error {
	items := make([]*item, len(objects))
	for i, object := range objects {
		items[i] = object.(*item)
		s.logProblems(items[i])
	}
	s.publish = func() {
		s.publish = nil
		if len(s.crowded) > 0 {
			s.crowdedWarnings.Warn(s.store.logger, "too many resources are refused or wait for their status, so only some of them are read",
				"kind", s.kind, "namespaces", slices.Sorted(maps.Keys(s.crowded)))
		}
		s.cache.replace(s.namespace, items, s.crowded, resourceVersion)
	}
	// With the right to list but not to watch, the objects would come and go with each attempt.
	if !s.forbidden {
		s.publish()
	}
	return nil
}

// Bookmark implements cache.ReflectorBookmarkStore.
func (s *source) Bookmark(resourceVersion string) error {
	s.cache.advance(s.namespace, resourceVersion)
	return nil
}

func (s *source) Resync() error { return nil }

func (s *source) logProblems(i *item) {
	if len(i.problems) > 0 {
		s.store.logger.Warn("a resource has fields that cannot be read", "kind", s.kind, "resource", i.object.Meta().Name, "problems", i.problems)
	}
}
