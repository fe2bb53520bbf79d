//go:build !nofence

package logstore

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// droppingVolume is an NFS client whose server is full when pages are written back.
type droppingVolume struct {
	*watchedVolume
	t       *testing.T
	mem     vfs.FS
	p       *Partition
	pending atomic.Bool // the error is still to be reported
}

func onDroppingVolume(t *testing.T) (*harness, *droppingVolume) {
	d := &droppingVolume{t: t}
	var h *harness
	h, d.watchedVolume = behindFence(t, false, func(o *Options) {
		d.mem = o.FS.(*vfs.Faulty).FS
		o.FS, o.ReopenIntervalMs = networkFS{o.FS}, 1
	})
	d.p = h.partition("a")
	put(t, d.p, records("synced"))
	d.p.Files().Sync()
	d.set(d.report, nil)
	return h, d
}

func (d *droppingVolume) report(op vfs.Op) error {
	if (op.Kind == vfs.OpWrite || op.Kind == vfs.OpDatasync) && strings.HasSuffix(op.Name, layout.LogSuffix) && d.pending.Swap(false) {
		return syscall.ENOSPC
	}
	return nil
}

// drop turns the last record, which has this value, into zeros.
func (d *droppingVolume) drop(value string) {
	size := int64(len(records(value)))
	f, err := d.mem.OpenFile(layout.SegmentFile(d.p.Path(), 0, layout.LogSuffix), 0)
	if err == nil {
		_, err = f.WriteAt(make([]byte, size), d.p.Segments().Active().SizeBytes.Load()-size)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		d.t.Error(err)
	}
	d.pending.Store(true)
}

func (d *droppingVolume) awaitRecovery() {
	d.t.Helper()
	testutil.Eventually(d.t, d.p.Err)
}

func TestFailedWriteRestoresDroppedPagesFromTheJournal(t *testing.T) {
	t.Parallel()
	h, d := onDroppingVolume(t)
	put(t, d.p, records("journaled"))
	d.drop("journaled")
	if _, err := d.p.AppendRecords(records("refused"), AppendOptions{}); !errors.Is(err, ErrStorage) {
		t.Fatalf("the append that gets the error returned %v", err)
	}
	d.awaitRecovery()
	put(t, d.p, records("later"))
	h.restart()
	expect(t, h.partition("a"), "synced", "journaled", "later")
}

func TestDroppedPagesAreNotJournaled(t *testing.T) {
	t.Parallel()
	h, d := onDroppingVolume(t)
	resume := holdRounds(d.p.logDir().Commits)
	_, err := d.p.AppendRecords(records("dropped"), AppendOptions{})
	d.drop("dropped")
	done := make(chan error, 1)
	d.p.WhenCommitted(&Waiter{Offset: 2, Done: func(_ *Waiter, err error) { done <- err }})
	resume()
	if err != nil {
		t.Fatal(err)
	}
	if err := <-done; !errors.Is(err, ErrStorage) {
		t.Fatalf("the commit of zeros ended with %v", err)
	}
	d.awaitRecovery()
	put(t, d.p, records("later"))
	h.restart()
	expect(t, h.partition("a"), "synced", "later")
}

// +checklocksignore
func TestSyncDoesNotCountIfAWriteHasTakenItsError(t *testing.T) {
	t.Parallel()
	h, d := onDroppingVolume(t)
	put(t, d.p, records("journaled"))
	var raced atomic.Bool
	d.set(func(op vfs.Op) error {
		if op.Kind == vfs.OpDatasync && strings.HasSuffix(op.Name, layout.LogSuffix) && !raced.Swap(true) {
			d.drop("journaled")
			if _, err := d.p.AppendRecords(records("refused"), AppendOptions{}); err == nil {
				t.Error("the append has not got the error")
			}
		}
		return d.report(op)
	}, nil)
	edit := d.p.BeginEditAnyway() // the recovery waits, so that the sync ends first
	d.p.Files().Sync()
	edit.End()
	d.awaitRecovery()
	h.restart()
	expect(t, h.partition("a"), "synced", "journaled")
}
