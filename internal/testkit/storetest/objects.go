package storetest

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func (s suite) testCreate() {
	topic := newTopic("Not_A.Resource-Name", 3)
	topic.Spec.Config = map[string]any{"retention.ms": "1000"}
	topic.Metadata.Labels = map[string]string{"team": "a"}
	topic.Metadata.Annotations = map[string]string{"note": "two\nlines: \"quoted\""}
	given := topic.Copy()
	created := s.topic(s.store.Create(s.Context(), topic))
	if m := created.Metadata; m.UID == "" || m.ResourceVersion == "" || m.Generation != 1 || m.CreationTimestamp.IsZero() {
		s.Errorf("want a uid, a resourceVersion, generation 1 and a creation time: %+v", m)
	}
	s.wantEqual("the argument after Create", topic, given)
	s.wantEqual("spec", created.Spec, given.Spec)
	s.wantEqual("labels", created.Metadata.Labels, given.Metadata.Labels)
	s.wantEqual("annotations", created.Metadata.Annotations, given.Metadata.Annotations)
	s.wantError("second Create", errorOf(s.store.Create(s.Context(), newTopic(given.KafkaName(), 5))), meta.ErrAlreadyExists)
	s.awaitStored(created)
}

// Objects of different kinds may have the same name and do not affect each other.
func (s suite) testEveryKind() {
	objects := []meta.Object{
		&meta.Secret{APIVersion: meta.SecretAPIVersion, Kind: meta.KindSecret, Type: "Opaque", StringData: map[string]any{"password": "p: w"}},
	}
	for _, kind := range meta.AllKinds() {
		object := meta.NewObject(kind)
		switch empty := object.(type) {
		case *meta.KafkaTopic:
			object = newTopic("a", 1)
		case *meta.KafkaUser:
			object = newUser("a")
		case *meta.KafkaSchema:
			empty.Spec.Schema = "{\n  \"type\": \"string\"\n}\n" // its CRD requires one
		}
		objects = append(objects, object)
	}
	for i, object := range objects {
		object.Meta().Name = "a"
		created, err := s.store.Create(s.Context(), object)
		testutil.Must(s, err)
		s.wantEqual("kind", created.ResourceKind(), object.ResourceKind())
		objects[i] = created
	}
	for _, object := range objects {
		kind := object.ResourceKind()
		s.awaitStored(object)
		listed, _ := s.awaitList(kind, "a")
		s.wantEqual("listed "+string(kind), listed[0], object)
		if secret, ok := listed[0].(*meta.Secret); ok {
			password, _ := secret.Value("password")
			s.wantEqual("password", password, "p: w")
		}
		testutil.Must(s, s.store.Delete(s.Context(), kind, "a", object.Meta().UID))
		s.awaitList(kind)
	}
}

func newUser(name string) *meta.KafkaUser {
	return &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser, Metadata: meta.ObjectMeta{Name: name}}
}

func (s suite) testMissingObject() {
	ctx, topic := s.Context(), newTopic("a", 1)
	s.wantError("Get", errorOf(s.store.Get(ctx, meta.KindTopic, "a")), meta.ErrNotFound)
	s.wantError("Update", errorOf(s.store.Update(ctx, topic)), meta.ErrNotFound)
	s.wantError("UpdateStatus", errorOf(s.store.UpdateStatus(ctx, topic)), meta.ErrNotFound)
	s.wantError("Patch", errorOf(s.patch("a", `{}`)), meta.ErrNotFound)
	s.wantError("Delete", s.store.Delete(ctx, meta.KindTopic, "a", ""), meta.ErrNotFound)
	s.create("a") // none of the calls has created it
}

func (s suite) testInvalidInput() {
	for _, name := range []string{"", "No Name", "../a"} {
		topic := newTopic("a", 1)
		topic.Metadata.Name = name
		s.wantError(fmt.Sprintf("Create of %q", name), errorOf(s.store.Create(s.Context(), topic)), meta.ErrInvalid)
	}
	created := s.create("a")
	s.wantError("Patch with a wrong type", errorOf(s.patch("a", `{"spec":{"partitions":"many"}}`)), meta.ErrInvalid)
	s.wantError("Patch that is not JSON", errorOf(s.patch("a", `[`)), meta.ErrInvalid)
	s.wantUnchanged(created)
	s.awaitList(meta.KindTopic, "a")
}

// wantUnchanged asks with an empty patch, because Get may lag and so hide a write.
func (s suite) wantUnchanged(want *meta.KafkaTopic) {
	s.Helper()
	s.wantEqual("the stored topic", s.topic(s.patch(want.Metadata.Name, `{}`)), want)
}

func (s suite) testList() {
	s.awaitList(meta.KindTopic)
	c, a, b := s.create("c"), s.create("a"), s.create("b")
	objects, _ := s.awaitList(meta.KindTopic, "a", "b", "c")
	s.wantEqual("list", objects, []meta.Object{a, b, c})
}

func (s suite) testUpdate() {
	topic := newTopic("a", 1)
	topic.Spec.Config = map[string]any{"retention.ms": "1000", "segment.ms": "2000"}
	topic.Metadata.Labels, topic.Metadata.Annotations = map[string]string{"old": "1"}, map[string]string{"old": "1"}
	before := s.topic(s.store.UpdateStatus(s.Context(), withStatus(s.topic(s.store.Create(s.Context(), topic)))))

	next := before.Copy()
	next.Spec.Partitions, next.Spec.Config = new(int32(3)), map[string]any{"segment.ms": "3000"}
	next.Metadata.Labels, next.Metadata.Annotations = map[string]string{"new": "2"}, nil
	next.Status.PartitionCount = 99
	updated := s.topic(s.store.Update(s.Context(), next))
	s.wantNextVersion(before, updated, 2)
	s.wantEqual("spec", updated.Spec, next.Spec)
	s.wantEqual("labels", updated.Metadata.Labels, next.Metadata.Labels)
	s.wantEqual("number of annotations", len(updated.Metadata.Annotations), 0)
	s.wantEqual("status", updated.Status, before.Status)
	s.awaitStored(updated)

	overwritten := s.topic(s.store.Update(s.Context(), newTopic("a", 4))) // no resourceVersion
	s.wantNextVersion(updated, overwritten, 3)
	s.wantEqual("spec", overwritten.Spec, newTopic("a", 4).Spec)
	s.wantEqual("status", overwritten.Status, before.Status)
}

func (s suite) testUpdateStatus() {
	created := s.create("a")
	next := withStatus(created)
	next.Spec.Partitions, next.Metadata.Labels = new(int32(9)), map[string]string{"ignored": "1"}
	updated := s.topic(s.store.UpdateStatus(s.Context(), next))
	s.wantNextVersion(created, updated, 1)
	s.wantEqual("status", updated.Status, next.Status)
	s.wantEqual("spec", updated.Spec, created.Spec)
	s.wantEqual("labels", updated.Metadata.Labels, created.Metadata.Labels)
	s.awaitStored(updated)

	// The status is replaced, not merged. An empty resourceVersion overwrites.
	next = updated.Copy()
	next.Metadata.ResourceVersion, next.Status.Config, next.Status.Conditions = "", nil, nil
	replaced := s.topic(s.store.UpdateStatus(s.Context(), next))
	s.wantNextVersion(updated, replaced, 1)
	s.wantEqual("status", replaced.Status, next.Status)
}

func (s suite) testPatch() {
	before := s.topic(s.store.UpdateStatus(s.Context(), withStatus(s.create("a"))))
	first := s.topic(s.patch("a", `{"metadata":{"labels":{"a":"1","b":"2"}},"spec":{"config":{"retention.ms":"1","segment.ms":"2"}}}`))
	s.wantNextVersion(before, first, 2)

	// null removes a key, and what the patch does not name stays. Status cannot be patched.
	second := s.topic(s.patch("a", `{"metadata":{"resourceVersion":"`+first.Metadata.ResourceVersion+`"},
		"spec":{"config":{"retention.ms":null,"flush.ms":"3"}},"status":{"partitionCount":99}}`))
	s.wantNextVersion(first, second, 3)
	s.wantEqual("spec", second.Spec, meta.KafkaTopicSpec{Partitions: new(int32(1)), Config: map[string]any{"segment.ms": "2", "flush.ms": "3"}})
	s.wantEqual("status", second.Status, before.Status)

	// Only a change of spec makes a new generation.
	third := s.topic(s.patch("a", `{"metadata":{"labels":{"a":null},"annotations":{"c":"3"}}}`))
	s.wantNextVersion(second, third, 3)
	s.wantEqual("labels", third.Metadata.Labels, map[string]string{"b": "2"})
	s.wantEqual("annotations", third.Metadata.Annotations, map[string]string{"c": "3"})
	s.awaitStored(third)
}

func (s suite) testStaleVersion() {
	stale := s.create("a")
	wantConflicts := func(current *meta.KafkaTopic) {
		s.Helper()
		next := withStatus(stale)
		next.Spec.Partitions = new(int32(7))
		patch := `{"metadata":{"resourceVersion":"` + stale.Metadata.ResourceVersion + `"},"spec":{"partitions":7}}`
		s.wantError("Update", errorOf(s.store.Update(s.Context(), next)), meta.ErrConflict)
		s.wantError("UpdateStatus", errorOf(s.store.UpdateStatus(s.Context(), next)), meta.ErrConflict)
		s.wantError("Patch", errorOf(s.patch("a", patch)), meta.ErrConflict)
		s.wantUnchanged(current)
	}
	wantConflicts(s.topic(s.patch("a", `{"metadata":{"labels":{"a":"1"}}}`)))

	// A late write for a deleted topic must not reach its successor.
	testutil.Must(s, s.store.Delete(s.Context(), meta.KindTopic, "a", ""))
	wantConflicts(s.create("a"))
}

func (s suite) testConcurrentWriters() {
	const writers = 8
	race := func(write func(i int) error) []error {
		errs := make([]error, writers)
		var all sync.WaitGroup
		for i := range errs {
			all.Go(func() { errs[i] = write(i) })
		}
		all.Wait()
		return errs
	}
	wantOneWinner := func(call string, errs []error, loser error) {
		s.Helper()
		winners := 0
		for _, err := range errs {
			if err == nil {
				winners++
			} else {
				s.wantError(call, err, loser)
			}
		}
		s.wantEqual("successful calls of "+call, winners, 1)
	}
	wantOneWinner("Create", race(func(int) error { return errorOf(s.store.Create(s.Context(), newTopic("a", 1))) }), meta.ErrAlreadyExists)

	topic := s.create("b")
	wantOneWinner("Update", race(func(i int) error {
		next := topic.Copy()
		next.Spec.Partitions = new(int32(2 + i))
		return errorOf(s.store.Update(s.Context(), next))
	}), meta.ErrConflict)

	// Patches without a resourceVersion neither conflict nor undo each other.
	testutil.Must(s, errors.Join(race(func(i int) error {
		return errorOf(s.patch("b", fmt.Sprintf(`{"metadata":{"labels":{"writer-%d":"1"}}}`, i)))
	})...))
	s.wantEqual("number of labels", len(s.topic(s.patch("b", `{}`)).Metadata.Labels), writers)
}

func (s suite) testDelete() {
	ctx, first := s.Context(), s.topic(s.store.UpdateStatus(s.Context(), withStatus(s.create("a"))))
	s.awaitStored(first)
	testutil.Must(s, s.store.Delete(ctx, meta.KindTopic, "a", first.Metadata.UID))
	testutil.Await(s, "Get reports ErrNotFound", func() bool {
		return errors.Is(errorOf(s.store.Get(ctx, meta.KindTopic, "a")), meta.ErrNotFound)
	})
	s.wantError("second Delete", s.store.Delete(ctx, meta.KindTopic, "a", first.Metadata.UID), meta.ErrNotFound)

	second := s.create("a")
	if second.Metadata.UID == first.Metadata.UID || second.Metadata.Generation != 1 || !second.Status.TopicID.IsZero() {
		s.Errorf("a topic that is created again inherits from the deleted one: %+v", second)
	}
	s.wantError("Delete with the old uid", s.store.Delete(ctx, meta.KindTopic, "a", first.Metadata.UID), meta.ErrConflict)
	s.wantUnchanged(second)
	testutil.Must(s, s.store.Delete(ctx, meta.KindTopic, "a", ""))
	s.awaitList(meta.KindTopic)

	stale := s.create("a")
	edited := s.topic(s.patch("a", `{"spec":{"partitions":2}}`))
	s.wantError("DeleteUnchanged after an edit", s.store.DeleteUnchanged(ctx, stale), meta.ErrConflict)
	testutil.Must(s, s.store.DeleteUnchanged(ctx, edited))
	s.awaitList(meta.KindTopic)
}

// Each write of a batch succeeds or fails alone, and the results are in the order of the arguments.
func (s suite) testBatches() {
	ctx, stale := s.Context(), s.create("b")
	b := s.topic(s.patch("b", `{"spec":{"partitions":2}}`))
	created := s.store.CreateAll(ctx, []meta.Object{newTopic("c", 1), newTopic("b", 1), newTopic("a", 1)})
	c, a := s.topic(created[0].Object, created[0].Err), s.topic(created[2].Object, created[2].Err)
	s.wantEqual("names", names([]meta.Object{c, a}), []string{"c", "a"})
	s.wantError("CreateAll", created[1].Err, meta.ErrAlreadyExists)

	statuses := []meta.Object{withStatus(c), withStatus(stale), withStatus(a)}
	updated := s.store.UpdateStatusAll(ctx, statuses)
	s.wantError("UpdateStatusAll", updated[1].Err, meta.ErrConflict)
	for _, i := range []int{0, 2} {
		s.wantEqual("status", s.topic(updated[i].Object, updated[i].Err).Status, statuses[i].(*meta.KafkaTopic).Status)
	}

	errs := s.store.DeleteAll(ctx, []meta.Deletion{
		{Kind: meta.KindTopic, Name: "c", UID: c.Metadata.UID}, {Kind: meta.KindTopic, Name: "b", UID: a.Metadata.UID},
		{Kind: meta.KindTopic, Name: "missing"}, {Kind: meta.KindTopic, Name: "a"},
	})
	testutil.Must(s, errors.Join(errs[0], errs[3]))
	s.wantError("DeleteAll with another uid", errs[1], meta.ErrConflict)
	s.wantError("DeleteAll of a missing topic", errs[2], meta.ErrNotFound)
	s.awaitList(meta.KindTopic, "b")
	s.wantUnchanged(b)
}

// Callers change the objects that they pass and get, so a store must not share them with its cache.
func (s suite) testObjectsAreCopies() {
	_, revision := s.awaitList(meta.KindTopic)
	events := s.watch(s.Context(), revision)
	given := newTopic("a", 1)
	given.Metadata.Labels = map[string]string{"team": "a"}
	created := s.topic(s.store.Create(s.Context(), given))
	want := created.Copy()
	s.awaitStored(want)
	listed, _ := s.awaitList(meta.KindTopic, "a")
	for _, object := range []meta.Object{
		given, created, listed[0], s.next(events).Object, s.next(s.watch(s.Context(), "")).Object,
		s.topic(s.store.Get(s.Context(), meta.KindTopic, "a")), s.topic(s.patch("a", `{}`)),
	} {
		object.Meta().Labels["team"] = "changed"
		*object.(*meta.KafkaTopic).Spec.Partitions = 99
	}
	s.awaitStored(want)
}

func (s suite) testCancelledCalls() {
	topic := s.create("a")
	s.awaitStored(topic)
	next := withStatus(topic)
	next.Spec.Partitions = new(int32(2))
	ctx, cancel := context.WithCancel(s.Context())
	cancel()
	_, _, err := s.store.List(ctx, meta.KindTopic)
	s.wantError("List", err, context.Canceled)
	s.wantError("Get", errorOf(s.store.Get(ctx, meta.KindTopic, "a")), context.Canceled)
	s.wantError("Create", errorOf(s.store.Create(ctx, newTopic("b", 1))), context.Canceled)
	s.wantError("Update", errorOf(s.store.Update(ctx, next)), context.Canceled)
	s.wantError("UpdateStatus", errorOf(s.store.UpdateStatus(ctx, next)), context.Canceled)
	s.wantError("Patch", errorOf(s.store.Patch(ctx, meta.KindTopic, "a", []byte(`{"spec":{"partitions":2}}`))), context.Canceled)
	s.wantError("Delete", s.store.Delete(ctx, meta.KindTopic, "a", ""), context.Canceled)
	s.wantUnchanged(topic)
	s.create("b")
}
