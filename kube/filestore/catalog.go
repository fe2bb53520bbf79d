//go:build linux

package filestore

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/capacity"
)

// catalog has the resources in force and their latest changes. It is memory only, so readers never
// wait for a disk. Its objects are immutable: a change puts another one there.
type catalog struct {
	watchLogger *slog.Logger

	mu sync.Mutex
	// +checklocks:mu
	objects map[resourceKey]meta.Object
	// +checklocks:mu
	configs configIndex
	// history holds the latest changes; event i has revision first+i.
	// +checklocks:mu
	history capacity.History
	// +checklocks:mu
	first uint64
	// revision is that of the last change.
	// +checklocks:mu
	revision uint64
	// changed is closed by the next change; nil until a watcher waits.
	// +checklocks:mu
	changed chan struct{}
}

func newCatalog(logger *slog.Logger, now time.Time) *catalog {
	// Revisions begin where no earlier process can have been, so that a
	// resourceVersion kept over a restart conflicts instead of matching.
	revision := uint64(now.UnixMicro())
	return &catalog{watchLogger: logger, objects: make(map[resourceKey]meta.Object), revision: revision, first: revision + 1}
}

// Get implements meta.ResourceStore.
func (c *catalog) Get(ctx context.Context, kind meta.Kind, name string) (meta.Object, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	object := c.objects[resourceKey{kind, name}]
	c.mu.Unlock()
	if object == nil {
		return nil, fmt.Errorf("%s %s: %w", kind, name, meta.ErrNotFound)
	}
	return object.Clone(), nil
}

// List implements meta.ResourceStore.
func (c *catalog) List(ctx context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	if err := ctx.Err(); err != nil {
		return nil, "", err
	}
	objects, revision := c.snapshot(kind)
	for i := range objects {
		objects[i] = objects[i].Clone()
	}
	return objects, formatRevision(revision), nil
}

// snapshot returns the present objects, sorted by name; they are shared.
func (c *catalog) snapshot(kind meta.Kind) ([]meta.Object, uint64) {
	c.mu.Lock()
	var objects []meta.Object
	for key, object := range c.objects {
		if key.Kind == kind {
			objects = append(objects, object)
		}
	}
	revision := c.revision
	c.mu.Unlock()
	slices.SortFunc(objects, func(a, b meta.Object) int { return strings.Compare(a.Meta().Name, b.Meta().Name) })
	return objects, revision
}

func (c *catalog) current(key resourceKey) meta.Object {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.objects[key]
}

// put gives an object the next revision, and returns the one that it replaces, or nil.
func (c *catalog) put(event meta.EventType, object meta.Object) meta.Object {
	key := keyOf(object)
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.objects[key]
	c.revision++
	object.Meta().ResourceVersion = formatRevision(c.revision)
	c.objects[key] = object
	c.configs.replace(before, object)
	c.record(meta.Event{Type: event, Object: object, Revision: formatRevision(c.revision)})
	return before
}

// remove returns the object that it has removed.
func (c *catalog) remove(key resourceKey) meta.Object {
	c.mu.Lock()
	defer c.mu.Unlock()
	object := c.objects[key]
	delete(c.objects, key)
	c.configs.replace(object, nil)
	c.revision++
	c.record(meta.Event{Type: meta.Deleted, Object: object, Revision: formatRevision(c.revision)})
	return object
}

func formatRevision(revision uint64) string { return strconv.FormatUint(revision, 10) }

// record appends a change to the history and wakes the watchers.
// +checklocks:c.mu
func (c *catalog) record(event meta.Event) {
	if len(c.history.Events) == 0 {
		c.first = c.revision
	}
	c.first += uint64(c.history.Add(event, len(c.objects)))
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// Watch implements meta.ResourceStore.
func (c *catalog) Watch(ctx context.Context, kind meta.Kind, revision string) (<-chan meta.Event, error) {
	var initial []meta.Object
	var after uint64
	if revision == "" {
		initial, after = c.snapshot(kind)
	} else {
		parsed, err := strconv.ParseUint(revision, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("revision %q: %w", revision, meta.ErrGone)
		}
		after = parsed
		c.mu.Lock()
		remembered := after >= c.first-1 && after <= c.revision
		c.mu.Unlock()
		if !remembered {
			return nil, fmt.Errorf("revision %s: %w", revision, meta.ErrGone)
		}
	}
	events := make(chan meta.Event, limits.ResourceWatchBuffer)
	go func() {
		defer close(events)
		if revision == "" && !sendInitial(ctx, events, initial, formatRevision(after)) {
			return
		}
		c.follow(ctx, events, kind, after)
	}()
	return events, nil
}

func sendInitial(ctx context.Context, events chan<- meta.Event, objects []meta.Object, revision string) bool {
	for _, object := range objects {
		if !send(ctx, events, meta.Event{Type: meta.Added, Object: object.Clone(), Revision: revision}) {
			return false
		}
	}
	return send(ctx, events, meta.Event{Type: meta.Synced, Revision: revision})
}

// follow sends the changes after a revision until the context ends, or until
// they have left the history because the receiver is too slow.
func (c *catalog) follow(ctx context.Context, events chan<- meta.Event, kind meta.Kind, after uint64) {
	var batch []meta.Event
	for {
		var changed <-chan struct{}
		var behind uint64
		if batch, changed, behind = c.changesAfter(after, batch); behind > 0 {
			c.watchLogger.Warn("a resource watcher is too slow and must relist", "kind", string(kind), "behind", behind)
			return
		}
		if changed != nil {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
			continue
		}
		after += uint64(len(batch))
		for _, event := range batch {
			if event.Object.ResourceKind() != kind {
				continue
			}
			event.Object = event.Object.Clone()
			if !send(ctx, events, event) {
				return
			}
		}
	}
}

// changesAfter fills batch with the changes after a revision. Without any it
// returns a channel that the next one closes; behind > 0: that many changes have
// left the history.
func (c *catalog) changesAfter(after uint64, batch []meta.Event) (_ []meta.Event, changed <-chan struct{}, behind uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if after+1 < c.first {
		return nil, nil, c.first - after - 1
	}
	events := c.history.Events
	clear(batch) // it would keep old versions alive
	batch = append(batch[:0], events[min(after+1-c.first, uint64(len(events))):]...)
	if len(batch) > 0 {
		return batch, nil, 0
	}
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return batch, c.changed, 0
}

func send(ctx context.Context, events chan<- meta.Event, event meta.Event) bool {
	select {
	case events <- event:
		return true
	case <-ctx.Done():
		return false
	}
}
