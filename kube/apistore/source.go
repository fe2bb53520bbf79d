package apistore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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
)

const (
	// kubernetesRequestTimeout bounds one request to the API server. It is above the 10 s that an
	// admission webhook gets by default, and below the 30 s that Kafka's clients wait.
	kubernetesRequestTimeout = 15 * time.Second
	// kubernetesListPage is the number of objects in one response to a list. It bounds the JSON
	// that is in memory at once.
	kubernetesListPage = 500
	// kubernetesMinBackoff is the wait before the first new list after a watch has ended.
	kubernetesMinBackoff = 50 * time.Millisecond
	// kubernetesMaxBackoff is the longest wait between failed lists, and so the time in which a
	// restored API server, CRD or Role is noticed.
	kubernetesMaxBackoff = 2 * time.Second
	// kubernetesNotInstalledRetry takes its place for an optional kind, which a cluster may lack for good.
	kubernetesNotInstalledRetry = 10 * time.Second
)

// source feeds a kindCache with the objects of one namespace, or of all. It is both the
// cache.ListerWatcher and the cache.ReflectorStore of a reflector.
type source struct {
	store     *Store
	cache     *kindCache
	kind      meta.Kind
	namespace string

	// failure is the error that was logged last. Only the goroutine of run uses it.
	failure string
}

func (s *source) location() location { return location{kind: s.kind, namespace: s.namespace} }

// run has its own loop, because the reflector's does not report failures to the store and backs
// off for up to a minute.
func (s *source) run() {
	ctx := s.store.ctx
	functions := &cache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}
	reflector := cache.NewReflectorWithOptions(cache.ToListWatcherWithWatchListSemantics(functions, s), &item{}, s,
		cache.ReflectorOptions{Name: s.location().String(), TypeDescription: string(s.kind)})
	backoff := clock.Backoff{First: kubernetesMinBackoff, Max: kubernetesMaxBackoff}
	for ctx.Err() == nil {
		started := time.Now()
		err := reflector.ListAndWatchWithContext(ctx)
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

func (s *source) ended(err error) {
	if err == nil { // the watch has expired or was cut; the next list tells which
		s.cache.setState(s.namespace, false, nil)
		return
	}
	if cause, ok := errors.AsType[*readError](err); ok {
		err = cause
	}
	s.cache.setState(s.namespace, false, err)
	if s.failure == err.Error() {
		return
	}
	s.failure = err.Error()
	message := "cannot watch Kubernetes resources; retrying"
	if errors.Is(err, meta.ErrNotInstalled) {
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

// list ignores the reflector's resourceVersion and reads the latest state. An API server that lags
// could answer with an older one, in which topics would look deleted. Pages bound the memory.
func (s *source) list(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
	s.cache.beginList(s.namespace)
	list := &itemList{}
	for next := ""; ; {
		request := s.request().Param("limit", strconv.Itoa(kubernetesListPage))
		if next != "" {
			request.Param("continue", next)
		}
		body, err := send(ctx, s.location(), request)
		if err != nil {
			return nil, &readError{err}
		}
		var page struct {
			Metadata metav1.ListMeta
			Items    []json.RawMessage
		}
		if err := json.Unmarshal(body, &page); err != nil || page.Metadata.ResourceVersion == "" {
			return nil, &readError{fmt.Errorf("%s: the response is not a Kubernetes list", s.location())}
		}
		for _, text := range page.Items {
			decoded, err := s.store.scope.decode(s.kind, text)
			if err != nil {
				return nil, &readError{err}
			}
			list.Items = append(list.Items, decoded)
		}
		if list.ResourceVersion, next = page.Metadata.ResourceVersion, page.Metadata.Continue; next == "" {
			return list, nil
		}
	}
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
	s.cache.apply(s.namespace, changed, !changed.ours)
	return nil
}

func (s *source) Delete(object any) error {
	s.cache.apply(s.namespace, object.(*item), true)
	return nil
}

func (s *source) Replace(objects []any, resourceVersion string) error {
	items := make([]*item, 0, len(objects))
	for _, object := range objects {
		if listed := object.(*item); listed.ours {
			s.logProblems(listed)
			items = append(items, listed)
		}
	}
	s.cache.replace(s.namespace, items, resourceVersion)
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
