package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// eventTimeout only ends a test that has already failed, so it is generous.
const eventTimeout = time.Minute

func (s suite) watch(ctx context.Context, revision string) <-chan meta.Event {
	s.Helper()
	events, err := s.store.Watch(ctx, meta.KindTopic, revision)
	testutil.Must(s, err)
	return events
}

func (s suite) receive(events <-chan meta.Event) (event meta.Event, open bool) {
	s.Helper()
	select {
	case event, open = <-events:
	case <-time.After(eventTimeout):
		s.Fatal("the watch neither sent an event nor ended")
	}
	return event, open
}

func (s suite) next(events <-chan meta.Event) meta.Event {
	s.Helper()
	event, open := s.receive(events)
	if !open {
		s.Fatal("the watch ended")
	}
	return event
}

// wantEvent checks the next event and returns its revision.
func (s suite) wantEvent(events <-chan meta.Event, eventType meta.EventType, want meta.Object) string {
	s.Helper()
	event := s.next(events)
	if event.Type != eventType || event.Revision == "" {
		s.Fatalf("got %v of %+v at revision %q, want %v of %+v", event.Type, event.Object, event.Revision, eventType, want)
	}
	if eventType == meta.Deleted { // Kubernetes gives the last state the version of the deletion
		event.Object.Meta().ResourceVersion = want.Meta().ResourceVersion
	}
	s.wantEqual("object of "+eventType.String(), event.Object, want)
	return event.Revision
}

func (s suite) testWatchInitialObjects() {
	s.wantEvent(s.watch(s.Context(), ""), meta.Synced, nil)

	s.create("gone")
	s.create("b")
	a, b := s.create("a"), s.topic(s.patch("b", `{"spec":{"partitions":2}}`))
	testutil.Must(s, s.store.Delete(s.Context(), meta.KindTopic, "gone", ""))
	s.awaitStored(b)
	s.awaitList(meta.KindTopic, "a", "b")

	events := s.watch(s.Context(), "")
	initial := map[string]meta.Object{} // in any order
	for range 2 {
		event := s.next(events)
		if event.Type != meta.Added {
			s.Fatalf("got %v, want Added", event.Type)
		}
		initial[event.Object.Meta().Name] = event.Object
	}
	s.wantEqual("initial objects", initial, map[string]meta.Object{"a": a, "b": b})
	revision := s.wantEvent(events, meta.Synced, nil)
	c := s.create("c")
	s.wantEvent(events, meta.Added, c)
	s.wantEvent(s.watch(s.Context(), revision), meta.Added, c)
}

func (s suite) testWatchOrderAndResume() {
	_, start := s.awaitList(meta.KindTopic)
	live := s.watch(s.Context(), start)
	var changes []meta.Event
	did := func(eventType meta.EventType, topic *meta.KafkaTopic) *meta.KafkaTopic {
		changes = append(changes, meta.Event{Type: eventType, Object: topic})
		return topic
	}
	did(meta.Added, s.create("b"))
	did(meta.Added, s.create("a"))
	testutil.Must(s, errorOf(s.store.Create(s.Context(), newUser("a")))) // another kind: no event
	b := did(meta.Modified, s.topic(s.patch("b", `{"spec":{"partitions":2}}`)))
	b = did(meta.Modified, s.topic(s.store.UpdateStatus(s.Context(), withStatus(b))))
	testutil.Must(s, s.store.Delete(s.Context(), meta.KindTopic, "b", ""))
	did(meta.Deleted, b) // with its status: the broker finds the topic's data by that id
	did(meta.Added, s.create("b"))

	revisions := []string{start}
	for _, change := range changes {
		revisions = append(revisions, s.wantEvent(live, change.Type, change.Object))
	}
	// A watch from any of these revisions gets exactly the changes after it.
	did(meta.Added, s.create("last"))
	for i, revision := range revisions {
		resumed := s.watch(s.Context(), revision)
		for _, change := range changes[i:] {
			s.wantEvent(resumed, change.Type, change.Object)
		}
	}
}

// A reconciler that got an event for a write without a change would never come to rest.
func (s suite) testWatchSkipsNonChanges() {
	_, revision := s.awaitList(meta.KindTopic)
	events := s.watch(s.Context(), revision)
	created := s.create("a")
	topic := s.topic(s.store.UpdateStatus(s.Context(), withStatus(created)))
	s.wantEqual("UpdateStatus", s.topic(s.store.UpdateStatus(s.Context(), topic)), topic)
	s.wantEqual("Update", s.topic(s.store.Update(s.Context(), topic)), topic)
	s.wantEqual("Patch", s.topic(s.patch("a", `{"spec":{"partitions":1}}`)), topic)
	s.wantError("stale Update", errorOf(s.store.Update(s.Context(), created)), meta.ErrConflict)
	last := s.create("last")
	s.wantEvent(events, meta.Added, created)
	s.wantEvent(events, meta.Modified, topic)
	s.wantEvent(events, meta.Added, last)
}

// A list and a watch from its revision show each object once, whenever the list was taken.
func (s suite) testWatchFromListUnderLoad() {
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprintf("t%02d", i))
	}
	written := make(chan error, len(want))
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		defer close(written)
		for _, name := range want {
			written <- errorOf(s.store.Create(s.Context(), newTopic(name, 1)))
		}
	})
	var lists [][]meta.Object
	var watches []<-chan meta.Event
	for err := range written {
		testutil.Must(s, err)
		objects, revision, err := s.store.List(s.Context(), meta.KindTopic)
		testutil.Must(s, err)
		lists, watches = append(lists, objects), append(watches, s.watch(s.Context(), revision))
	}
	last := s.create("z")
	for i, objects := range lists {
		for event := s.next(watches[i]); event.Object.Meta().UID != last.Metadata.UID; event = s.next(watches[i]) {
			objects = append(objects, event.Object)
		}
		if got := names(objects); !slices.Equal(got, want) {
			s.Fatalf("a list of %d topics and its watch show %v, want %v", len(lists[i]), got, want)
		}
	}
}

// A store that cannot resume must say so. Starting from the present would hide deletions.
func (s suite) testWatchUnknownRevision() {
	events, err := s.store.Watch(s.Context(), meta.KindTopic, "not-a-revision")
	if err != nil {
		s.wantError("Watch", err, meta.ErrGone)
		return
	}
	s.create("a")
	if event, open := s.receive(events); open {
		s.Errorf("got %v, want ErrGone or the end of the watch", event.Type)
	}
}

func (s suite) testWatchCancellation() {
	_, revision := s.awaitList(meta.KindTopic)
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	cancelled := []<-chan meta.Event{s.watch(ctx, revision), s.watch(ctx, "")}
	other := s.watch(s.Context(), revision)
	s.wantEvent(other, meta.Added, s.create("a")) // watchers that do not read hold up nobody
	cancel()
	if late, err := s.store.Watch(ctx, meta.KindTopic, revision); err == nil {
		cancelled = append(cancelled, late)
	} else if !errors.Is(err, context.Canceled) {
		s.Errorf("Watch with a cancelled context: %v", err)
	}
	for _, events := range cancelled {
		for open := true; open; {
			_, open = s.receive(events)
		}
	}
	s.wantEvent(other, meta.Added, s.create("b"))
}
