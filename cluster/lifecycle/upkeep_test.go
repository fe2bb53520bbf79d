package lifecycle

import (
	"sync/atomic"
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/kube/cache"
	"kaas/meta"
)

// watchedFS calls before ahead of each listing and each open.
type watchedFS struct {
	vfs.FS
	before func()
}

func (f watchedFS) List(dir string) ([]vfs.Entry, error) {
	f.before()
	return f.FS.List(dir)
}

func (f watchedFS) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	f.before()
	return f.FS.OpenFile(name, flag)
}

func TestIdleTrashRarelyUsesTheVolume(t *testing.T) {
	c := newCluster(t)
	calls := 0
	for _, n := range c.brokers {
		n.options.Trash.FS = watchedFS{vfs.OS, func() { calls++ }}
	}
	orders := c.create("orders")
	c.remove(orders, c.brokers...)
	c.expect(orders, inBin)

	const passes = int(idleVolumePoll / limits.TrashPoll)
	for range 2 { // the first period has the sweep after the removal
		calls = 0
		for range passes {
			c.settle()
		}
	}
	if calls != 1 {
		t.Errorf("%d calls of the idle trash", calls)
	}
}

func TestTopicExpiresOnlyAfterItsDeletionIsConfirmed(t *testing.T) {
	c := newCluster(t)
	relabelled, deleted := c.create("relabelled"), c.create("deleted")
	c.elsewhere, c.forbidden = map[string]*meta.KafkaTopic{"relabelled": relabelled}, meta.ErrForbidden
	c.remove(relabelled, c.brokers...)
	c.remove(deleted, c.brokers...)
	c.expect(deleted, inBin)
	c.now = c.now.Add(2 * time.Hour)
	c.expect(deleted, inBin)

	c.forbidden = nil
	c.now = c.now.Add(idleVolumePoll)
	c.expect(deleted, gone)
	c.expect(relabelled, inBin)
	mustContain(t, c.list(), " never ")
	c.apply(relabelled, c.brokers...)
	c.expect(relabelled, restored)
}

// laterDeparture is a cache that sees one more resource go when seen is set.
type laterDeparture struct {
	*node
	departure cache.Departure
	seen      atomic.Bool
}

func (l *laterDeparture) Departures() []cache.Departure {
	if l.seen.Load() {
		return []cache.Departure{l.departure}
	}
	return nil
}

func TestNameIsFreedWhileTheTrashHangs(t *testing.T) {
	c := newCluster(t)
	trashed, deleted, n := c.create("trashed"), c.create("deleted"), c.brokers[0]
	c.takeOverShard(1, n)
	c.takeOverShard(2, n)
	c.remove(trashed, n)
	n.changePhases(t.Context(), c.log.Current())
	c.remove(deleted, n)

	var hanging atomic.Int32
	thaw := make(chan struct{})
	n.options.Trash.FS = watchedFS{vfs.OS, func() {
		hanging.Add(1)
		<-thaw
	}}
	cache := &laterDeparture{node: n, departure: cache.Departure{Topic: deleted, At: c.now, Deleted: true}}
	n.Start(cache, n)
	func() {
		defer n.Stop()
		defer close(thaw)
		testutil.Await(t, "the sweep and the write of offsets hang", func() bool { return hanging.Load() == 2 })
		cache.seen.Store(true)
		n.TopicsChanged()
		testutil.Await(t, "the name is free", func() bool { return len(n.NamesInUse([]string{"deleted"})) == 0 })
		if phase := c.log.Current().Topics[deleted.Status.TopicID].Phase; phase != assignment.Deleted {
			t.Errorf("the topic is %s", phase)
		}
	}()

	c.expect(trashed, inBin)
	c.apply(recreated(trashed), c.brokers...)
	c.expect(trashed, restored)
	if c.files() != 0 {
		t.Errorf("%d files are left", c.files())
	}
}
