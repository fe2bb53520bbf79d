package sharedvolume

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

// network makes any directory count as a network volume.
type network struct{ vfs.FS }

func (network) OnNetwork(string) bool { return true }

func openPool(t testing.TB, o Options) *Pool {
	t.Helper()
	p, err := Open(t.Context(), o)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, p.Close()) })
	return p
}

func start(t testing.TB, p *Pool, node int32) *Incarnation {
	t.Helper()
	i, err := p.Start(t.Context(), assignment.Incarnation{NodeID: node})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, i.Close()) })
	return i
}

func change(t testing.TB, p *Pool, edit func(*assignment.Change)) *assignment.State {
	t.Helper()
	state, err := p.Log().Update(t.Context(), func(c *assignment.Change) error { edit(c); return nil })
	testutil.Must(t, err)
	return state
}

func setPhase(t testing.TB, p *Pool, id assignment.IncarnationID, phase assignment.Phase) {
	t.Helper()
	change(t, p, func(c *assignment.Change) { c.EditIncarnation(id).Phase = phase })
}

func write(t testing.TB, content string, path ...string) {
	t.Helper()
	name := filepath.Join(path...)
	testutil.Must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(content), 0o644)))
}

func list(t testing.TB, path ...string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(path...))
	testutil.Must(t, err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

// reasonToWait returns what Open waits for, or else its error.
func reasonToWait(t *testing.T, o Options) error {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o.Waiting = func(string) { cancel() }
	p, err := Open(ctx, o)
	if err == nil {
		return p.Close()
	}
	if !errors.Is(err, context.Canceled) {
		t.Errorf("Open does not wait: %v", err)
	}
	return err
}

// openAtOnce opens a pool for each list of directories.
func openAtOnce(t *testing.T, fsys vfs.FS, dirs ...[]string) []*Pool {
	pools, errs := make([]*Pool, len(dirs)), make([]error, len(dirs))
	var starts sync.WaitGroup
	for i := range dirs {
		starts.Go(func() {
			if pools[i], errs[i] = Open(t.Context(), Options{Dirs: dirs[i], fs: fsys}); errs[i] == nil {
				t.Cleanup(func() { testutil.Must(t, pools[i].Close()) })
			}
		})
	}
	starts.Wait()
	testutil.Must(t, errors.Join(errs...))
	return pools
}

func TestSimultaneousFirstStart(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	dirs := func(root string) []string { return []string{root + "/1/kafka", root + "/2/kafka", root + "/fast"} }
	pools := openAtOnce(t, nil, dirs(a), dirs(b), dirs(a), dirs(b))
	for node, p := range pools {
		if p.ClusterID() != pools[0].ClusterID() || !bytes.Equal(p.PeerKey(), pools[0].PeerKey()) {
			t.Errorf("broker %d is in another cluster", node)
		}
		if i := start(t, p, int32(node)); i.ID != assignment.IncarnationID(node+1) || len(i.Dirs) != 3 {
			t.Errorf("broker %d has %+v", node, i)
		}
		if names := namesOf(p.Volumes()); !slices.Equal(names, []string{"kafka", "kafka.2", "fast"}) || len(p.Log().Current().Volumes) != 3 {
			t.Errorf("broker %d has the volumes %v of %v", node, names, p.Log().Current().Volumes)
		}
	}
}

func TestMissingVolumeIsWaitedFor(t *testing.T) {
	root := t.TempDir()
	home, fast := root+"/home", root+"/fast"
	openPool(t, Options{Dirs: []string{home, fast}})
	for _, missing := range []string{home, fast} {
		testutil.Must(t, errors.Join(os.Rename(missing, root+"/away"), os.Mkdir(missing, 0o755)))
		wantError(t, reasonToWait(t, Options{Dirs: []string{home, fast}}), "mount it")
		wantError(t, reasonToWait(t, Options{Dirs: []string{missing}, MustExist: true}), "mount its volume")
		if names := list(t, missing); len(names) > 0 {
			t.Fatalf("the mount point has %v", names)
		}
		p := openPool(t, Options{Dirs: []string{fast, home}, Waiting: func(reason string) {
			if reason != "" {
				testutil.Must(t, syscall.Rename(root+"/away", missing))
			}
		}})
		if p.Home().Path != home || len(p.Volumes()) != 2 {
			t.Errorf("the volumes are %+v", p.Volumes())
		}
	}
	if _, mounted := openPool(t, Options{Dirs: []string{home}}).Dir("fast", 1); mounted {
		t.Error("a volume that is not in log.dirs has a directory")
	}
}

func TestWrongDirectoriesAreRefused(t *testing.T) {
	root := t.TempDir()
	p := openPool(t, Options{Dirs: []string{root + "/one"}, ClusterID: "mine"})
	start(t, p, 0)
	openPool(t, Options{Dirs: []string{root + "/two"}})
	openPool(t, Options{Dirs: []string{root + "/twin"}, ClusterID: "mine"})
	write(t, "version=1\ncluster.id=mine\nnode.id=1\ndirectory.id=x\n", root, "plain/meta.properties")
	write(t, "version=kaas-cluster-2\n", root, "future/meta.properties")
	write(t, "", root, "kafka", layout.KafkaMetadataName, "x")
	write(t, "", root, "nometa/orders-0/x")
	write(t, "", root, "lostmeta/incarnations/1/x")
	write(t, "", root, "file")
	testutil.Must(t, os.Symlink(root+"/one", root+"/link"))
	for dirs, want := range map[string]string{
		"two": "not to mine", "one twin": "different pools", "one plain": "cannot join", "one link": "same volume", "future": "run the release",
		"kafka": "Apache Kafka's", "nometa": "--standalone", "lostmeta": "restore that file", "file": "cannot be used",
	} {
		o := Options{ClusterID: "mine"}
		for dir := range strings.FieldsSeq(dirs) {
			o.Dirs = append(o.Dirs, filepath.Join(root, dir))
		}
		_, err := Open(t.Context(), o)
		wantError(t, err, want)
	}
	write(t, "", root, "one/incarnations/2/orders-0/x")
	_, err := p.Start(t.Context(), assignment.Incarnation{NodeID: 5})
	wantError(t, err, "one snapshot")
	testutil.Must(t, os.RemoveAll(root+"/two/cluster"))
	if _, err := Open(t.Context(), Options{Dirs: []string{root + "/two"}}); !errors.Is(err, assignment.ErrDamaged) {
		t.Errorf("a volume without its log gives %v", err)
	}
}

func TestLocalIncarnationIsResumed(t *testing.T) {
	p := openPool(t, Options{Dirs: []string{t.TempDir()}})
	if !p.Home().Local {
		t.Skip("the temporary directory is not local")
	}
	first := start(t, p, 1)
	_, err := p.Start(t.Context(), assignment.Incarnation{NodeID: 1})
	wantError(t, err, "another broker with node.id 1")
	testutil.Must(t, first.Close())
	second := start(t, p, 1)
	if !second.Resumed || second.ID != first.ID {
		t.Errorf("after a crash: %+v", second)
	}
	testutil.Must(t, os.Remove(filepath.Join(second.Dirs[0], layout.FenceName)))
	if err := second.Fence.Check(); !errors.Is(err, ErrSealed) {
		t.Errorf("a removed fence gives %v", err)
	}
	testutil.Must(t, second.Close())
	if third := start(t, p, 1); third.Resumed || !p.Log().Current().IsDead(first.ID) {
		t.Errorf("without a fence: %+v", third)
	}
}

func TestLocalIncarnationIsResumedOnAFullVolume(t *testing.T) {
	var full atomic.Bool
	o := Options{Dirs: []string{t.TempDir()}, fs: &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if full.Load() && (op.Kind == vfs.OpCreate || op.Kind == vfs.OpMkdir) {
			return syscall.ENOSPC
		}
		return nil
	}}}
	for restart := range limits.AssignmentReserveFiles + 2 {
		p := openPool(t, o)
		if !p.Home().Local {
			t.Skip("the temporary directory is not local")
		}
		i, err := p.Start(t.Context(), assignment.Incarnation{NodeID: 1, Rack: strconv.Itoa(restart)})
		testutil.Must(t, err)
		testutil.Must(t, errors.Join(i.Close(), p.Close()))
		full.Store(true)
	}
	change(t, openPool(t, o), func(c *assignment.Change) {
		c.PutTopic(&assignment.Topic{ID: meta.NewUUID(), Phase: assignment.Deleted})
	})
}

func TestNetworkIncarnationIsResumedOnlyIfStopped(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	here, there := openPool(t, Options{Dirs: []string{a}, fs: network{vfs.OS}}), openPool(t, Options{Dirs: []string{b}, fs: network{vfs.OS}})
	first := start(t, here, 1)
	write(t, "own", first.CacheDir, "resources")
	setPhase(t, here, first.ID, assignment.Stopped)
	if resumed := start(t, there, 1); !resumed.Resumed || resumed.ID != first.ID {
		t.Errorf("after a stop: %+v", resumed)
	}
	wantCache := func(i *Incarnation, want string) {
		t.Helper()
		if got, err := os.ReadFile(filepath.Join(i.CacheDir, "resources")); string(got) != want || i.Resumed {
			t.Errorf("incarnation %+v has the cache %q (%v), want %q", i, got, err, want)
		}
	}
	other := start(t, there, 2)
	wantCache(other, "own")
	write(t, "the other's", other.CacheDir, "resources")
	wantCache(start(t, here, 3), "the other's")
	wantCache(start(t, there, 1), "own")
	if !there.Log().Current().IsDead(first.ID) {
		t.Error("the predecessor is not dead")
	}
}

func TestDeclaredDeadBeforeItsFenceExists(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	controller := openPool(t, Options{Dirs: []string{b}})
	var once sync.Once
	p := openPool(t, Options{Dirs: []string{a}, fs: &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.HasPrefix(filepath.Base(op.Name), layout.FenceName) {
			once.Do(func() {
				setPhase(t, controller, 1, assignment.Dead)
				testutil.Must(t, controller.Seal(1))
			})
		}
		return nil
	}}})
	if _, err := p.Start(t.Context(), assignment.Incarnation{NodeID: 1}); !errors.Is(err, ErrSealed) {
		t.Errorf("got %v", err)
	}
}

func TestFence(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	here, there := openPool(t, Options{Dirs: []string{a}}), openPool(t, Options{Dirs: []string{b}})
	for node := range int32(10) {
		// The other mount caches the absence of the fence.
		_, _ = os.Stat(there.Dirs(assignment.IncarnationID(node + 1))[0])
		zombie := start(t, here, node)
		before := zombie.Fence.LastGood()
		testutil.Must(t, zombie.Fence.Check())
		if !zombie.Fence.LastGood().After(before) {
			t.Error("LastGood has not advanced")
		}
		wantError(t, there.Seal(zombie.ID), "not dead")
		setPhase(t, there, zombie.ID, assignment.Dead)
		if node%2 == 0 {
			testutil.Must(t, there.Seal(zombie.ID))
		} else {
			testutil.Must(t, errors.Join(there.CleanUp(t.Context()), there.Seal(zombie.ID)))
		}
		if err := zombie.Fence.Check(); !errors.Is(err, ErrSealed) {
			t.Fatalf("a sealed fence gives %v", err)
		}
	}
	if names := list(t, b, incarnationsName); len(names) > 0 {
		t.Errorf("left after clean-up: %v", names)
	}
}

func TestCheckDoesNotAllocate(t *testing.T) {
	p := openPool(t, Options{Dirs: []string{t.TempDir()}})
	fence := start(t, p, 1).Fence
	testutil.Must(t, p.Close()) // its polls allocate
	if n := testing.AllocsPerRun(100, func() { testutil.Must(t, fence.Check()) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// noDirect is a file system that refuses O_DIRECT for a fence.
type noDirect struct{ vfs.FS }

func (f noDirect) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	if flag&vfs.Direct != 0 && filepath.Base(name) == layout.FenceName {
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EINVAL}
	}
	return f.FS.OpenFile(name, flag)
}

// fenceFlags records how a fence was last opened for reading.
type fenceFlags struct {
	vfs.FS
	flag *vfs.Flag
}

func (f fenceFlags) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	if flag&vfs.ReadOnly != 0 && filepath.Base(name) == layout.FenceName {
		*f.flag = flag
	}
	return f.FS.OpenFile(name, flag)
}

func TestLocalFenceIsReadFromThePageCache(t *testing.T) {
	var flag vfs.Flag
	pool := openPool(t, Options{Dirs: []string{t.TempDir()}, fs: fenceFlags{vfs.OS, &flag}})
	if !pool.Home().Local {
		t.Skip("the temporary directory is not local")
	}
	start(t, pool, 1)
	if flag != vfs.ReadOnly {
		t.Errorf("the fence was opened with flags %#x, want %#x", flag, vfs.ReadOnly)
	}
}

func TestFenceWithoutDirectIO(t *testing.T) {
	dirs := []string{t.TempDir()}
	if local := openPool(t, Options{Dirs: dirs, fs: noDirect{vfs.OS}}); local.Home().Local {
		testutil.Must(t, start(t, local, 1).Fence.Check())
	}
	_, err := openPool(t, Options{Dirs: dirs, fs: network{noDirect{vfs.OS}}}).Start(t.Context(), assignment.Incarnation{NodeID: 2})
	wantError(t, err, "O_DIRECT")
}

func TestSealNeedsTheVolume(t *testing.T) {
	root := t.TempDir()
	p := openPool(t, Options{Dirs: []string{root + "/data"}})
	setPhase(t, p, start(t, p, 1).ID, assignment.Dead)
	testutil.Must(t, os.Rename(root+"/data", root+"/away"))
	wantError(t, p.Seal(1), "not mounted")
}

func TestCleanUp(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	owner, p := openPool(t, Options{Dirs: []string{a + "/home", a + "/fast"}}), openPool(t, Options{Dirs: []string{b + "/home", b + "/fast"}})
	dead, live := start(t, owner, 1), start(t, p, 2)
	orders, trashed, deleted := meta.NewUUID(), meta.NewUUID(), meta.NewUUID()
	partition := func(dir, name string, id meta.UUID) string {
		write(t, "records", dir, name, "0.log")
		if !id.IsZero() {
			testutil.Must(t, checkpoint.WritePartitionMetadata(vfs.OS, filepath.Join(dir, name), id))
		}
		return name
	}
	home, incoming := dead.Dirs[0], filepath.Join(dead.Dirs[0], layout.IncomingName)
	partition(home, "orders-0", orders)
	partition(home, "orders-1", orders)
	partition(dead.Dirs[1], "deleted-0", deleted)
	stray := partition(home, layout.AsideDir("trashed", 0, meta.NewUUID(), layout.StrayDirSuffix), trashed)
	moved := partition(incoming, layout.IncomingDir(orders, 2, 1), orders)
	partition(incoming, layout.IncomingDir(orders, 1, 1)+".tmp", orders)
	partition(home, "unknown-0", meta.UUID{})
	write(t, "journal", home, "kaas-commit-0.journal")
	write(t, "notes", home, "notes.txt")
	write(t, "{}", a, "home/kept/by-an-older-release", layout.OriginName)
	testutil.Must(t, os.Link(filepath.Join(home, "orders-1/0.log"), filepath.Join(a, "linked.log")))
	change(t, p, func(c *assignment.Change) {
		c.EditIncarnation(dead.ID).Phase = assignment.Dead
		c.PutTopic(&assignment.Topic{ID: orders, Name: "orders", Phase: assignment.Active, Partitions: []assignment.Partition{
			{Holder: dead.ID}, {Holder: live.ID}, {Holder: live.ID, MoveTo: dead.ID},
		}})
		c.PutTopic(&assignment.Topic{ID: trashed, Name: "trashed", Phase: assignment.Trashed, Partitions: []assignment.Partition{{Holder: dead.ID}}})
		c.PutTopic(&assignment.Topic{ID: deleted, Name: "deleted", Phase: assignment.Deleted, Partitions: []assignment.Partition{
			{Holder: dead.ID, Created: true, Volume: "fast"},
		}})
	})

	// A broker without the second volume cannot say that the records on it are gone.
	partial := openPool(t, Options{Dirs: []string{b + "/home"}})
	testutil.Must(t, partial.CleanUp(t.Context()))
	if got, _ := partial.Log().Current().Partition(deleted, 0); got.Holder != dead.ID {
		t.Errorf("the partition on the other volume is %+v", got)
	}
	testutil.Must(t, p.CleanUp(t.Context()))
	got := [][]string{list(t, home), list(t, incoming), list(t, dead.Dirs[1])}
	want := [][]string{{layout.FenceName, layout.IncomingName, "kaas-commit-0.journal", "notes.txt", "orders-0", stray}, {moved}, {layout.IncomingName}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("left %v, want %v", got, want)
	}
	if got, _ := p.Log().Current().Partition(deleted, 0); got.Holder != 0 || got.Created {
		t.Errorf("the deleted partition is %+v", got)
	}

	change(t, p, func(c *assignment.Change) {
		c.EditTopic(orders).Partitions = []assignment.Partition{{Holder: live.ID}, {Holder: live.ID}, {Holder: live.ID}}
		c.EditTopic(trashed).Phase = assignment.Deleted
	})
	for range 2 { // the second time, a zombie has made its directory again
		testutil.Must(t, p.CleanUp(t.Context()))
		for _, v := range p.Volumes() {
			if names := list(t, v.Path, incarnationsName); !slices.Equal(names, []string{"2"}) || p.Log().Current().Incarnations[dead.ID] != nil {
				t.Errorf("%s has the incarnations %v, and the log %v", v.Name, names, p.Log().Current().Incarnations)
			}
		}
		testutil.Must(t, makeDirs(owner.volumes, dead.ID))
	}
	for _, pattern := range []string{"home/kept/*/unknown-0/0.log", "home/kept/*/notes.txt", "linked.log"} {
		if names, _ := filepath.Glob(filepath.Join(b, pattern)); len(names) != 1 {
			t.Errorf("%s matches %v", pattern, names)
		} else if content, err := os.ReadFile(names[0]); len(content) == 0 {
			t.Errorf("%s is empty (%v)", names[0], err)
		}
	}
	if names := list(t, b, "home/kept"); len(names) != 2 {
		t.Errorf("kept %v, want the records and the notes only", names)
	}
	testutil.Must(t, live.Fence.Check())
}

func TestSizes(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	writer, reader := openPool(t, Options{Dirs: []string{a}}), openPool(t, Options{Dirs: []string{b}})
	id := start(t, writer, 1).ID
	for _, want := range []Sizes{nil, {{1}: {0: 5}}, {{1}: {0: 5, 7: 1 << 40}, {2}: {1: 0}}} {
		if want != nil {
			testutil.Must(t, writer.WriteSizes(id, want))
		}
		if got, err := reader.ReadSizes(id); !reflect.DeepEqual(got, want) || err != nil {
			t.Errorf("got %v (%v), want %v", got, err, want)
		}
	}
}

func BenchmarkFenceCheck(b *testing.B) {
	dir, _ := testutil.TwoMounts(b)
	fence := start(b, openPool(b, Options{Dirs: []string{dir}}), 1).Fence
	for b.Loop() {
		testutil.Must(b, fence.Check())
	}
}
