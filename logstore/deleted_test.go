package logstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/retention"
)

// TestDeletedBeforeItWasSynced: records that stand in the commit journal only are deleted by retention, and others commit after them
// until the journal has forgotten both. A power failure that brings the old segment's name back, and no checkpoint, takes nothing that
// was acknowledged.
func TestDeletedBeforeItWasSynced(t *testing.T) {
	t.Parallel()
	m := recordingVolume(t)
	makeDataDir(t, m)
	var once sync.Once
	atRename, goOn := make(chan struct{}), make(chan struct{})
	before := func(op vfs.Op) error { // the files are moved aside only when all is over
		if op.Kind == vfs.OpRename && strings.HasPrefix(op.Name, "/data/t-0/0") {
			once.Do(func() {
				close(atRename)
				<-goOn
			})
		}
		return nil
	}
	h := start(t, func(o *Options) {
		o.Dirs, o.FS, o.Cleaner, o.JournalBytes = []string{"/data"}, &vfs.Faulty{FS: m, Before: before}, byHand, smallJournal
	})
	h.makeJournals()
	config := func(c *Config) {
		c.SegmentBytes, c.FileDeleteDelayMs, c.RetentionBytes, c.RetentionMs = 1<<20, 0, -1, -1
	}
	p := h.partition("t", config)
	acked := 0
	one := func() {
		awaitWriteBack(t, h.s.dirs[0].Commits)
		put(t, p, produced(7, 0, int32(acked), false, fmt.Sprint(acked)))
		acked++
	}
	one()
	p.Files().Sync() // the directory: from now on the journal is enough
	for one(); p.Synced() == int64(acked); one() {
		if acked == 1000 {
			t.Fatal("the journal is not used")
		}
	}
	deleted := acked
	h.partition("t", func(c *Config) { config(c); c.RetentionBytes = 0 })
	kept := make(chan error, 1)
	go func() { kept <- retention.Apply(&p.Log, h.s.nowMs()) }()
	<-atRename
	testutil.Eventually(t, func() error { // the janitor may rename the roll's snapshot before this
		if p.LogStartOffset() != int64(deleted) {
			return fmt.Errorf("the log starts at %d", p.LogStartOffset())
		}
		return nil
	})
	for range 45 {
		one()
	}
	clone, err := m.Clone(nil)
	close(goOn)
	if err := errors.Join(err, <-kept); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"/data/", "/data/t-0/"} {
		if _, err := clone.Stat(name + layout.LogStartName); err == nil {
			if err := clone.Remove(name + layout.LogStartName); err != nil {
				t.Fatal(err)
			}
		}
	}
	s, err := Open(context.Background(), Options{Dirs: []string{"/data"}, FS: clone, Cleaner: byHand})
	if err != nil {
		t.Fatal(err)
	}
	q := s.Get("t", 0)
	if q.LogEndOffset() != int64(acked) {
		t.Errorf("the log goes from %d to %d, %d records were acknowledged", q.LogStartOffset(), q.LogEndOffset(), acked)
	}
	if got := values(t, q, max(q.LogStartOffset(), int64(deleted)), ReadUncommitted); len(got) != 45 || got[0] != fmt.Sprint(deleted) {
		t.Errorf("read %v", got)
	}
	if err := s.Close(context.Background()); err != nil {
		t.Error(err)
	}
	if err := clone.Close(); err != nil {
		t.Error(err)
	}
}
