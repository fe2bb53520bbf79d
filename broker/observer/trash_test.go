package observer

import (
	"errors"
	"testing"
	"time"

	"kaas/broker/served"
	"kaas/cluster/trash"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/meta"
)

// takeOverObserver stops the observer's goroutine, so that the test can take its place.
func takeOverObserver(tb *harness) *standalone {
	tb.Stop()
	return tb.mode.(*standalone)
}

// crowdedFS has 1 GiB of 1 TiB free.
type crowdedFS struct{ vfs.FS }

func (crowdedFS) Usage(string) (totalBytes, usableBytes int64, err error) {
	return 1 << 40, 1 << 30, nil
}

func TestTrashStaysWhenSpaceIsShort(t *testing.T) {
	t.Parallel()
	tb := newHarness(t, newMemoryResources())
	tb.fs = crowdedFS{vfs.OS}
	tb.start()
	o := takeOverObserver(tb)
	topic := readyTopic("ledger", 1, 1, nil)
	_, err := tb.Store.Ensure("ledger", topic.Status.TopicID, 0, logstore.DefaultConfig())
	testutil.Must(t, err)
	testutil.Must(t, o.bin.Put(trash.NewEntry(topic, time.Now().Add(-time.Hour), 1000, nil)))
	o.pollTrash(t.Context())
	if o.bin.Len() != 1 || tb.Store.Get("ledger", 0) == nil {
		t.Error("the topic was purged before its time")
	}
}

// Clients see a topic go before its offsets are saved and its entry is written.
func TestNoAutomaticCreationOnTheWayToTheTrash(t *testing.T) {
	t.Parallel()
	o := takeOverObserver(startHarness(t, newMemoryResources()))
	topic := readyTopic("ledger", 1, 1, nil)
	change := o.beginChange()
	change.set(topic)
	change.publish()
	change = o.beginChange()
	change.remove(topic)
	o.beforePublish(change)
	if o.CheckCreation("ledger", true) == nil {
		t.Error("a producer may take the name")
	}
}

func TestInvalidConfigurationGetsNoCleanup(t *testing.T) {
	t.Parallel()
	resources := newMemoryResources()
	resources.put(readyTopic("ledger", 1, 1, map[string]any{"retention.ms": "-1", "key.of.a.newer.release": "1"}))
	tb := startHarness(t, resources)
	if c := tb.Store.Get("ledger", 0).Config(); c.CleanupDelete || c.CleanupCompact {
		t.Errorf("it is cleaned by the defaults: %+v", c)
	}
}

// A store that cannot say why a resource went gives no reason to destroy records.
func TestVanishedResourceKeepsItsLogs(t *testing.T) {
	t.Parallel()
	resources := newMemoryResources()
	resources.put(readyTopic("ledger", 1, 1, nil))
	tb := startHarness(t, resources)
	resources.vanish("ledger")
	resources.put(readyTopic("next", 2, 1, nil))
	tb.awaitServed("next/1 2")
	tb.shutdown()
	if takeOverObserver(tb).bin.Get(meta.UUID{1}) == nil || tb.Store.AsidePath("ledger") == "" {
		t.Errorf("it is not in the trash: %v", directories(t, tb.dir))
	}
}

func TestSetAsideDataDoesNotExpire(t *testing.T) {
	t.Parallel()
	tb := startHarness(t, newMemoryResources())
	o := takeOverObserver(tb)
	id := meta.UUID{1}
	if _, err := tb.Store.Ensure("ledger", id, 0, logstore.DefaultConfig()); err != nil {
		t.Fatal(err)
	}
	if err := o.bin.Put(trash.NewSetAsideEntry("ledger", id, 1, time.Now().AddDate(-1, 0, 0), 1000)); err != nil {
		t.Fatal(err)
	}
	if o.pollTrash(t.Context()); o.bin.Get(id) == nil || tb.Store.Get("ledger", 0) == nil {
		t.Error("data that nobody removed was purged by age")
	}
}

// The directory of another topic id stays in a partition's place when it cannot be set aside.
func TestDeletionSparesAnotherTopicID(t *testing.T) {
	t.Parallel()
	tb := startHarness(t, newMemoryResources())
	o := takeOverObserver(tb)
	for partition, id := range []meta.UUID{{1}, {2}} {
		if _, err := tb.Store.Ensure("ledger", id, int32(partition), logstore.DefaultConfig()); err != nil {
			t.Fatal(err)
		}
	}
	removed := []removedTopic{{Topic: &served.Topic{Name: "ledger", ID: meta.UUID{2}, Partitions: make([]*served.Partition, 2)}, fate: deleteLogs}}
	o.deleteLogs(removed)
	if tb.Store.Get("ledger", 0) == nil || tb.Store.Get("ledger", 1) != nil {
		t.Errorf("directories %v, want ledger-0 alone", directories(t, tb.dir))
	}
}

// The offsets cannot come back without __consumer_offsets, so the restore is unfinished when the topic goes.
func TestDeletionEndsAnUnfinishedRestore(t *testing.T) {
	t.Parallel()
	resources := newMemoryResources()
	o := takeOverObserver(startHarness(t, resources))
	topic, id := readyTopic("ledger", 1, 1, nil), meta.UUID{1}
	testutil.Must(t, o.bin.Put(trash.NewEntry(topic, time.Now().AddDate(-1, 0, 0), 0, []meta.CommittedOffset{{Group: "g"}})))
	change := o.beginChange()
	change.set(topic)
	change.publish()
	testutil.Must(t, errors.Join(change.openErrs...))
	if o.pollTrash(t.Context()); o.bin.Get(id) == nil || o.Store.Get("ledger", 0) == nil {
		t.Fatal("a topic expired while it was being restored")
	}
	resources.deleted.Store(id, true)
	change = o.beginChange()
	change.remove(topic)
	change.publish()
	testutil.Must(t, errors.Join(change.openErrs...))
	for range 2 {
		o.pollTrash(t.Context())
	}
	if o.bin.Len() != 0 {
		t.Error("the entry of the deleted topic does not expire")
	}
}
