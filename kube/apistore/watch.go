package apistore

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"kaas/meta"
)

const (
	// kubernetesHistoryEvents is how many changes of one kind are kept for watchers. A watcher
	// that falls further behind lists again, from memory.
	kubernetesHistoryEvents = 16384
	// kubernetesHistoryBytes bounds the same changes by the size of their JSON.
	kubernetesHistoryBytes = 16 << 20
)

type change struct {
	eventType meta.EventType
	object    meta.Object
	size      int
}

// history has the latest changes of a kind. All watchers read from it, so a slow one costs no
// memory; it ends when the change that it needs next has been dropped.
type history struct {
	changes  []change
	bytes    int
	revision uint64 // of the last change
}

func (h *history) add(c change) {
	h.changes, h.bytes, h.revision = append(h.changes, c), h.bytes+c.size, h.revision+1
	for len(h.changes) > kubernetesHistoryEvents || h.bytes > kubernetesHistoryBytes && len(h.changes) > 1 {
		h.bytes -= h.changes[0].size
		h.changes[0] = change{}
		h.changes = h.changes[1:]
	}
}

// watchBuffer lets a watcher that was busy take many events as one batch.
const watchBuffer = 512

// changesAfter returns the next changes and a channel that is closed when there may be more.
func (c *kindCache) changesAfter(revision uint64) (_ []change, more <-chan struct{}, remembered bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := &c.history
	if revision > h.revision || h.revision-revision > uint64(len(h.changes)) {
		return nil, nil, false
	}
	rest := h.changes[len(h.changes)-int(h.revision-revision):]
	return slices.Clone(rest[:min(len(rest), watchBuffer)]), c.nextChange(), true
}

func formatRevision(revision uint64) string { return strconv.FormatUint(revision, 10) }

// Watch implements meta.ResourceStore. A revision is valid only in the Store that returned it.
func (s *Store) Watch(ctx context.Context, kind meta.Kind, revision string) (<-chan meta.Event, error) {
	c, err := s.cacheOf(kind)
	if err != nil {
		return nil, err
	}
	w := &watcher{cache: c, events: make(chan meta.Event, watchBuffer), cancelled: ctx.Done(), closed: s.ctx.Done()}
	if revision == "" {
		if err := c.awaitCurrent(ctx, w.closed); err != nil {
			return nil, err
		}
		w.initial, _, w.revision = c.snapshot()
	} else {
		w.revision, err = strconv.ParseUint(revision, 10, 64)
		if _, _, remembered := c.changesAfter(w.revision); err != nil || !remembered {
			return nil, fmt.Errorf("revision %q of %s: %w", revision, plural(kind), meta.ErrGone)
		}
	}
	go func() {
		defer close(w.events)
		if revision != "" || w.sendInitial() {
			w.sendChanges()
		}
	}()
	return w.events, nil
}

type watcher struct {
	cache             *kindCache
	events            chan meta.Event
	cancelled, closed <-chan struct{}
	initial           []meta.Object
	revision          uint64
}

func (w *watcher) send(eventType meta.EventType, object meta.Object) bool {
	if object != nil {
		object = object.Clone()
	}
	select {
	case w.events <- meta.Event{Type: eventType, Object: object, Revision: formatRevision(w.revision)}:
		return true
	case <-w.cancelled:
	case <-w.closed:
	}
	return false
}

func (w *watcher) sendInitial() bool {
	for _, object := range w.initial {
		if !w.send(meta.Added, object) {
			return false
		}
	}
	w.initial = nil
	return w.send(meta.Synced, nil)
}

func (w *watcher) sendChanges() {
	for {
		changes, more, remembered := w.cache.changesAfter(w.revision)
		if !remembered {
			return
		}
		for _, c := range changes {
			if w.revision++; !w.send(c.eventType, c.object) {
				return
			}
		}
		if len(changes) > 0 {
			continue
		}
		select {
		case <-more:
		case <-w.cancelled:
			return
		case <-w.closed:
			return
		}
	}
}
