package logstore

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// mark ends a transaction as a coordinator does.
func endTxn(t testing.TB, p *Partition, id int64, epoch int16, commit bool) int64 {
	t.Helper()
	r, err := p.AppendRecords(batch.EndTxnMarker(nil, id, epoch, commit, 1, 1000), AppendOptions{Origin: OriginCoordinator})
	if err != nil {
		t.Fatal(err)
	}
	await(t, p, r.LastOffset+1)
	return r.LastOffset
}

func TestOverlappingTransactions(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("a")
	put(t, p, records("plain"))                    // 0
	put(t, p, produced(1, 0, 0, true, "abort-1"))  // 1
	put(t, p, produced(2, 0, 0, true, "commit-1")) // 2
	put(t, p, produced(1, 0, 1, true, "abort-2"))  // 3
	put(t, p, produced(2, 0, 1, true, "commit-2")) // 4
	if p.LastStableOffset() != 1 || p.HighWatermark() != 5 {
		t.Fatalf("stable %d, high watermark %d", p.LastStableOffset(), p.HighWatermark())
	}
	if _, err := p.AppendRecords(produced(1, 0, 2, false, "outside"), AppendOptions{}); !errors.Is(err, ErrInvalidTxnState) {
		t.Fatalf("a plain write in a transaction: %v", err)
	}
	if endTxn(t, p, 2, 0, true) != 5 || p.LastStableOffset() != 1 {
		t.Fatal("the older transaction is still open")
	}
	check := func(when string, stable int64, want ...AbortedTxn) {
		t.Helper()
		if p.LastStableOffset() != stable {
			t.Errorf("%s: stable %d, want %d", when, p.LastStableOffset(), stable)
		}
		for from := int64(0); from < 5; from++ {
			if got := abortedOf(t, p, from, stable); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s: aborted from %d on: %v, want %v", when, from, got, want)
			}
		}
		if got := values(t, p, 0, ReadCommitted); stable == 1 && len(got) != 1 || stable > 5 && len(got) != 5 {
			t.Errorf("%s: read_committed gets %v", when, got)
		}
	}
	check("open", 1)
	for name, again := range map[string]func(){"kill": h.crash, "stop": h.restart} {
		again()
		p = h.partition("a")
		check("open, after a "+name, 1)
	}
	if endTxn(t, p, 1, 0, false) != 6 {
		t.Fatal("the marker's offset")
	}
	aborted := AbortedTxn{ProducerID: 1, FirstOffset: 1, LastOffset: 6, LastStableOffset: 7}
	check("done", 7, aborted)
	h.crash()
	p = h.partition("a")
	check("done, after a kill", 7, aborted)
	h.restart()
	p = h.partition("a")
	check("done, after a stop", 7, aborted)
	// A lost transaction index comes back with the replay.
	h.kill()
	if err := h.s0().Remove(filepath.Join(h.o.Dirs[0], "a-0", "00000000000000000000.txnindex")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"00000000000000000007.snapshot", "00000000000000000006.snapshot"} {
		_ = h.s0().Remove(filepath.Join(h.o.Dirs[0], "a-0", name)) // whichever is there
	}
	h.open()
	p = h.partition("a")
	check("transaction index lost", 7, aborted)
	// The next transaction of the same producer, and an old epoch.
	put(t, p, produced(1, 1, 0, true, "new"))
	if p.LastStableOffset() != 7 {
		t.Fatalf("stable %d", p.LastStableOffset())
	}
	if _, err := p.AppendRecords(produced(1, 0, 2, true, "zombie"), AppendOptions{}); !errors.Is(err, ErrInvalidProducerEpoch) {
		t.Fatalf("a zombie: %v", err)
	}
	endTxn(t, p, 1, 1, true)
	if p.LastStableOffset() != 9 {
		t.Fatalf("stable %d", p.LastStableOffset())
	}
}

func TestTransactionsOverManySegments(t *testing.T) {
	t.Parallel()
	h := start(t)
	small := func(c *Config) { c.SegmentBytes = 250 }
	p := h.partition("a", small)
	var want []AbortedTxn
	sequence := map[int64]int32{}
	for i := range 20 {
		id := int64(i % 3)
		first := p.LogEndOffset()
		for range 3 {
			put(t, p, produced(id, 0, sequence[id], true, "x"))
			sequence[id]++
		}
		last := endTxn(t, p, id, 0, i%2 == 0)
		if i%2 != 0 {
			want = append(want, AbortedTxn{ProducerID: id, FirstOffset: first, LastOffset: last, LastStableOffset: last + 1})
		}
		switch i {
		case 7:
			h.crash()
		case 11:
			h.restart()
		case 15:
			h.s.checkpoint()
			h.crash()
		default:
			continue
		}
		p = h.partition("a", small)
	}
	if got := abortedOf(t, p, 0, p.LogEndOffset()); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("aborted:\n%v, want\n%v", got, want)
	}
	for _, w := range want {
		if got := abortedOf(t, p, w.LastOffset-1, w.LastOffset); fmt.Sprint(got) != fmt.Sprint([]AbortedTxn{w}) {
			t.Fatalf("aborted around %d: %v", w.LastOffset, got)
		}
	}
	if p.LastStableOffset() != p.LogEndOffset() {
		t.Fatalf("stable %d, end %d", p.LastStableOffset(), p.LogEndOffset())
	}
}

func TestLeaderEpochs(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("a")
	add := func(epoch int32) error {
		_, err := p.AppendRecords(records("x"), AppendOptions{LeaderEpoch: epoch})
		return err
	}
	for _, epoch := range []int32{0, 0, 2, 2, 2, 5} {
		if err := add(epoch); err != nil {
			t.Fatal(err)
		}
	}
	if err := add(4); !errors.Is(err, ErrFencedLeaderEpoch) {
		t.Fatalf("an old epoch: %v", err)
	}
	await(t, p, 6)
	check := func(when string) {
		t.Helper()
		for _, c := range [][3]int64{{-2, -2, 0}, {-1, -1, -1}, {0, 0, 2}, {1, 0, 2}, {2, 2, 5}, {3, 2, 5}, {4, 2, 5}, {5, 5, 6}, {6, -1, -1}} {
			if e, end := p.Epochs().EndOffset(int32(c[0])); int64(e) != c[1] || end != c[2] {
				t.Errorf("%s: epoch %d: %d ends at %d, want %d, %d", when, c[0], e, end, c[1], c[2])
			}
		}
		if p.LeaderEpoch() != 5 {
			t.Errorf("%s: epoch %d", when, p.LeaderEpoch())
		}
	}
	check("at once")
	for _, name := range []string{"kill", "stop", "lost file", "lost file after a stop"} {
		switch name {
		case "kill":
			h.crash()
		case "stop":
			h.restart()
		default:
			if name == "lost file" {
				h.kill()
			} else {
				h.stop()
			}
			if err := h.s0().Remove(filepath.Join(h.o.Dirs[0], "a-0", "leader-epoch-checkpoint")); err != nil {
				t.Fatal(err)
			}
			h.open()
		}
		p = h.partition("a")
		check(name)
	}
}

func abortedOf(t testing.TB, p *Partition, from, to int64) []AbortedTxn {
	t.Helper()
	all, err := p.Reader().Aborted(nil, from, to, nil)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// A reader who is far behind is told of the transactions in what it gets, not of all up to the end.
func TestAbortedWithinASlice(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	h := start(t)
	p := h.partition("a", func(c *Config) { c.SegmentBytes = 20_000 })
	const transactions = 200
	for i := range int64(transactions) {
		put(t, p, produced(i, 0, 0, true, "aborted")) // 3 i
		put(t, p, produced(i, 0, 1, true, "aborted")) // 3 i + 1
		endTxn(t, p, i, 0, false)                     // 3 i + 2
	}
	stable := p.LastStableOffset()
	if stable != 3*transactions || len(p.Segments().All) < 2 {
		t.Fatalf("stable %d, %d segments", stable, len(p.Segments().All))
	}
	for _, from := range []int64{0, 1, 2, 3, 100, 101, 299, stable - 1} {
		for _, maxBytes := range []int{1, 200, 500, 3000, 1 << 20} {
			s, err := readAt(p, from, maxBytes, true, ReadCommitted)
			if err != nil {
				t.Fatal(err)
			}
			got, err := p.Reader().Aborted(&s, from, stable, nil)
			if err != nil {
				t.Fatal(err)
			}
			end := from
			for rest := content(t, &s); len(rest) > 0; {
				v, after, err := batch.Next(rest)
				if err != nil {
					t.Fatal(err)
				}
				end, rest = v.LastOffset()+1, after
			}
			s.Release()
			first, want := []int64{}, []int64{}
			for _, a := range got {
				first = append(first, a.FirstOffset)
			}
			for at := from / 3 * 3; at < end; at += 3 {
				want = append(want, at)
			}
			if !slices.Equal(first, want) {
				t.Fatalf("from %d, %d bytes up to %d: aborted %v, want %v", from, maxBytes, end, first, want)
			}
		}
	}
}

// A disk tells of a failed sync once. A commit that comes after the janitor's, and before the partition is closed, must not succeed.
func TestFailedSyncOfAnEndIsKept(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	fsys := &vfs.Faulty{FS: memoryVolume(t), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpDatasync && strings.HasSuffix(op.Name, layout.TxnIndexSuffix) && failing.Swap(false) {
			return unix.EIO
		}
		return nil
	}}
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, fsys })
	p := h.partition("a", relaxed)
	put(t, p, produced(7, 0, 0, true, "x"))
	endTxn(t, p, 7, 0, false)
	failing.Store(true)
	if err := partition.ForTests(&p.Log).End.SyncSealed(p.Segments().Active()); !errors.Is(err, unix.EIO) {
		t.Fatalf("the sync itself: %v", err)
	}
	if p.Commits().Commit(); !errors.Is(p.Err(), unix.EIO) {
		t.Fatalf("after the next commit: %v", p.Err())
	}
}
