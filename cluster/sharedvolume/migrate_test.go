package sharedvolume

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

const oldNode = 7

var (
	ordersID, strayID, trashedID = meta.UUID{1}, meta.UUID{2}, meta.UUID{3}
	longName                     = strings.Repeat("n", 249)
)

// unsynced skips the syncs, which only a power failure would miss.
type unsynced struct{ vfs.FS }

type unsyncedFile struct{ vfs.File }

func (unsynced) SyncDir(string) error { return nil }
func (unsyncedFile) Datasync() error  { return nil }

func (f unsynced) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{file}, nil
}

func twoDirs(root string) []string { return []string{root + "/1/kafka", root + "/2/kafka"} }

func openStore(t *testing.T, dirs []string, node int32) *logstore.Store {
	t.Helper()
	store, err := logstore.Open(t.Context(), logstore.Options{Dirs: dirs, BrokerID: node, FS: unsynced{vfs.OS}, ProbeIntervalMs: -1})
	testutil.Must(t, err)
	return store
}

// writePlain makes the log directories of a standalone broker, and returns the last producer id that it gave out.
func writePlain(t *testing.T, dirs []string) int64 {
	store := openStore(t, dirs, oldNode)
	for _, p := range []struct {
		topic        string
		id           meta.UUID
		index, epoch int32
	}{{"orders", ordersID, 0, 0}, {"orders", ordersID, 1, 4}, {"stray", strayID, 0, 2}, {longName, trashedID, 0, 0}} {
		partition, err := store.Ensure(p.topic, p.id, p.index, layout.DefaultConfig())
		testutil.Must(t, err)
		_, err = partition.AppendRecords(testutil.SampleBatch(), logstore.AppendOptions{LeaderEpoch: p.epoch})
		testutil.Must(t, err)
	}
	id, err := store.NextProducerID()
	testutil.Must(t, errors.Join(err, store.Close(t.Context())))
	store = openStore(t, dirs, oldNode)
	testutil.Must(t, errors.Join(store.Stray(func(topic string, _ int32, _ [16]byte) bool { return topic == "orders" }), store.Close(t.Context())))
	write(t, fmt.Sprintf(`{"version":1,"topic":{"status":{"topicName":%q}}}`, longName), dirs[0], layout.TrashName, trashedID.String()+".json")
	write(t, "manifest", dirs[0], layout.ResourcesName, "topic.yaml")
	write(t, "cache", dirs[0], layout.KubernetesName, "resources")
	write(t, "notes", dirs[0], "notes.txt")
	return id
}

func endOffsets(t *testing.T, dirs []string, node int32) map[string]int64 {
	t.Helper()
	store, ends := openStore(t, dirs, node), map[string]int64{}
	for _, p := range store.All() {
		ends[layout.PartitionDir(p.Topic, p.ID)] = p.LogEndOffset()
	}
	testutil.Must(t, store.Close(t.Context()))
	return ends
}

func checkMigrated(t *testing.T, p *Pool, ends map[string]int64, producerID int64) {
	t.Helper()
	checkMigratedIn(t, p, ends, producerID, 0)
}

// checkMigratedIn is given the leader epoch of orders-0.
func checkMigratedIn(t *testing.T, p *Pool, ends map[string]int64, producerID int64, ordersEpoch int32) {
	t.Helper()
	held := func(epoch int32, volume string) assignment.Partition {
		return assignment.Partition{Holder: 1, Epoch: epoch, Created: true, Target: oldNode, Preferred: oldNode, Volume: volume}
	}
	want := map[meta.UUID]*assignment.Topic{
		ordersID:  {ID: ordersID, Name: "orders", Phase: assignment.Active, Partitions: []assignment.Partition{held(ordersEpoch, "kafka"), held(4, "kafka.2")}},
		strayID:   {ID: strayID, Name: "stray", Phase: assignment.Trashed, Partitions: []assignment.Partition{held(2, "kafka")}},
		trashedID: {ID: trashedID, Name: longName, Phase: assignment.Trashed, Partitions: []assignment.Partition{held(0, "kafka.2")}},
	}
	state := p.Log().Current()
	for id := range want {
		if !reflect.DeepEqual(state.Topics[id], want[id]) {
			t.Errorf("got %+v, want %+v", state.Topics[id], want[id])
		}
	}
	if i := state.OfNode(oldNode); i == nil || i.Phase != assignment.Stopped || state.NextProducerID <= producerID || len(state.Topics) != 3 {
		t.Fatalf("the state is %+v", state)
	}
	wantNames := []string{layout.LockName, clusterName, incarnationsName, checkpoint.MetaName, "notes.txt", layout.ResourcesName, layout.TrashName}
	if names := list(t, p.Home().Path); !slices.Equal(names, wantNames) {
		t.Errorf("the home volume has %v, want %v", names, wantNames)
	}
	if got := endOffsets(t, p.Dirs(1), oldNode); !maps.Equal(got, ends) {
		t.Errorf("the logs end at %v, want %v", got, ends)
	}
}

func TestMigrationBySeveralBrokers(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	producerID := writePlain(t, twoDirs(a))
	ends := endOffsets(t, twoDirs(a), oldNode)
	reversed := twoDirs(b)
	slices.Reverse(reversed)
	pools := openAtOnce(t, network{vfs.OS}, twoDirs(a), twoDirs(b), reversed)
	checkMigrated(t, pools[0], ends, producerID)
	i := start(t, pools[1], oldNode)
	if cache, err := os.ReadFile(filepath.Join(i.CacheDir, "resources")); !i.Resumed || string(cache) != "cache" {
		t.Errorf("%+v has the cache %q (%v)", i, cache, err)
	}
	_, err := logstore.Open(t.Context(), logstore.Options{Dirs: twoDirs(b), BrokerID: oldNode})
	wantError(t, err, clusterVersion)
}

// crashAt fails the nth change and all later ones.
func crashAt(n int64) (fsys vfs.FS, crashed func() bool) {
	var changes atomic.Int64
	return &vfs.Faulty{FS: unsynced{vfs.OS}, Before: func(op vfs.Op) error {
		switch {
		case strings.Contains(op.Name, clusterName+"/0") && strings.HasSuffix(op.Name, ".tmp"), op.Kind == vfs.OpOpen, op.Kind == vfs.OpDatasync, op.Kind == vfs.OpSyncDir:
		default:
			changes.Add(1)
		}
		if changes.Load() > n {
			return syscall.EIO
		}
		return nil
	}}, func() bool { return changes.Load() > n }
}

// atEveryCrash calls run with a copy of a directory and a file system that crashes one step later each time.
func atEveryCrash(t *testing.T, original string, run func(step int64, dirs []string, crashing vfs.FS)) {
	sampled := testutil.Sample(t, 11)
	for step := int64(0); !t.Failed(); step++ {
		if !sampled() {
			continue
		}
		root := t.TempDir()
		testutil.Must(t, os.CopyFS(root, os.DirFS(original)))
		fsys, crashed := crashAt(step)
		run(step, twoDirs(root), fsys)
		if t.Failed() || !crashed() {
			t.Logf("ended at step %d", step)
			return
		}
	}
}

func checkPlainAgain(t *testing.T, dirs []string, node int32, ends map[string]int64, producerID int64) {
	t.Helper()
	if got := endOffsets(t, dirs, node); !maps.Equal(got, ends) {
		t.Errorf("the logs end at %v, want %v", got, ends)
	}
	store := openStore(t, dirs, node)
	id, err := store.NextProducerID()
	if id <= producerID || id > max(producerID+1<<20, checkpoint.ProducerIDAt(time.Now().UnixMilli()+1)) || !store.Known().Complete() || store.Known().Home() != dirs[0] {
		t.Errorf("producer id %d after %d; missing: %v", id, producerID, store.Known().Missing())
	}
	_, strayErr := store.Ensure("stray", strayID, 0, layout.DefaultConfig())
	if testutil.Must(t, errors.Join(err, strayErr)); store.Get("stray", 0).LogEndOffset() == 0 {
		t.Error("the partition that was set aside is empty")
	}
	testutil.Must(t, store.Close(t.Context()))
}

func TestMigrationResumesAfterACrash(t *testing.T) {
	t.Parallel()
	original := t.TempDir()
	producerID := writePlain(t, twoDirs(original))
	ends := endOffsets(t, twoDirs(original), oldNode)
	atEveryCrash(t, original, func(step int64, dirs []string, crashing vfs.FS) {
		if p, err := Open(t.Context(), Options{Dirs: dirs, fs: crashing}); err == nil {
			testutil.Must(t, p.Close())
		}
		o := Options{Dirs: dirs, fs: unsynced{vfs.OS}}
		if step%2 == 1 { // the operator goes back first
			testutil.Must(t, toPlain(t.Context(), o, oldNode))
			if got := endOffsets(t, dirs, oldNode); !maps.Equal(got, ends) {
				t.Errorf("standalone, the logs end at %v, want %v", got, ends)
			}
		}
		p := openPool(t, o)
		checkMigrated(t, p, ends, producerID)
		testutil.Must(t, p.Close())
	})
}

func TestWayBackResumesAfterACrash(t *testing.T) {
	t.Parallel()
	original := t.TempDir()
	writePlain(t, twoDirs(original))
	ends := endOffsets(t, twoDirs(original), oldNode)
	p := openPool(t, Options{Dirs: twoDirs(original)})
	setPhase(t, p, start(t, p, 2).ID, assignment.Stopped)
	change(t, p, func(c *assignment.Change) { c.NextProducerID = 1 << 60 })
	atEveryCrash(t, original, func(_ int64, dirs []string, crashing vfs.FS) {
		_ = toPlain(t.Context(), Options{Dirs: dirs, fs: crashing}, 3)
		testutil.Must(t, toPlain(t.Context(), Options{Dirs: dirs, fs: unsynced{vfs.OS}}, 3))
		checkPlainAgain(t, dirs, 3, ends, 1<<60-1)
		for _, dir := range dirs {
			if names := list(t, dir); slices.Contains(names, clusterName) || slices.Contains(names, incarnationsName) {
				t.Errorf("%s has %v", dir, names)
			}
		}
	})
}

func TestWayBackIsRefused(t *testing.T) {
	dirs := twoDirs(t.TempDir())
	producerID := writePlain(t, dirs)
	ends := endOffsets(t, dirs, oldNode)
	p := openPool(t, Options{Dirs: dirs, fs: network{vfs.OS}})
	back := func(dirs ...string) error { return ToStandalone(t.Context(), dirs, oldNode, nil) }
	other := start(t, p, 2)
	wantError(t, back(dirs...), "broker 2 is running")
	setPhase(t, p, other.ID, assignment.Stopped)
	wantError(t, back(dirs[0]), "not in log.dirs")
	wantError(t, back(dirs[1]), "home volume")
	place := func(holder, moveTo assignment.IncarnationID) {
		change(t, p, func(c *assignment.Change) {
			partition := &c.EditTopic(ordersID).Partitions[0]
			partition.Holder, partition.MoveTo = holder, moveTo
		})
	}
	place(other.ID, 0)
	wantError(t, back(dirs...), "both hold partitions")
	setPhase(t, p, other.ID, assignment.Dead)
	wantError(t, back(dirs...), "orders-0 has not been taken over")
	place(1, other.ID)
	wantError(t, back(dirs...), "middle of a move")
	place(1, 0)
	testutil.Must(t, errors.Join(p.Close(), back(dirs...)))
	checkPlainAgain(t, dirs, oldNode, ends, producerID)
}

func TestMigrationWaitsAndRefuses(t *testing.T) {
	root := t.TempDir()
	dirs := twoDirs(root)
	writePlain(t, dirs)
	before := list(t, dirs[0])
	wantError(t, reasonToWait(t, Options{Dirs: dirs[:1]}), dirs[1])
	running := openStore(t, dirs, oldNode)
	_, err := Open(t.Context(), Options{Dirs: dirs, lockWait: time.Nanosecond})
	wantError(t, err, "is in use")
	testutil.Must(t, errors.Join(running.Close(t.Context()), os.Symlink(root, dirs[1]+"/linked-0")))
	_, err = Open(t.Context(), Options{Dirs: dirs})
	wantError(t, err, "symbolic link")
	testutil.Must(t, os.Remove(dirs[1]+"/linked-0"))
	if after := list(t, dirs[0]); !slices.Equal(after, before) {
		t.Errorf("the directory has changed from %v to %v", before, after)
	}

	write(t, "a broker that has died", dirs[0], claimPrefix+"1")
	wantError(t, reasonToWait(t, Options{Dirs: dirs, fs: network{vfs.OS}}), "another broker is migrating")
	openPool(t, Options{Dirs: dirs, fs: network{vfs.OS}, migrationTimeout: time.Millisecond})
}

func TestLostPartitionKeepsItsOffsets(t *testing.T) {
	dirs := twoDirs(t.TempDir())
	producerID := writePlain(t, dirs)
	ends := endOffsets(t, dirs, oldNode)
	testutil.Must(t, os.RemoveAll(dirs[0]+"/orders-0"))
	p := openPool(t, Options{Dirs: dirs})
	epoch := p.Log().Current().Topics[ordersID].Partitions[0].Epoch
	if epoch == 0 {
		t.Error("the lost partition has kept its leader epoch")
	}
	checkMigratedIn(t, p, ends, producerID, epoch)
}

func unpack(t *testing.T, archive string) string {
	root := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", archive, "--no-same-owner", "-C", root).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return root
}

func TestReleasedDirectoryAfterAPowerFailure(t *testing.T) {
	const archive = "../../internal/testkit/compat/testdata/f4f0cdf/killed.tar.gz"
	dir, untouched := unpack(t, archive)+"/data", unpack(t, archive)+"/data"
	// This file was never synced, so its record must come from the commit journal.
	testutil.Must(t, os.Truncate(dir+"/recent-0/00000000000000000000.log", 0))
	p := openPool(t, Options{Dirs: []string{dir}})
	state := p.Log().Current()
	if len(state.Topics) != 6 || state.ClusterID != "j1IniOP6Tiuh3GbdAkhVbQ" || state.NextProducerID == 0 {
		t.Errorf("the state is %+v", state)
	}
	if names := list(t, p.Dirs(1)[0]); !slices.Contains(names, layout.CleanShutdownName) {
		t.Errorf("the incarnation has not been recovered: %v", names)
	}
	node := state.Incarnations[1].NodeID
	if got, want := endOffsets(t, p.Dirs(1), node), endOffsets(t, []string{untouched}, node); !maps.Equal(got, want) || got["recent-0"] != 1 {
		t.Errorf("the logs end at %v, want %v", got, want)
	}
}

func TestFormat1(t *testing.T) {
	p := openPool(t, Options{Dirs: twoDirs(unpack(t, "testdata/format-1.tar.gz"))})
	records := endOffsets(t, p.Dirs(1), oldNode)["orders-0"]
	checkMigrated(t, p, map[string]int64{"orders-0": max(records, 1), "orders-1": records}, 0)
	if sizes, err := p.ReadSizes(1); sizes[ordersID][0] != 100 {
		t.Errorf("the sizes are %v (%v)", sizes, err)
	}
	if _, err := openFence(p.Home(), 2); !errors.Is(err, ErrSealed) {
		t.Errorf("the fence of the dead incarnation gives %v", err)
	}
	if i := start(t, p, oldNode); !i.Resumed {
		t.Errorf("the stopped incarnation is not resumed: %+v", i)
	}
}
