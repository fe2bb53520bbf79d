package backup

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/layout"
)

// The volume fills up between the acknowledgement of a record and its write to the segment.
func TestBackupsBesideAStoreThatCannotWriteItsBuffers(t *testing.T) {
	dir := testutil.MemoryDir(t)
	var full atomic.Bool
	fsys := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if full.Load() && op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, layout.LogSuffix) {
			return syscall.ENOSPC
		}
		return nil
	}}
	store, err := logstore.Open(t.Context(), logstore.Options{
		Dirs: []string{dir}, FS: fsys, JournalBytes: 256 << 10, Logger: slog.New(slog.DiscardHandler),
	})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, store.Close(context.Background())) })
	testutil.Must(t, os.Mkdir(filepath.Join(dir, layout.ResourcesName), 0o755))
	config := logstore.DefaultConfig()
	config.RetentionMs = -1
	p, err := store.Ensure("t", [16]byte{1}, 0, config)
	testutil.Must(t, err)

	v := &victim{t: t, dirs: []string{dir}, latest: map[string]int64{}}
	produce := func(key string) error {
		appended, err := p.AppendRecords(oneBatch(0, []byte(key), nil), logstore.AppendOptions{AwaitsCommit: true})
		if err != nil {
			return err
		}
		committed := make(chan error, 1)
		done := func(_ *logstore.Waiter, err error) { committed <- err }
		p.WhenCommitted(&logstore.Waiter{Offset: appended.LastOffset + 1, Done: done})
		v.latest[key] = appended.LastOffset
		return <-committed
	}
	restores := func(what string, a *archived) {
		t.Helper()
		if got := a.restoredKeys(); fmt.Sprint(got) != fmt.Sprint(v.latest) {
			t.Errorf("%s: restored %v, want %v", what, got, v.latest)
		}
	}
	testutil.Await(t, "commits go through the journal", func() bool {
		testutil.Must(t, produce("first"))
		return store.Counters().JournalBytes.Load() > 0
	})
	a := archive(t, nil, dir)
	a.archiver.options.Flush = store.WriteBuffered
	testutil.Must(t, produce("flushed"))
	a.settle()
	restores("the archiver", a)
	if a.term.logs["t-0"].unwritten.used.Load() {
		t.Error("the archiver has read the journal of its own broker")
	}

	full.Store(true)
	testutil.Must(t, produce("stuck"))
	a.settle()
	a.isStale("", "")
	restores("the archiver on a full volume", a)

	v.target = filepath.Join(testutil.MemoryDir(t), "backup")
	testutil.Must(t, v.backUpAndRestore())
	other := archive(t, new(membucket.Store), dir)
	_, err = Take(t.Context(), Options{Bucket: other.memory, LogDirs: []string{dir}})
	testutil.Must(t, err)
	restores("a backup into a bucket", other)
	full.Store(false)
}
