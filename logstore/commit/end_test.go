package commit

import (
	"errors"
	"log/slog"
	"math"
	"sync"
	"syscall"
	"testing"
	"time"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

const recordBytes = 100

// testLog is a log of one segment. Its appends only move the sizes, since an End reads no record.
//
// +checklocksalias:end.mu=mu
type testLog struct {
	mu      sync.Mutex
	end     End
	list    segment.List
	network bool
	offline error
	fenced  error
	onSync  func() error // runs in each sync of the file or the directory
}

func (l *testLog) Topic() string               { return "t" }
func (l *testLog) Err() error                  { return l.offline }
func (l *testLog) Segments() *segment.List     { return &l.list }
func (l *testLog) Producers() *producer.States { return producer.New() }
func (l *testLog) SplitsSyncs() bool           { return false }
func (l *testLog) OnNetwork() bool             { return l.network }
func (l *testLog) SyncDir() error              { return l.onSync() }
func (l *testLog) Confirm() error              { return l.fenced }

func succeed() error { return nil }

func newLog(t *testing.T) *testLog {
	l := &testLog{onSync: succeed}
	fsys := &vfs.Faulty{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpDatasync {
			return l.onSync()
		}
		return nil
	}}
	if err := fsys.MkdirAll("/t-0"); err != nil {
		t.Fatal(err)
	}
	env := segment.NewEnv(fsys, slog.New(slog.DiscardHandler), time.Now, new(segment.LookupCounters))
	g := segment.NewActive(env, "/t-0", 0, 0)
	f, err := fsys.OpenFile(g.Path(layout.LogSuffix), vfs.Create)
	if err != nil {
		t.Fatal(err)
	}
	g.SetFile(f)
	l.list.All = []*segment.Segment{g}
	l.end.Init(l, &l.mu)
	return l
}

func (l *testLog) append() Point {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.list.Active()
	g.Unsynced = true
	l.end.Appended(segment.Position{Offset: g.EndOffset.Add(1), At: g.SizeBytes.Add(recordBytes)})
	return l.end.Point()
}

func (l *testLog) pending(c *Commit) Pending {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.end.Pending(c, true)
}

func (l *testLog) recoverEmpty() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end.Reset(segment.Position{}, 0, false)
}

func (l *testLog) want(t *testing.T, synced, durable, high int64) {
	t.Helper()
	got := [3]int64{l.end.Synced(), l.end.Durable(), l.end.High()}
	if want := [3]int64{synced, durable, high}; got != want {
		t.Fatalf("synced, durable and high are %v, want %v", got, want)
	}
}

func TestCommitsServeWaitersAndNeverGoBack(t *testing.T) {
	l := newLog(t)
	first, second := l.append(), l.append()
	w := &Waiter{Offset: second.Offset}
	l.mu.Lock()
	if !l.end.Await(w) || l.end.Await(&Waiter{}) {
		t.Error("exactly the waiters above the high watermark must be queued")
	}
	l.mu.Unlock()
	if r := l.end.Journaled(first); r != (Result{Moved: true}) {
		t.Fatalf("the first commit: %+v", r)
	}
	l.want(t, 0, 1, 1)
	var c Commit
	if l.pending(&c) != BatchesPending || c.End != second || c.Pieces[0].From != first.At {
		t.Fatalf("pending: %+v", c)
	}
	if r := l.end.Sync(); r.Waiters != w {
		t.Fatalf("the second commit: %+v", r)
	}
	if l.end.Journaled(first).Moved || l.pending(&c) != NothingPending {
		t.Error("a late commit had an effect")
	}
	l.want(t, 2, 2, 2)
}

func TestJournalWaitsForDurableNames(t *testing.T) {
	l := newLog(t)
	l.mu.Lock()
	l.end.FileCreated()
	l.mu.Unlock()
	var c Commit
	var during Pending
	l.onSync = func() error {
		l.append()
		during = l.pending(&c)
		return nil
	}
	before := l.pending(&c)
	if err := l.end.SyncTo(Point{}).Err; err != nil {
		t.Fatal(err)
	}
	if after := l.pending(&c); before != FilesPending || during != FilesPending || after != BatchesPending {
		t.Errorf("pending before, during and after the sync: %v, %v, %v", before, during, after)
	}
	l.want(t, 0, 0, 0) // the record came after the sync began
}

func TestSyncFailureLastsForItsGeneration(t *testing.T) {
	l := newLog(t)
	end := l.append()
	l.onSync = func() error { return syscall.ENOSPC }
	first := l.end.Sync().Err
	l.onSync = succeed
	_, writeOut := l.end.WriteOut(end, recordBytes)
	for i, err := range []error{first, writeOut, l.end.Sync().Err, l.end.SyncSealed(l.list.Active())} {
		if !errors.Is(err, ErrSyncFull) {
			t.Errorf("call %d: %v", i, err)
		}
	}
	l.want(t, 0, 0, 0)
	l.recoverEmpty()
	if err := l.end.Sync().Err; err != nil {
		t.Errorf("after a recovery: %v", err)
	}
}

func TestSyncOfAnEarlierGenerationChangesNothing(t *testing.T) {
	for _, outcome := range []error{nil, syscall.EIO} {
		l := newLog(t)
		l.append()
		l.onSync = func() error {
			l.recoverEmpty()
			return outcome
		}
		if r := l.end.Sync(); r != (Result{}) {
			t.Errorf("a sync that returns %v: %+v", outcome, r)
		}
		l.want(t, 0, 0, 0)
	}
}

func TestFailedWriteFailsARunningSyncOnlyOnANetworkVolume(t *testing.T) {
	for _, network := range []bool{false, true} {
		l := newLog(t)
		l.network = network
		l.append()
		var writeErr error
		l.onSync = func() error {
			l.mu.Lock()
			defer l.mu.Unlock()
			writeErr = l.end.WriteFailed(syscall.EIO)
			return nil
		}
		err := l.end.Sync().Err
		if (err != nil) != network || errors.Is(writeErr, ErrWriteBack) != network {
			t.Errorf("network %t: write %v, sync %v", network, writeErr, err)
		}
	}
}

func TestFencedOrOfflineLogAcknowledgesNothing(t *testing.T) {
	l := newLog(t)
	l.end.Journaled(l.append())
	l.fenced = errors.New("fenced")
	if err := l.end.Sync().Err; err != nil {
		t.Fatalf("a write-back needs no fence: %v", err)
	}
	end := l.append()
	if err := l.end.Sync().Err; !errors.Is(err, l.fenced) {
		t.Fatalf("a commit behind the fence: %v", err)
	}
	l.want(t, 1, 1, 1)
	l.offline = syscall.EIO
	l.end.Journaled(end)
	l.want(t, 1, 2, 1)
}

func TestFlushPolicyStartsAgainWithEachCommit(t *testing.T) {
	l := newLog(t)
	l.mu.Lock()
	defer l.mu.Unlock()
	for range 2 {
		for i, step := range []struct {
			flushMs, dueMs int64
			when           Flush
		}{
			{math.MaxInt64, 0, FlushUnchanged},
			{50, 1050, FlushAtDeadline},
			{50, 0, FlushUnchanged},
			{50, 0, FlushNow},
		} {
			dueMs, when := l.end.FlushDue(1, 4, step.flushMs, func() int64 { return 1000 })
			if dueMs != step.dueMs || when != step.when {
				t.Errorf("record %d: %v at %d, want %+v", i, when, dueMs, step)
			}
		}
		l.end.Pending(new(Commit), true)
	}
}

func TestWatermarksLeaveReplacedSegments(t *testing.T) {
	l := newLog(t)
	l.mu.Lock()
	defer l.mu.Unlock()
	end := segment.Position{Offset: 9, Base: 5, At: 4 * recordBytes}
	l.end.Reset(end, end.Offset, false)
	l.end.Rolled(l.end.Offset())
	l.end.Replaced(0, 5)
	if high := l.end.HighPosition(); high != end {
		t.Errorf("an earlier segment moved the high watermark to %+v", high)
	}
	l.end.Replaced(5, 9)
	got := [3]segment.Position{l.end.Position(), l.end.HighPosition(), l.end.StablePosition()}
	if next := (segment.Position{Offset: 9, Base: 9}); got != [3]segment.Position{next, next, next} {
		t.Errorf("end, high and stable: %+v", got)
	}
}
