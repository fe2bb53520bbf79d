package logstore

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// The scenarios of the crash explorer for volumes that accept a write and lose it afterwards.

var (
	reportsOnce   = vfs.WriteBehind{StaleSize: true}
	reportsToAny  = vfs.WriteBehind{AnyCall: true}
	reportsAlways = vfs.WriteBehind{AnyCall: true, Sticky: true}
)

// closeAsReader opens and closes a file as the backup does, and ignores the result as a reader may.
func closeAsReader(t *testing.T, m *vfs.Mem, name string) {
	t.Helper()
	f, err := vfs.ShareErrors(m, true, nil).OpenFile(name, vfs.ReadOnly)
	succeed(t, err)
	_ = f.Close()
}

// exploreWriteBehind: a network volume is full for a drawn number of writes, which may reach into
// the recovery. Before each sync, a reader's close takes the error.
func exploreWriteBehind(volume vfs.WriteBehind) func(*testing.T, *explorer) {
	return func(t *testing.T, x *explorer) {
		x.network = true
		n := newNumbers(t, x)
		n.segmentBytes = 1 << 20
		n.open()
		var refusals atomic.Int64
		var suffix atomic.Value
		suffix.Store("")
		volume.Refuse = func(name string) error {
			if strings.HasSuffix(name, suffix.Load().(string)) && refusals.Add(-1) >= 0 {
				return unix.ENOSPC
			}
			return nil
		}
		x.m.SetWriteBehind(volume)
		x.fault.Store(new(func(op vfs.Op) error {
			if isLogOp(op, vfs.OpDatasync) || op.Kind == vfs.OpDatasync && strings.HasSuffix(op.Name, ".journal") {
				closeAsReader(t, x.m, op.Name)
			}
			return nil
		}))
		counts := []int64{1, 2 + x.rng.Int64N(6), 2 + x.rng.Int64N(6)}
		x.armed.Store(true)
		for i, refused := range []string{layout.LogSuffix, layout.LogSuffix, ""} {
			n.produceRetrying(3)
			suffix.Store(refused)
			refusals.Store(counts[i])
			for refusals.Load() > 0 {
				n.produceRetrying(2)
				n.p.Files().Sync()
			}
		}
		n.produceRetrying(1)
		testutil.Eventually(t, n.p.Files().SyncAll)
		x.step("the stop")
		x.disarm()
		n.expectAll()
	}
}

// exploreThinPool: the kernel's own write-back loses acknowledged records.
func exploreThinPool(t *testing.T, x *explorer) {
	n := newNumbers(t, x)
	n.segmentBytes = 1 << 20
	n.open()
	n.produce(2)
	n.h.s.checkpoint()
	n.produce(3)
	x.armed.Store(true)
	succeed(t, x.m.FailWriteBack(firstLog(n.p), unix.ENOSPC))
	x.step("the sync that gets the error")
	n.p.Files().Sync()
	n.produceRetrying(2)
	x.disarm()
	n.expectAll()
}

// produceRetrying is produce for a producer that retries storage errors.
func (n *numbers) produceRetrying(count int) {
	n.t.Helper()
	for range count {
		i := n.model.tried.Add(1) - 1
		testutil.Eventually(n.t, func() error {
			o := AppendOptions{AwaitsCommit: i%4 != 0}
			r, err := n.p.AppendRecords(produced(7, 0, int32(i), false, fmt.Sprint(i)), o)
			if err == nil {
				err = awaitAppend(n.p, r)
			}
			if err != nil && !errors.Is(err, ErrStorage) || err == nil && r.BaseOffset != i {
				n.t.Fatalf("record %d got offset %d, %v\n%s", i, r.BaseOffset, err, n.h.logs)
			}
			return err
		})
		n.model.acked.Store(i + 1)
	}
}

func (n *numbers) expectAll() {
	n.t.Helper()
	var want []string
	for i := range n.model.acked.Load() {
		want = append(want, fmt.Sprint(i))
	}
	expect(n.t, n.p, want...)
	expectOfSynced(n.t, n.x.m, "t", want...)
}
