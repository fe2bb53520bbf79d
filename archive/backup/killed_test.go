package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
)

// victim is a log store whose directories are backed up and restored before each change of a name in
// them, as if its process were killed there.
type victim struct {
	delay atomic.Pointer[func(vfs.Op)] // may block an operation

	t       *testing.T
	dirs    []string
	store   *logstore.Store
	sampled func() bool // whether a change gets its backup

	mu     sync.Mutex       // held during a backup, which stops the store at its next operation
	target string           // of the backups; "" while there are none
	latest map[string]int64 // by key: the offset of the last acknowledged record of topic "t" that must stay
	points []string
}

func startVictim(t *testing.T) *victim {
	v := &victim{t: t, dirs: []string{testutil.MemoryDir(t), testutil.MemoryDir(t)}, latest: map[string]int64{}, sampled: testutil.Sample(t, 7)}
	var err error
	v.store, err = logstore.Open(t.Context(), logstore.Options{
		Dirs: v.dirs, FS: &vfs.Faulty{FS: vfs.OS, Before: v.before}, Logger: slog.New(slog.DiscardHandler), JournalBytes: 256 << 10, ProbeIntervalMs: -1,
		InitialDelayMs: 1, RetentionCheckIntervalMs: 10, Cleaner: logstore.CleanerOptions{BackoffMs: 10, DedupeBufferBytes: 1 << 16},
	})
	testutil.Must(t, err)
	testutil.Must(t, os.Mkdir(filepath.Join(v.dirs[0], "resources"), 0o755))
	t.Cleanup(func() { testutil.Must(t, v.store.Close(context.Background())) })
	return v
}

func (v *victim) before(op vfs.Op) error {
	if delay := v.delay.Load(); delay != nil {
		(*delay)(op)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.target == "" || !slices.Contains([]vfs.OpKind{vfs.OpCreate, vfs.OpMkdir, vfs.OpRename, vfs.OpRemove, vfs.OpSyncDir}, op.Kind) {
		return nil
	}
	v.points = append(v.points, op.Name)
	if !v.sampled() {
		return nil
	}
	if err := v.backUpAndRestore(); err != nil {
		v.t.Errorf("killed before %+v: %v", op, err)
	}
	return nil
}

func (v *victim) backUpAndRestore() (err error) {
	ctx, into := context.Background(), v.target+"-restored"
	defer func() { err = errors.Join(err, os.RemoveAll(into)) }()
	// An operation of another goroutine may still be under way, so the backup may need a second attempt.
	if _, err := Take(ctx, Options{Dir: v.target, LogDirs: v.dirs, retryTime: time.Second}); err != nil {
		return err
	}
	if _, err := Restore(ctx, Options{Dir: v.target, LogDirs: []string{into}}); err != nil {
		return err
	}
	restored, err := logstore.Open(ctx, logstore.Options{Dirs: []string{into}, JournalBytes: -1, Logger: slog.New(slog.DiscardHandler), Cleaner: logstore.CleanerOptions{Disabled: true}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, restored.Close(ctx)) }()
	if lost := restored.Losses(); lost != (logstore.Losses{}) || len(restored.Offline()) > 0 {
		return fmt.Errorf("the restored store reports %+v, and %v offline", lost, restored.Offline())
	}
	found, err := lastOffsets(restored.Get("t", 0))
	for key, offset := range v.latest {
		if got, ok := found[key]; !ok || got < offset {
			return errors.Join(err, fmt.Errorf("restored %v, want at least %v", found, v.latest))
		}
	}
	return err
}

// lastOffsets reads a log of batches with one record each.
func lastOffsets(p *logstore.Partition) (map[string]int64, error) {
	last := map[string]int64{}
	if p == nil {
		return last, nil
	}
	for offset := p.LogStartOffset(); offset < p.LogEndOffset(); {
		slice, err := p.Reader().Read(logstore.ReadRequest{
			Offset:      offset,
			MaxBytes:    1,
			MinOneBatch: true,
			Isolation:   logstore.ReadLogEnd,
		})
		if err != nil {
			return nil, err
		}
		one := make(batch.View, slice.Len)
		err = slice.CopyTo(one)
		if slice.Release(); err != nil {
			return nil, err
		}
		records, err := one.Records(1 << 20)
		if err != nil {
			return nil, err
		}
		for records.Next() {
			last[string(records.Record().Key)] = one.BaseOffset()
		}
		err = records.Err()
		if records.Close(); err != nil {
			return nil, err
		}
		offset = one.LastOffset() + 1
	}
	return last, nil
}

// arm begins the backups.
func (v *victim) arm() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.target = filepath.Join(testutil.MemoryDir(v.t), "backup")
	v.t.Cleanup(func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.target = ""
	})
}

// mayLose lets the records below an offset go.
func (v *victim) mayLose(below int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.latest, func(_ string, offset int64) bool { return offset < below })
}

// awaitPoint waits for a backup before an operation on a file whose name has this part.
func (v *victim) awaitPoint(part string) {
	testutil.Await(v.t, "an operation on "+part, func() bool {
		v.mu.Lock()
		defer v.mu.Unlock()
		return slices.ContainsFunc(v.points, func(name string) bool { return strings.Contains(name, part) })
	})
}

// create makes a partition with two records in each segment, one for each letter of keys.
func (v *victim) create(keys string) *logstore.Partition {
	config := logstore.DefaultConfig()
	config.SegmentBytes, config.RetentionMs, config.FileDeleteDelayMs = 1000, -1, 0
	p, err := v.store.Ensure("t", [16]byte{1}, 0, config)
	testutil.Must(v.t, err)
	for _, key := range strings.Split(keys, "") {
		appended, err := p.AppendRecords(oneBatch(0, []byte(key), make([]byte, 300)), logstore.AppendOptions{LeaderEpoch: p.LeaderEpoch()})
		testutil.Must(v.t, err)
		committed := make(chan error, 1)
		p.WhenCommitted(&logstore.Waiter{Offset: appended.LastOffset + 1, Done: func(_ *logstore.Waiter, err error) { committed <- err }})
		testutil.Must(v.t, <-committed)
		v.mu.Lock()
		v.latest[key] = appended.LastOffset
		v.mu.Unlock()
	}
	return p
}

func TestBackupOfAKilledBroker(t *testing.T) {
	for name, operation := range map[string]func(*victim){
		"creation and rolls": func(v *victim) {
			v.arm()
			v.create("abcde")
			v.awaitPoint(".kaas-sums")
		},
		"compaction": func(v *victim) {
			p := v.create("abacadaef")
			v.arm()
			config := *p.Config()
			config.CleanupCompact, config.CleanupDelete, config.SegmentBytes = true, false, 1600 // two groups of two segments
			p.SetConfig(config)
			v.awaitPoint("04.log.swap")
			v.awaitPoint("cleaner-offset-checkpoint")
		},
		"retention of everything": func(v *victim) {
			p := v.create("abcde")
			v.mayLose(5)
			v.arm()
			config := *p.Config()
			config.RetentionMs = 1
			p.SetConfig(config)
			v.awaitPoint(".deleted")
		},
		"DeleteRecords": func(v *victim) {
			p := v.create("abcde")
			v.mayLose(3)
			v.arm()
			_, err := p.DeleteRecords(3)
			testutil.Must(v.t, err)
			v.awaitPoint(".deleted")
		},
		"move": func(v *victim) {
			other := v.dirs[0]
			if p := v.create("abcde"); strings.HasPrefix(p.Dir().Path, other) {
				other = v.dirs[1]
			}
			v.arm()
			testutil.Must(v.t, v.store.MoveTo("t", 0, other))
			v.awaitPoint("-delete")
		},
		"setting aside and deletion": func(v *victim) {
			config := *v.create("abcde").Config()
			v.mayLose(5)
			v.arm()
			testutil.Must(v.t, v.store.SetAside("t", [16]byte{1}, 0))
			_, err := v.store.Ensure("t", [16]byte{1}, 0, config)
			testutil.Must(v.t, err)
			testutil.Must(v.t, v.store.Delete("t", 0))
			v.awaitPoint("-delete")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			operation(startVictim(t))
		})
	}
}
