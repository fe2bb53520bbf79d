package cache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/storetest"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
	"kaas/obs"
)

// fixture is a cache whose upstream store is driven by the test: it lists what the test has set,
// and events are applied on the test's goroutine.
type fixture struct {
	*Cache
	t   *testing.T
	dir string

	diskFull, away atomic.Bool
	writtenBytes   atomic.Int64
	now            time.Time
	onDelete       func() error
	data           []Partition
	trash          map[meta.UUID]*meta.KafkaTopic
	accepted       []string
	namesInUse     map[string]meta.UUID
	deleted        []meta.UUID

	mu      sync.Mutex
	listed  []meta.Object
	patches []string
}

type fakeUpstream struct {
	meta.ResourceStore
	f *fixture
}

func (u fakeUpstream) List(_ context.Context, kind meta.Kind) (objects []meta.Object, _ string, _ error) {
	if u.f.away.Load() {
		return nil, "", meta.ErrUnavailable
	}
	for _, object := range u.f.listed {
		if object.ResourceKind() == kind {
			objects = append(objects, object.Clone())
		}
	}
	return objects, "1", nil
}

func (fakeUpstream) Watch(context.Context, meta.Kind, string) (<-chan meta.Event, error) {
	return make(chan meta.Event), nil
}

func (u fakeUpstream) Delete(context.Context, meta.Kind, string, string) error { return u.f.onDelete() }

func (u fakeUpstream) Patch(_ context.Context, _ meta.Kind, name string, patch []byte) (meta.Object, error) {
	u.f.mu.Lock()
	defer u.f.mu.Unlock()
	u.f.patches = append(u.f.patches, name+" "+string(patch))
	return nil, nil
}

type fakeVolume struct{ f *fixture }

func (v fakeVolume) Partitions() []Partition               { return v.f.data }
func (v fakeVolume) Trashed(id meta.UUID) *meta.KafkaTopic { return v.f.trash[id] }
func (fakeVolume) Reserve(string, meta.UUID) bool          { return true }
func (fakeVolume) Complete() bool                          { return true }

func (v fakeVolume) Removed(_ string, id meta.UUID) bool { return v.f.trash[id] != nil }
func (v fakeVolume) NamesInUse(sorted []string) map[string]meta.UUID {
	found := map[string]meta.UUID{}
	for name, id := range v.f.namesInUse {
		if _, asked := slices.BinarySearch(sorted, name); asked {
			found[name] = id
		}
	}
	return found
}
func (v fakeVolume) Deleted(_ context.Context, ids []meta.UUID) {
	v.f.deleted = append(v.f.deleted, ids...)
}

func (v fakeVolume) HasData(topic string, id meta.UUID) bool {
	return len(v.f.data) > 0 && v.f.data[0].Topic == topic && v.f.data[0].TopicID == id
}

func (v fakeVolume) Accepted(id meta.UUID, from int32) {
	v.f.accepted = append(v.f.accepted, fmt.Sprint(id[0], "/", from))
}

func newFixture(t *testing.T, listed ...meta.Object) *fixture {
	t.Parallel()
	f := &fixture{t: t, dir: t.TempDir(), listed: listed, now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
	t.Cleanup(f.stop)
	return f
}

func (f *fixture) openOptions() Options {
	fsys := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			f.writtenBytes.Add(int64(op.Len))
			if f.diskFull.Load() {
				return &vfs.ShortWrite{Len: op.Len / 2, Err: syscall.ENOSPC}
			}
		}
		return nil
	}}
	return Options{
		Upstream: storetest.Plain(fakeUpstream{f: f}), Volume: fakeVolume{f}, Logger: obs.Discard(), Clock: func() time.Time { return f.now },
		FS: fsys, Dir: f.dir, Namespace: "kafka", Cluster: "blue", NodeID: 1,
		VetRemoval: func(*meta.KafkaTopic) error { return nil }, ApplyConfigs: func(meta.Kind, []meta.Object) {}, DefaultsChanged: func() {},
	}
}

func (f *fixture) stop() {
	if f.Cache != nil {
		testutil.Must(f.t, f.Close())
		f.Cache = nil
	}
}

func (f *fixture) start() {
	f.t.Helper()
	f.stop()
	var err error
	f.Cache, err = Open(f.openOptions())
	testutil.Must(f.t, err)
	testutil.Must(f.t, f.Fill(f.t.Context()))
	f.Follow(f.t.Context())
}

func (f *fixture) startWithoutAPIServer() {
	f.t.Helper()
	f.away.Store(true)
	f.start()
}

func (f *fixture) event(what meta.EventType, objects ...meta.Object) {
	var events []meta.Event
	for _, object := range objects {
		events = append(events, meta.Event{Type: what, Object: object.Clone()})
	}
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	if kind := objects[0].ResourceKind(); kind == meta.KindTopic {
		f.applyTopics(events)
	} else {
		f.applyObjects(kind, events, nil)
	}
}

// mustServe compares the topics with a list such as "orders:1x2", for id 1 and two partitions.
func (f *fixture) mustServe(want string) {
	f.t.Helper()
	objects, _, err := f.List(f.t.Context(), meta.KindTopic)
	testutil.Must(f.t, err)
	var got []string
	for _, object := range objects {
		status := object.(*meta.KafkaTopic).Status
		got = append(got, fmt.Sprintf("%s:%dx%d", status.TopicName, status.TopicID[0], status.PartitionCount))
	}
	if strings.Join(got, " ") != want {
		f.t.Errorf("the topics are %q, want %q", got, want)
	}
}

func (f *fixture) mustBeGone(n byte, want cause) {
	f.t.Helper()
	if got := f.departure(id(n)); got != want {
		f.t.Errorf("topic id %d is gone with cause %q, want %q", n, got, want)
	}
}

func (f *fixture) awaitPatch(want string) {
	f.t.Helper()
	testutil.Eventually(f.t, func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if len(f.patches) == 0 || f.patches[len(f.patches)-1] != want {
			return fmt.Errorf("the patches are %q, want %q", f.patches, want)
		}
		return nil
	})
}

// id differs from other ids in every byte, so that none counts as a damaged copy of another.
func id(n byte) (id meta.UUID) {
	for i := range id {
		id[i] = n
	}
	return id
}

// topic has no status if n is 0.
func topic(name, uid string, n byte, partitions int32) *meta.KafkaTopic {
	t := meta.NewKafkaTopic(name)
	t.Metadata.UID, t.Metadata.Generation, t.Metadata.ResourceVersion = uid, 1, fmt.Sprint(n, partitions)
	t.Spec.Partitions = &partitions
	if n > 0 {
		t.Status = meta.KafkaTopicStatus{TopicID: id(n), TopicName: name, PartitionCount: partitions, ObservedGeneration: 1}
	}
	return t
}

func TestTombstoneOnlyAfterAConfirmedDeletion(t *testing.T) {
	for name, c := range map[string]struct {
		err      error
		diskFull bool
		want     cause
	}{
		"confirmed": {nil, false, causeDeleted}, "refused": {meta.ErrForbidden, false, causeRemoved},
		"unanswered": {meta.ErrUnavailable, false, causeRemoved}, "not durable": {nil, true, causeRemoved},
	} {
		t.Run(name, func(t *testing.T) {
			orders := topic("orders", "a", 1, 1)
			f := newFixture(t, orders)
			f.start()
			f.onDelete = func() error {
				f.event(meta.Deleted, orders) // the watch is faster than the response
				f.mustServe("orders:1x1")
				f.diskFull.Store(c.diskFull)
				return c.err
			}
			if err := f.Live().Delete(t.Context(), meta.KindTopic, "orders", "a"); !errors.Is(err, c.err) {
				t.Fatal(err)
			}
			f.mustServe("")
			f.mustBeGone(1, c.want)
			if told := len(f.deleted) > 0; told != (c.want == causeDeleted) {
				t.Errorf("the volume was told of a deletion: %v", told)
			}
			f.diskFull.Store(false)
			f.startWithoutAPIServer()
			f.mustBeGone(1, c.want)
		})
	}
}

func TestTombstoneEndsWithItsRecords(t *testing.T) {
	orders := topic("orders", "a", 1, 1)
	f := newFixture(t, orders)
	f.data, f.onDelete = []Partition{{"orders", 0, id(1)}}, func() error { return nil }
	f.start()
	testutil.Must(t, f.Live().Delete(t.Context(), meta.KindTopic, "orders", "a"))
	f.start() // the list still has the resource
	f.mustServe("")
	f.now = f.now.Add(limits.ResourceCacheDepartureAge)
	f.sweep()
	f.mustBeGone(1, causeDeleted)

	// A manifest in git asks for the id again. That is a new topic, and its removal is no deletion.
	again := topic("orders", "b", 1, 1)
	f.event(meta.Added, again)
	f.mustServe("")
	f.data = nil
	f.retry()
	f.mustServe("orders:1x1")
	f.event(meta.Deleted, again)
	f.mustBeGone(1, causeRemoved)
	f.now = f.now.Add(limits.ResourceCacheDepartureAge)
	f.sweep()
	f.mustBeGone(1, "")
}

func TestLostStatusAndOtherID(t *testing.T) {
	f := newFixture(t, topic("orders", "a", 1, 3))
	f.data = []Partition{{"orders", 0, id(1)}}
	f.start()
	f.event(meta.Modified, topic("orders", "a", 1, 2))
	f.mustServe("orders:1x3")
	f.event(meta.Modified, topic("orders", "a", 0, 3))
	f.mustServe("orders:1x3")
	mistyped := topic("orders", "a", 3, 3)
	mistyped.Metadata.Annotations = map[string]string{meta.TopicIDAnnotation: id(3).String()}
	f.event(meta.Modified, mistyped)
	f.mustServe("orders:1x3")
	f.event(meta.Modified, topic("orders", "a", 2, 3))
	f.mustServe("orders:1x3")
	f.awaitPatch(fmt.Sprintf(`orders {"metadata":{"annotations":{"kaas.io/topic-id":%q},"resourceVersion":"2 3"}}`, id(1)))
	f.event(meta.Modified, topic("orders", "b", 2, 3)) // another resource
	f.mustServe("orders:2x3")
	f.mustBeGone(1, causeRemoved)

	// The broker ended before the old topic was in the trash, so the removal is still reported.
	f.startWithoutAPIServer()
	f.mustServe("orders:2x3")
	if gone := f.Departures(); len(gone) != 1 || gone[0].Topic.Status.TopicID != id(1) || gone[0].Deleted {
		t.Errorf("the departures are %+v", gone)
	}
}

func TestNameWaitsForItsEarlierTopic(t *testing.T) {
	f := newFixture(t, topic("orders", "a", 1, 1))
	f.start()
	f.namesInUse = map[string]meta.UUID{"orders": id(1)}
	f.event(meta.Modified, topic("orders", "b", 2, 1))
	f.mustServe("")
	f.namesInUse = nil
	f.retry()
	f.mustServe("orders:2x1")
}

func TestFollowsWhatOtherBrokersHaveRemoved(t *testing.T) {
	f := newFixture(t, topic("replaced", "a", 1, 1))
	f.data = []Partition{{"unclaimed", 0, id(3)}}
	f.start()

	// Another broker has finished a restore over the topic, so id 2 is not in the trash any more.
	f.event(meta.Modified, topic("replaced", "a", 2, 1))
	f.mustServe("replaced:1x1")
	f.trash = map[meta.UUID]*meta.KafkaTopic{id(1): topic("replaced", "a", 1, 1), id(3): topic("unclaimed", "c", 3, 1)}
	f.retry()
	f.mustServe("replaced:2x1")

	// A new resource is not asked to take the id of records that have gone since the start.
	f.event(meta.Added, topic("unclaimed", "d", 4, 1))
	f.mustServe("replaced:2x1 unclaimed:4x1")
}

func TestInherit(t *testing.T) {
	f := newFixture(t, topic("orders", "a", 1, 1))
	f.start()
	from, keys := f.dir, []byte("{}")
	testutil.Must(t, os.WriteFile(from+"/keys", keys, 0o600))
	f.dir = t.TempDir() + "/new"
	if copied, err := Inherit(vfs.OS, f.dir, from, "keys", "absent"); !copied || err != nil {
		t.Fatalf("copied: %v, %v", copied, err)
	}
	if info, err := os.Stat(f.dir + "/keys"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the copy of the keys: %v, %v", info, err)
	}
	f.startWithoutAPIServer()
	f.mustServe("orders:1x1")

	testutil.Must(t, os.Truncate(from+"/resources", 80))
	if copied, err := Inherit(vfs.OS, t.TempDir(), from); copied || err != nil {
		t.Errorf("a damaged file: copied: %v, %v", copied, err)
	}
}

func TestFailedAndEmptyList(t *testing.T) {
	orders := topic("orders", "a", 1, 1)
	f := newFixture(t, orders)
	f.start()
	if !f.MayClean(orders) {
		t.Error("a current topic may not be cleaned")
	}
	f.listed = nil
	f.startWithoutAPIServer()
	f.mustServe("orders:1x1")
	if f.MayClean(orders) || f.Confirmed() {
		t.Error("a cached topic may be cleaned")
	}
	f.away.Store(false)
	f.start()
	f.mustBeGone(1, causeEmptyList)
}

func TestUnclaimedDataIsHeldBackUntilItsResourceFits(t *testing.T) {
	f := newFixture(t, topic("orders", "a", 2, 1))
	f.data = []Partition{{"orders", 0, id(1)}, {"orders", 1, id(1)}}
	f.start()
	f.mustServe("")
	f.awaitPatch(`orders {"metadata":{"annotations":{"kaas.io/topic-id":"` + id(1).String() + `"},"resourceVersion":"2 1"},"spec":{"partitions":2}}`)
	f.event(meta.Modified, topic("orders", "a", 1, 1))
	f.mustServe("")
	f.event(meta.Modified, topic("orders", "a", 1, 2))
	f.mustServe("orders:1x2")

	// Only partitions that cannot have data anywhere are reported as new.
	f.event(meta.Modified, topic("orders", "a", 1, 4), topic("new", "b", 3, 1))
	if got := strings.Join(f.accepted, " "); got != "3/0 1/2" {
		t.Errorf("accepted: %s", got)
	}
}

func TestIDOfAnotherTopicIsNotServed(t *testing.T) {
	f := newFixture(t)
	f.data, f.trash = []Partition{{"unclaimed", 0, id(1)}}, map[meta.UUID]*meta.KafkaTopic{id(2): topic("trashed", "a", 2, 1)}
	f.start()
	f.event(meta.Added, topic("x", "x", 1, 1), topic("y", "y", 2, 1), topic("trashed", "b", 2, 1))
	f.mustServe("trashed:2x1")
}

func TestOnlyGrowthWaitsForAFullDisk(t *testing.T) {
	user := &meta.KafkaUser{Metadata: meta.ObjectMeta{Name: "alice"}}
	f := newFixture(t, topic("grows", "a", 1, 1), user)
	f.start()
	f.diskFull.Store(true)
	f.event(meta.Modified, topic("grows", "a", 1, 2), topic("new", "b", 2, 1))
	f.event(meta.Deleted, user)
	f.mustServe("grows:1x1")
	if users, _, err := f.List(t.Context(), meta.KindUser); err != nil || len(users) > 0 {
		t.Errorf("the users are %v, %v", users, err)
	}
	f.diskFull.Store(false)
	f.retry()
	f.startWithoutAPIServer()
	f.mustServe("grows:1x2 new:2x1")
}

func TestWatchShowsEveryChangeOrEnds(t *testing.T) {
	f := newFixture(t, topic("orders", "a", 1, 1))
	f.start()
	events, err := f.Watch(t.Context(), meta.KindTopic, "")
	testutil.Must(t, err)
	f.event(meta.Modified, topic("orders", "b", 2, 1))
	for _, want := range []meta.EventType{meta.Added, meta.Synced, meta.Deleted, meta.Added} {
		if got := <-events; got.Type != want {
			t.Fatalf("got %v, want %v", got.Type, want)
		}
	}
	if _, err := f.Watch(t.Context(), meta.KindTopic, "99"); !errors.Is(err, meta.ErrGone) {
		t.Errorf("a watch from an unknown revision: %v", err)
	}
}

func TestWritesAreLinear(t *testing.T) {
	testutil.SkipIfShort(t)
	f := newFixture(t)
	f.start()
	const batches, size = 100, 100
	for i := range batches {
		batch := make([]meta.Object, size)
		for j := range batch {
			next := topic(fmt.Sprintf("t-%d-%d", i, j), "uid", 1, 1)
			next.Status.TopicID = meta.NewUUID()
			batch[j] = next
		}
		f.event(meta.Added, batch...)
	}
	f.startWithoutAPIServer()
	topics, _, err := f.List(t.Context(), meta.KindTopic)
	testutil.Must(t, err)
	file, err := vfs.OS.Stat(f.dir + "/resources")
	testutil.Must(t, err)
	if len(topics) != batches*size || f.writtenBytes.Load() > 3*file.SizeBytes {
		t.Errorf("%d topics, and %d bytes written for a file of %d", len(topics), f.writtenBytes.Load(), file.SizeBytes)
	}
}
