package lifecycle

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/trash"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/volume"
	"kaas/meta"
)

// The fixture has no member that opens partitions again, so a restored topic has none open.
const (
	served   = "active, 3 open, 3 on disk, offsets [0 1 2]"
	inBin    = "trashed, 0 open, 3 on disk, offsets []"
	restored = "active, 0 open, 3 on disk, offsets [0 1 2]"
	gone     = "deleted, 0 open, 0 on disk, offsets []"
)

func mustContain(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Fatalf("%q lacks %q", got, want)
	}
}

func TestDeletionWinsOverTheTrash(t *testing.T) {
	c := newCluster(t)
	orders := c.create("orders")
	c.remove(orders, c.brokers[0], c.brokers[1]) // they are faster than the broker that got the request
	c.expect(orders, inBin)
	c.brokers[2].Deleted(t.Context(), []meta.UUID{orders.Status.TopicID})
	c.expect(orders, gone) // although the cache of broker 2 still lists it
	if strings.Contains(c.list(), "orders") || c.files() != 0 {
		t.Errorf("the trash has %d files and lists %q", c.files(), c.list())
	}
	notes := volume.AbsencesAt(c.dir.FS, filepath.Dir(c.dir.Path))
	if err := notes.Volume.MakeDir(notes.Dir); err != nil {
		t.Fatal(err)
	}
	c.now = c.now.Add(removalTombstoneAge)
	c.expect(orders, "forgotten, 0 open, 0 on disk, offsets []")
	if purged, err := notes.Purged(orders.Status.TopicID); !purged {
		t.Errorf("nothing tells a continuous backup of the deletion: %v", err)
	}
}

func TestTombstoneOfTheCacheDestroysOnlyItsOwnResource(t *testing.T) {
	c := newCluster(t)
	orders := c.create("orders")
	c.remove(orders, c.brokers...)
	c.brokers[1].departures[0].Deleted = true // it crashed before it changed the log
	c.expect(orders, gone)

	// A manifest in git asks for the id again, and broker 1 does not hear of it.
	c.apply(recreated(orders), c.brokers[0], c.brokers[2])
	c.expect(orders, "active, 0 open, 0 on disk, offsets []")
}

func TestStaleCacheChangesNothing(t *testing.T) {
	c := newCluster(t)
	orders, stale := c.create("orders"), c.brokers[2]
	delete(stale.cached, "orders") // it has never heard of the topic
	c.expect(orders, served)

	stale.cached["orders"] = orders
	c.remove(orders, c.brokers[0], c.brokers[1])
	c.expect(orders, inBin)

	c.apply(recreated(orders), c.brokers[0], c.brokers[1])
	c.expect(orders, restored)
	stale.seeGone(orders)
	c.expect(orders, restored)
}

func TestOffsetsOfACoordinatorThatIsDown(t *testing.T) {
	c := newCluster(t)
	orders, deleted := c.create("orders"), c.create("deleted")
	c.kill(c.brokers[2])
	c.remove(orders, c.brokers...)
	c.brokers[0].Deleted(t.Context(), []meta.UUID{deleted.Status.TopicID})
	delete(c.api, "deleted")
	c.expect(orders, "trashed, 1 open, 3 on disk, offsets [2]")
	c.expect(deleted, "deleted, 1 open, 1 on disk, offsets [2]")
	asked := []string{"__consumer_offsets", "deleted", "orders"}
	if names := c.brokers[0].NamesInUse(asked); len(names) != 3 {
		t.Errorf("a name is free while a coordinator has offsets for it: %v", names)
	}

	c.takeOverShard(2, c.brokers[1])
	c.expect(orders, "trashed, 1 open, 3 on disk, offsets []")
	c.expect(deleted, "deleted, 1 open, 1 on disk, offsets []")
	if names := c.brokers[0].NamesInUse(asked); len(names) != 1 {
		t.Errorf("the names in use are %v", names)
	}
	mustContain(t, c.list(), orders.Status.TopicID.String()+" 3 100 3 ") // the size is from the dead holder's report

	// The topic is served only when all its offsets are back.
	c.kill(c.brokers[1])
	c.apply(recreated(orders), c.brokers...)
	c.expect(orders, "trashed, 1 open, 3 on disk, offsets [0]")
	c.takeOverShard(1, c.brokers[0])
	c.expect(orders, "trashed, 1 open, 3 on disk, offsets [0 1]")
	c.now = c.now.Add(removalShardWait)
	c.expect(orders, "active, 1 open, 3 on disk, offsets [0 1]")
	c.takeOverShard(2, c.brokers[0])
	c.expect(orders, "active, 1 open, 3 on disk, offsets [0 1 2]")
	if c.files() != 0 {
		t.Errorf("%d files are left", c.files())
	}
}

func TestOffsetsStayIfTheyCannotBeSaved(t *testing.T) {
	c := newCluster(t)
	orders := c.create("orders")
	c.brokers[1].options.Trash.FS = &vfs.Faulty{FS: vfs.OS, Before: func(vfs.Op) error { return syscall.ENOSPC }}
	c.remove(orders, c.brokers...)
	c.expect(orders, "trashed, 0 open, 3 on disk, offsets [1]")
	c.apply(recreated(orders), c.brokers...)
	c.expect(orders, restored)
}

func TestSavedMarkersOutliveTheRestore(t *testing.T) {
	c := newCluster(t)
	orders, holder := c.create("orders"), c.brokers[1]
	id, marker := orders.Status.TopicID, assignment.Marker{Partition: 1, ProducerID: 7, Commit: true}
	c.remove(orders, c.brokers...)
	c.expect(orders, inBin)
	c.update(func(change *assignment.Change) {
		topic := change.EditTopic(id)
		topic.Removal = new(*topic.Removal)
		topic.Removal.Markers = []assignment.Marker{marker}
	})
	c.apply(recreated(orders), c.brokers...)
	c.expect(orders, restored)
	if !c.log.Current().Topics[id].LacksMarkers(1) {
		t.Fatal("the marker was dropped before its partition was open")
	}
	_, err := holder.options.Store.Ensure("orders", id, 1, logstore.DefaultConfig())
	testutil.Must(t, err)
	c.settle()
	if removal := c.log.Current().Topics[id].Removal; removal != nil || len(holder.markers) != 1 || holder.markers[0] != marker {
		t.Errorf("the markers %v were appended, and %+v is left", holder.markers, removal)
	}
}

func TestRequests(t *testing.T) {
	c := newCluster(t)
	orders := c.create("orders")
	mustContain(t, c.ask("orders", trash.Purge), "is not in the trash")
	c.remove(orders, c.brokers...)
	c.expect(orders, inBin)
	c.refusal = errors.New("it exists again")
	mustContain(t, c.ask("orders", trash.Restore), "is not restored: it exists again")
	c.refusal = nil
	mustContain(t, c.ask("orders", trash.Restore), ") is restored")
	c.expect(orders, restored)

	c.remove(c.api["orders"], c.brokers...)
	c.expect(orders, inBin)
	c.update(func(change *assignment.Change) { change.Controller = assignment.NoNode })
	mustContain(t, c.ask(orders.Status.TopicID.String(), trash.Purge), ") is purged")
	c.expect(orders, gone)
}

func TestExpiry(t *testing.T) {
	c := newCluster(t)
	expires, kept, late := c.create("expires"), c.create("kept"), c.create("late")
	c.remove(kept, c.brokers[0])
	c.brokers[0].departures[0].EmptyList = true
	c.remove(expires, c.brokers...)
	c.expect(expires, inBin)
	c.now = c.now.Add(time.Hour)
	c.brokers[0].down = true
	c.expect(expires, inBin) // only the controller purges
	c.brokers[0].down = false
	c.expect(expires, gone)
	c.expect(kept, inBin)

	c.kill(c.brokers[2])
	c.remove(late, c.brokers...)
	c.expect(late, "trashed, 1 open, 3 on disk, offsets [2]")
	mustContain(t, c.list(), late.Status.TopicID.String()+" 3 100 ") // the size comes from the dead holder's report
	c.now = c.now.Add(time.Hour)
	c.expect(late, "deleted, 1 open, 1 on disk, offsets [2]")
	c.expect(kept, inBin)
}

func TestTrashOfStandaloneMode(t *testing.T) {
	c := newCluster(t)
	orders, stray := c.create("orders"), c.create("stray")
	id := orders.Status.TopicID
	c.remove(orders)
	c.remove(stray)
	testutil.Must(t, c.dir.Write(trash.NewEntry(orders, c.now, 42, c.offsets[id])))
	delete(c.offsets, id)
	c.update(func(change *assignment.Change) { change.EditTopic(stray.Status.TopicID).Phase = assignment.Trashed })
	for _, n := range c.brokers {
		testutil.Must(t, n.ImportTrash(t.Context()))
	}
	c.expect(orders, inBin)
	mustContain(t, c.list(), id.String()+" 3 42 3 ")
	mustContain(t, c.list(), " never ")

	testutil.Must(t, ExportTrash(c.log.Current(), c.dir))
	if entries, err := c.dir.List(); err != nil || len(entries) != 2 || len(entries[0].Offsets)+len(entries[1].Offsets) != 3 {
		t.Errorf("the exported entries are %v, %v", entries, err)
	}
	mustContain(t, c.ask("orders", trash.Restore), ") is restored")
	testutil.Must(t, c.brokers[0].ImportTrash(t.Context()))
	c.expect(orders, restored)
}

// fullLog has room only for deletions.
type fullLog struct{ assignment.Log }

func (l fullLog) Update(ctx context.Context, change func(*assignment.Change) error) (*assignment.State, error) {
	return l.Log.Update(ctx, func(c *assignment.Change) error {
		if err := change(c); err != nil || len(trashed(removed(c.State))) == 0 {
			return err
		}
		return syscall.ENOSPC
	})
}

func TestPurgeOnAFullVolume(t *testing.T) {
	c := newCluster(t)
	orders := c.create("orders")
	c.remove(orders, c.brokers...)
	c.expect(orders, inBin)
	c.log = fullLog{c.log}
	mustContain(t, c.ask("orders", trash.Purge), ") is purged")
	c.expect(orders, gone)
}
