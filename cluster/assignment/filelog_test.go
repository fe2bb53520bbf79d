package assignment

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

const testInterval = 4

// newLog creates a log and returns its directory on two mounts.
func newLog(t testing.TB) (a, b string) {
	a, b = testutil.TwoMounts(t)
	a, b = filepath.Join(a, "cluster"), filepath.Join(b, "cluster")
	testutil.Must(t, Create(vfs.VolumeAt(vfs.OS, filepath.Dir(a)), a, NewState("c")))
	return a, b
}

func openLog(t testing.TB, dir string, options ...func(*Options)) *FileLog {
	t.Helper()
	o := Options{Volume: vfs.VolumeAt(vfs.OS, filepath.Dir(dir)), Dir: dir, interval: testInterval}
	for _, option := range options {
		option(&o)
	}
	l, err := Open(o)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, l.Close()) })
	return l
}

func paused(o *Options) { o.noPoll = true }

func withFaults(before func(vfs.Op) error) func(*Options) {
	return func(o *Options) { o.Volume.FS = &vfs.Faulty{FS: vfs.OS, Before: before} }
}

func increment(c *Change) error { c.NextProducerID++; return nil }

func update(t testing.TB, l Log, times int, change func(*Change) error) (state *State) {
	t.Helper()
	for range times {
		var err error
		state, err = l.Update(t.Context(), change)
		testutil.Must(t, err)
	}
	return state
}

func awaitCounter(t *testing.T, l Log, want int64) {
	t.Helper()
	for state := l.Current(); state.NextProducerID != want; state = l.Current() {
		select {
		case <-l.Changed(state.Version):
		case <-time.After(30 * time.Second):
			t.Fatalf("the counter is %d, want %d", state.NextProducerID, want)
		}
	}
}

func fill(c *Change) error {
	c.Controller, c.ControllerEpoch, c.NextProducerID, c.Volumes = 2, 7, 1<<50, map[string]string{"data": "A", "fast": "B"}
	c.AddIncarnation(Incarnation{NodeID: 1, Phase: Dead})
	c.AddIncarnation(Incarnation{
		NodeID: 2, Phase: Running, Rack: "r", Endpoints: map[string]meta.Endpoint{"PLAINTEXT": {Host: "h", Port: 9092}},
		PeerAddress: "h:9093", Volumes: []string{"data", "fast"}, Local: true,
	})
	c.PutTopic(&Topic{ID: meta.UUID{1}, Name: "orders", Phase: Active, Restored: &Resource{Name: "orders", UID: "u"}, Partitions: []Partition{
		{Holder: 1, Epoch: 3, Created: true, MoveTo: 2, Target: 2, Preferred: 1, Pinned: true, Volume: "fast"},
		{Target: NoNode, Preferred: NoNode},
	}})
	c.PutTopic(&Topic{ID: meta.UUID{2}, Name: "gone", Phase: Deleted, Removal: &Removal{Version: 2, At: time.Unix(1e9, 0).UTC(), Keep: true}})
	return nil
}

func TestEveryFieldIsKept(t *testing.T) {
	// The encoding names each field, so a new one must be added to it and to fill.
	for value, fields := range map[reflect.Type]int{reflect.TypeFor[State](): 10, reflect.TypeFor[Topic](): 6, reflect.TypeFor[Partition](): 8} {
		stored := slices.DeleteFunc(reflect.VisibleFields(value), func(f reflect.StructField) bool { return f.Name == "lineage" })
		if len(stored) != fields {
			t.Errorf("%v has %d fields, and the encoding knows %d", value, len(stored), fields)
		}
	}
	a, b := newLog(t)
	writer, reader, memory := openLog(t, a), openLog(t, b), NewMemory("c")
	want := NewState("c")
	for _, change := range []func(*Change) error{
		fill,
		func(c *Change) error { c.EditTopic(meta.UUID{1}).Partitions[1].Epoch++; return nil },
		func(c *Change) error { c.EditTopic(meta.UUID{2}).Removal = nil; c.Standalone = 2; return nil },
		func(c *Change) error {
			topic := c.EditTopic(meta.UUID{1})
			topic.Partitions = topic.Partitions[:1]
			return nil
		},
		func(c *Change) error { c.RemoveTopic(meta.UUID{2}); c.RemoveIncarnation(1); return nil },
	} {
		c := NewChange(want)
		testutil.Must(t, change(c))
		want = c.State
		written := update(t, writer, 1, change)
		for name, got := range map[string]*State{
			"writer": written, "reader": update(t, reader, 1, nil), "new reader": openLog(t, b).Current(), "memory": update(t, memory, 1, change),
		} {
			if !sameState(got, want) {
				t.Fatalf("%s has %+v, want %+v", name, got, want)
			}
		}
	}
}

func TestNoChangeAppendsNothing(t *testing.T) {
	a, _ := newLog(t)
	l := openLog(t, a)
	before, refusal := update(t, l, 1, fill), errors.New("refused")
	update(t, l, 1, func(c *Change) error { c.EditTopic(meta.UUID{1}); c.EditIncarnation(2); return nil })
	if _, err := l.Update(t.Context(), func(c *Change) error { c.NextProducerID++; return refusal }); err != refusal {
		t.Errorf("got %v, want the change's error", err)
	}
	if l.Current() != before {
		t.Errorf("the state has changed to %+v", l.Current())
	}
}

func TestConcurrentUpdatesCountOnce(t *testing.T) {
	a, b := newLog(t)
	rarely := func(o *Options) { o.interval = 16 }
	logs := []*FileLog{openLog(t, a, rarely), openLog(t, b, rarely), openLog(t, b, rarely)}
	var given sync.Map
	var known, unknown atomic.Int64
	var writers sync.WaitGroup
	for i := range 9 {
		writers.Go(func() {
			for range 25 {
				var got int64
				_, err := logs[i%3].Update(t.Context(), func(c *Change) error { got = c.NextProducerID; return increment(c) })
				if errors.Is(err, errGone) { // the others have got far ahead during this append
					unknown.Add(1)
				} else if _, twice := given.LoadOrStore(got, true); twice || err != nil {
					t.Errorf("value %d: given twice: %v, error: %v", got, twice, err)
				} else {
					known.Add(1)
				}
			}
		})
	}
	writers.Wait()
	final := update(t, logs[0], 1, nil).NextProducerID
	if final < known.Load() || final > known.Load()+unknown.Load() || known.Load() < 100 {
		t.Errorf("the counter is %d after %d updates and %d of unknown outcome", final, known.Load(), unknown.Load())
	}
	for _, l := range logs {
		awaitCounter(t, l, final)
	}
}

func TestOldEntriesAreRemovedAndAReaderReloads(t *testing.T) {
	a, b := newLog(t)
	writer := openLog(t, a)
	update(t, writer, 1, fill)
	reader := openLog(t, b, paused)
	before := reader.Current()
	testutil.Must(t, os.WriteFile(filepath.Join(a, temporaryName(3, 1)), nil, 0o644))
	update(t, writer, 5*testInterval, increment)
	want := update(t, writer, 1, nil)
	if files, _ := filepath.Glob(filepath.Join(a, "0*")); len(files) > 2*testInterval {
		t.Errorf("the directory has %v", files)
	}
	after := update(t, reader, 1, nil)
	if !sameState(after, want) {
		t.Errorf("got %+v, want %+v", after, want)
	}
	if after.Topics[meta.UUID{1}] != before.Topics[meta.UUID{1}] || after.Incarnations[2] != before.Incarnations[2] {
		t.Error("what has not changed has a new pointer")
	}
}

func TestStaleWriterAndReaderRejectAReusedNumber(t *testing.T) {
	a, b := newLog(t)
	writer, staleReader := openLog(t, a), openLog(t, b, paused)
	staleWriter := openLog(t, b, paused, func(o *Options) {
		o.link = func(from, to string) error {
			content, err := os.ReadFile(from)
			for i := 0; i < 4*testInterval && err == nil; i++ {
				_, err = writer.Update(t.Context(), increment)
			}
			if err == nil {
				_, err = writer.Refresh(t.Context()) // waits for the removal
			}
			// Its temporary file has been removed too, unless it was written after the pause.
			return errors.Join(err, os.WriteFile(to, content, 0o644))
		}
	})
	if _, err := staleWriter.Update(t.Context(), fill); !errors.Is(err, errGone) {
		t.Fatalf("got %v, want an unknown outcome", err)
	}
	// A slow writer leads the stale reader to the false entry, whose parent is the right one.
	testutil.Must(t, os.WriteFile(filepath.Join(a, headName), header{number: 2, id: 1, snapshot: 1}.encode(), 0o644))
	testutil.Must(t, staleReader.files.catchUpTo(2, false))
	for name, state := range map[string]*State{"reader": staleReader.files.state, "writer": update(t, staleWriter, 1, nil)} {
		if len(state.Topics) > 0 || state.NextProducerID != 4*testInterval {
			t.Errorf("the stale %s has %+v", name, state)
		}
	}
}

func TestOwnLinkReportedAsExisting(t *testing.T) {
	a, _ := newLog(t)
	l := openLog(t, a, func(o *Options) {
		o.link = func(from, to string) error { return errors.Join(os.Link(from, to), fs.ErrExist) }
	})
	if got := update(t, l, 1, increment).NextProducerID; got != 1 {
		t.Errorf("the change was applied %d times", got)
	}
}

func TestWriterDiesBeforeHead(t *testing.T) {
	a, b := newLog(t)
	dying := openLog(t, a, paused, withFaults(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && filepath.Base(op.Name) == headName {
			return syscall.EIO
		}
		return nil
	}))
	other := openLog(t, b, paused)
	update(t, dying, 1, increment)
	if got := update(t, other, 1, increment).NextProducerID; got != 2 {
		t.Errorf("an update gives %d, want 2", got)
	}
	update(t, dying, 1, increment)
	if got := update(t, other, 1, nil).NextProducerID; got != 3 {
		t.Errorf("a refresh gives %d, want 3", got)
	}
	poller := openLog(t, b)
	update(t, dying, 1, increment)
	awaitCounter(t, poller, 4)
}

func TestHeadHeals(t *testing.T) {
	a, b := newLog(t)
	writer, name := openLog(t, a), filepath.Join(b, headName)
	volume := vfs.VolumeAt(vfs.OS, b)
	old, err := volume.ReadFile(name, vfs.BlockBytes)
	testutil.Must(t, err)
	update(t, writer, 2, increment)
	for _, content := range [][]byte{old, []byte("torn")} {
		testutil.Must(t, volume.WriteSynced(name, 0, content))
		testutil.Await(t, "head names entry 3", func() bool {
			content, _ := volume.ReadFile(name, vfs.BlockBytes)
			h, _, _ := parseHeader(content)
			return h.number == 3
		})
	}
}

func TestDamageIsReported(t *testing.T) {
	rewrite := func(change func([]byte) []byte) func(string) error {
		return func(name string) error {
			content, err := os.ReadFile(name)
			return errors.Join(err, os.WriteFile(name, change(content), 0o644))
		}
	}
	for kind, damage := range map[string]func(string) error{
		"missing":   os.Remove,
		"empty":     rewrite(func([]byte) []byte { return nil }),
		"truncated": rewrite(func(b []byte) []byte { return b[:len(b)-5] }),
		"header":    rewrite(func(b []byte) []byte { b[25] ^= 1; return b }),
		"body":      rewrite(func(b []byte) []byte { b[len(b)-3] ^= 1; return b }),
	} {
		for number := int64(1); number <= 3; number += 2 {
			a, b := newLog(t)
			update(t, openLog(t, a, paused), 2, increment)
			testutil.Must(t, damage(filepath.Join(a, entryName(number))))
			_, err := Open(Options{Volume: vfs.VolumeAt(vfs.OS, b), Dir: b})
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), entryName(number)) {
				t.Errorf("entry %d %s: got %v", number, kind, err)
			}
		}
	}
}

func TestDeletionFitsOnAFullVolume(t *testing.T) {
	a, _ := newLog(t)
	testutil.Must(t, openLog(t, a, paused).files.refill()) // as the controller does
	var full atomic.Bool
	l := openLog(t, a, withFaults(func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && full.Load() {
			return syscall.ENOSPC
		}
		return nil
	}))
	update(t, l, 1, fill)
	full.Store(true)
	update(t, l, limits.AssignmentReserveFiles/2, increment)
	if _, err := l.Update(t.Context(), increment); !vfs.IsFull(err) {
		t.Fatalf("got %v, want half of the reserve to be kept", err)
	}
	want := update(t, l, 1, func(c *Change) error { c.EditTopic(meta.UUID{1}).Phase = Deleted; return nil })
	if got := openLog(t, a, paused).Current(); !sameState(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	full.Store(false)
	testutil.Await(t, "the reserve is refilled", func() bool {
		names, _ := filepath.Glob(filepath.Join(a, reservePrefix+"*"))
		return len(names) == limits.AssignmentReserveFiles
	})
}

func TestContextEndsTheWaitForAVolumeThatHangs(t *testing.T) {
	a, _ := newLog(t)
	ctx, cancel := context.WithCancel(t.Context())
	release := make(chan struct{})
	l := openLog(t, a, func(o *Options) {
		o.link = func(from, to string) error { cancel(); <-release; return os.Link(from, to) }
	})
	if _, err := l.Update(ctx, increment); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	close(release)
	awaitCounter(t, l, 1)
}

func TestFormat1(t *testing.T) {
	dir := t.TempDir()
	testutil.Must(t, os.CopyFS(dir, os.DirFS("testdata/format-1")))
	want := NewChange(NewState("c"))
	testutil.Must(t, fill(want))
	want.Version, want.NextProducerID = 7, want.NextProducerID+4
	want.EditTopic(meta.UUID{1}).Partitions[1].Epoch = 9
	if got := openLog(t, dir).Current(); !sameState(got, want.State) {
		t.Errorf("got %+v, want %+v", got, want.State)
	}
}

// BenchmarkLargeCluster moves one of 100,000 partitions per update, and opens the log.
func BenchmarkLargeCluster(b *testing.B) {
	dir, other := newLog(b)
	usual := func(o *Options) { o.interval = 0 }
	l := openLog(b, dir, usual)
	state := update(b, l, 1, func(c *Change) error {
		for i := range 1000 {
			topic := &Topic{ID: meta.UUID{byte(i), byte(i >> 8)}, Name: fmt.Sprint("topic-", i), Phase: Active}
			for j := range int32(100) {
				topic.Partitions = append(topic.Partitions, Partition{Holder: IncarnationID(j + 1), Created: true, Target: j, Preferred: j, Volume: "data"})
			}
			c.PutTopic(topic)
		}
		return nil
	})
	b.Run("update", func(b *testing.B) {
		for b.Loop() {
			update(b, l, 1, func(c *Change) error { c.EditTopic(meta.UUID{}).Partitions[0].Epoch++; return nil })
		}
	})
	b.Run("open", func(b *testing.B) {
		for b.Loop() {
			testutil.Must(b, openLog(b, other, usual).Close())
		}
		snapshot, err := encodeSnapshot(state)
		testutil.Must(b, err)
		b.ReportMetric(float64(len(snapshot)), "snapshot-bytes")
	})
}
