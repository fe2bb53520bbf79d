package cache

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/capacity"
)

// view is what List and Watch show of one kind. Cache.mu guards it. Its objects are immutable.
type view struct {
	objects map[string]meta.Object // by key.Name
	// history has the latest events. The last one led to revision.
	history  capacity.History
	revision uint64
	changed  chan struct{} // closed and replaced by each event

	listed    bool  // the upstream store has been listed since the start
	listError error // of the latest list
}

func newView() *view { return &view{objects: map[string]meta.Object{}, changed: make(chan struct{})} }

// settled reports that a first start need not wait for this kind any longer.
func (v *view) settled() bool { return v.listed || errors.Is(v.listError, meta.ErrNotInstalled) }

// set stores an object, or removes it if it is nil, and tells the watchers.
func (v *view) set(name string, object meta.Object) {
	event := meta.Event{Type: meta.Modified, Object: object}
	switch old := v.objects[name]; {
	case object == nil && old == nil:
		return
	case object == nil:
		event = meta.Event{Type: meta.Deleted, Object: old}
		delete(v.objects, name)
	case old == nil:
		event.Type = meta.Added
		fallthrough
	default:
		v.objects[name] = object
	}
	v.revision++
	event.Revision = strconv.FormatUint(v.revision, 10)
	v.history.Add(event, len(v.objects))
	close(v.changed)
	v.changed = make(chan struct{})
}

func (v *view) sorted() []meta.Object {
	return slices.SortedFunc(maps.Values(v.objects), compareNames)
}

// List implements meta.ResourceStore. Of topics it returns those that are to be served, one for each
// Kafka name.
func (c *Cache) List(ctx context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	if meta.KindInfoOf(kind).Name == "" {
		return c.liveStore.List(ctx, kind)
	}
	c.mu.Lock()
	objects, revision := slices.Collect(maps.Values(c.views[kind].objects)), c.views[kind].revision
	c.mu.Unlock()
	slices.SortFunc(objects, compareNames)
	for i, object := range objects {
		objects[i] = object.Clone()
	}
	return objects, strconv.FormatUint(revision, 10), nil
}

// Watch implements meta.ResourceStore.
func (c *Cache) Watch(ctx context.Context, kind meta.Kind, revision string) (<-chan meta.Event, error) {
	if meta.KindInfoOf(kind).Name == "" {
		return c.liveStore.Watch(ctx, kind, revision)
	}
	var initial []meta.Event
	if revision == "" {
		objects, listed, err := c.List(ctx, kind)
		if err != nil {
			return nil, err
		}
		revision = listed
		for _, object := range objects {
			initial = append(initial, meta.Event{Type: meta.Added, Object: object, Revision: revision})
		}
		initial = append(initial, meta.Event{Type: meta.Synced, Revision: revision})
	}
	after, err := strconv.ParseUint(revision, 10, 64)
	if _, _, ok := c.eventsAfter(kind, after); err != nil || !ok {
		return nil, fmt.Errorf("revision %q: %w", revision, meta.ErrGone)
	}
	out := make(chan meta.Event, limits.ResourceWatchBuffer)
	go func() {
		defer close(out)
		for ok := send(ctx, out, initial); ok; {
			events, changed, remembered := c.eventsAfter(kind, after)
			if !remembered || !send(ctx, out, events) {
				return
			}
			after += uint64(len(events))
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}()
	return out, nil
}

// eventsAfter returns the events after a revision, and a channel that the next event closes.
func (c *Cache) eventsAfter(kind meta.Kind, after uint64) (events []meta.Event, changed <-chan struct{}, remembered bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.views[kind]
	if after > v.revision || v.revision-after > uint64(len(v.history.Events)) {
		return nil, nil, false
	}
	// Elements of the history are never overwritten, so the slice can be read without the lock.
	return v.history.Events[len(v.history.Events)-int(v.revision-after):], v.changed, true
}

func send(ctx context.Context, out chan<- meta.Event, events []meta.Event) bool {
	for _, event := range events {
		if event.Object != nil {
			event.Object = event.Object.Clone()
		}
		select {
		case out <- event:
		case <-ctx.Done():
			return false
		}
	}
	return true
}
