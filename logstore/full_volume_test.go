//go:build !nofence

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
	"kaas/logstore/commit"
	"kaas/logstore/layout"
)

// filledLog has the records "0" to "3". The last two are buffered, and no file can grow any more.
type filledLog struct {
	h    *harness
	m    *vfs.Mem
	p    *Partition
	full atomic.Bool
	// fault is asked first while the volume is full.
	fault func(vfs.Op) error
}

var filledValues = []string{"0", "1", "2", "3"}

// newFilledLog puts the first two records into a segment of their own if rolled is set.
func newFilledLog(t *testing.T, rolled bool, fault func(vfs.Op) error, change ...func(*Options)) *filledLog {
	t.Helper()
	l := &filledLog{m: recordingVolume(t), fault: fault}
	makeDataDir(t, l.m)
	fsys := &vfs.Faulty{FS: l.m, Before: l.before}
	l.h = start(t, append([]func(*Options){func(o *Options) {
		o.Dirs, o.FS, o.Cleaner, o.JournalBytes = []string{"/data"}, fsys, byHand, 1<<20
	}}, change...)...)
	t.Cleanup(func() { l.full.Store(false) })
	l.h.makeJournals()
	l.h.s.dirs[0].Commits.Tails.Stop()
	l.p = l.h.partition("t", func(c *Config) {
		if c.RetentionMs = -1; rolled {
			c.SegmentBytes = 2 * int32(len(records("0")))
		}
	})
	for i, value := range filledValues {
		putWith(t, l.p, records(value), AppendOptions{AwaitsCommit: i >= 2})
	}
	l.full.Store(true)
	return l
}

func (l *filledLog) before(op vfs.Op) error {
	if l.full.Load() && l.fault != nil {
		if err := l.fault(op); err != nil {
			return err
		}
	}
	return refuseGrowth(l.m, l.full.Load)(op)
}

// startAfterPowerFailure also checks that the records from kept on are there.
func (l *filledLog) startAfterPowerFailure(t *testing.T, kept int64) int64 {
	t.Helper()
	clone, err := l.m.Clone(nil)
	succeed(t, err)
	s, err := Open(t.Context(), Options{Dirs: []string{"/data"}, FS: clone, Cleaner: byHand})
	succeed(t, err)
	defer func() { succeed(t, errors.Join(s.Close(t.Context()), clone.Close())) }()
	expectFilledFrom(t, s.Get("t", 0), kept)
	return s.Get("t", 0).LogStartOffset()
}

func expectFilledFrom(t *testing.T, p *Partition, offset int64) {
	t.Helper()
	got := values(t, p, offset, ReadUncommitted)
	if want := filledValues[offset:]; fmt.Sprint(got) != fmt.Sprint(want) || p.LogEndOffset() != 4 {
		t.Errorf("from offset %d to %d the log has %q, want %q", offset, p.LogEndOffset(), got, want)
	}
}

func TestDeleteRecordsOnAFullVolumeSucceedsOnlyIfDurable(t *testing.T) {
	t.Parallel()
	refuse := func(kind vfs.OpKind, file string) func(vfs.Op) error {
		return func(op vfs.Op) error {
			if op.Kind == kind && strings.HasSuffix(op.Name, file) {
				return unix.ENOSPC
			}
			return nil
		}
	}
	for name, c := range map[string]struct {
		rolled bool
		fault  func(vfs.Op) error
		before int64
		done   bool
	}{
		"inside the only segment":  {before: 3},
		"all of the only segment":  {before: 4, done: true},
		"no room for the next one": {before: 4, fault: refuse(vfs.OpCreate, "4"+layout.LogSuffix)},
		"a sealed segment":         {rolled: true, before: 2, done: true},
		"one and a half segments":  {rolled: true, before: 3},
		"no room for a rename":     {rolled: true, before: 2, fault: refuse(vfs.OpRename, "0"+layout.LogSuffix)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newFilledLog(t, c.rolled, c.fault)
			for attempt := range 3 { // clients retry a storage error
				done := c.done
				if attempt == 2 {
					l.full.Store(false)
					done = true
				}
				low, err := l.p.DeleteRecords(c.before)
				if done != (err == nil) || done && low != c.before || !done && !errors.Is(err, ErrStorage) {
					t.Errorf("attempt %d: low watermark %d, %v", attempt, low, err)
				}
				expectFilledFrom(t, l.p, c.before)
				if start := l.startAfterPowerFailure(t, c.before); err == nil && start != c.before {
					t.Errorf("attempt %d succeeded, and after a power failure the log starts at %d", attempt, start)
				}
			}
		})
	}
}

// On a network volume a write that finds no space takes its log offline, because it may stand for
// earlier writes. That must not hit the records that a replay could not write.
func TestReplayOnAFullNetworkVolume(t *testing.T) {
	t.Parallel()
	var refused atomic.Int64
	l := newFilledLog(t, false, func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, layout.LogSuffix) {
			refused.Add(1)
		}
		return nil
	}, func(o *Options) { o.FS = networkFS{o.FS} })
	l.h.crash()
	p, commits := l.h.partition("t"), l.h.s.dirs[0].Commits
	byStart := refused.Load()
	testutil.Await(t, "the write is retried", func() bool { return refused.Load() >= byStart+2 })
	expect(t, p, filledValues...)
	if _, err := p.AppendRecords(records("refused"), acksAll); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("an append got %v", err)
	}
	if !commits.Network || p.Synced() != 2 || p.Err() != nil {
		t.Fatalf("network %v, synced to %d, offline: %v", commits.Network, p.Synced(), p.Err())
	}
	l.startAfterPowerFailure(t, 0)

	l.full.Store(false)
	testutil.Await(t, "the journal is removed", func() bool { return commits.Status().State != commit.JournalOff })
	l.startAfterPowerFailure(t, 0)
	putWith(t, p, records("4"), acksAll)
	expectOfSynced(t, l.m, "t", "0", "1", "2", "3", "4")
	if p.OpenCount() != 1 {
		t.Errorf("the log went offline:\n%s", l.h.logs)
	}
}
