package main

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/archive/backup"
	"kaas/archive/bucket"
	"kaas/cmd/kaas/doctor"
	"kaas/codec/batch"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// segmentsOfThree writes a log directory with the offsets 0 to 8 in partition t-0. A record's value names its offset.
func segmentsOfThree(t *testing.T) string {
	dir := testutil.MemoryDir(t)
	partition := filepath.Join(dir, "t-0")
	testutil.Must(t, os.Mkdir(partition, 0o755))
	testutil.Must(t, os.Mkdir(filepath.Join(dir, layout.ResourcesName), 0o755))
	testutil.Must(t, checkpoint.WriteMeta(vfs.OS, dir, checkpoint.MetaProperties{ClusterID: "one", DirectoryID: checkpoint.NewUUIDString()}))
	testutil.Must(t, checkpoint.WritePartitionMetadata(vfs.OS, partition, [16]byte{1}))
	for base := int64(0); base < 9; base += 3 {
		var content []byte
		for offset := base; offset < base+3; offset++ {
			b := batch.Builder{BaseOffset: offset}
			b.Append(1, nil, valueAt(offset))
			one, err := b.Build(nil)
			testutil.Must(t, err)
			content = append(content, one...)
		}
		testutil.Must(t, os.WriteFile(layout.SegmentFile(partition, base, layout.LogSuffix), content, 0o644))
	}
	return dir
}

func valueAt(offset int64) []byte { return append([]byte("value "), byte('0'+offset)) }

func TestSkipDamagedKeepsEveryIntactBatch(t *testing.T) { restoreDamaged(t, false) }

func TestSkipDamagedStopsACopy(t *testing.T) { restoreDamaged(t, true) }

func restoreDamaged(t *testing.T, mirrored bool) {
	run := func(t *testing.T, arguments ...string) string {
		var out strings.Builder
		root := rootCommand()
		root.SetOut(&out)
		root.SetErr(io.Discard)
		root.SetArgs(arguments)
		if err := root.Execute(); err != nil {
			t.Fatalf("kaas %s: %v\n%s", arguments, err, &out)
		}
		return out.String()
	}
	for name, lost := range map[string][]int64{"a bit": {1}, "the first chunk": {0, 1, 2}, "a middle chunk": {3, 4, 5}, "the last chunk": {6, 7, 8}} {
		t.Run(name, func(t *testing.T) {
			target, into := testutil.MemoryDir(t), testutil.MemoryDir(t)
			from := segmentsOfThree(t)
			if mirrored {
				m := checkpoint.Mirror{Phase: checkpoint.MirrorFollowing}
				testutil.Must(t, m.Write(vfs.OS, filepath.Join(from, "t-0")))
			}
			run(t, "backup", target, "--override", "log.dirs="+from)
			chunks, err := filepath.Glob(filepath.Join(target, "chunks/*"))
			testutil.Must(t, err)
			for _, path := range chunks {
				content, err := os.ReadFile(path)
				testutil.Must(t, err)
				if at := bytes.Index(content, valueAt(lost[0])); at >= 0 && len(lost) == 1 {
					content[at]++
					testutil.Must(t, os.WriteFile(path, content, 0o600))
				} else if at >= 0 {
					testutil.Must(t, os.Remove(path))
				}
			}
			if got := refusalOf(t, "restore", target, "--override", "log.dirs="+into); !strings.Contains(got, "--skip-damaged") {
				t.Error(got)
			}
			said := run(t, "restore", target, "--skip-damaged", "--override", "log.dirs="+into, "--override", "node.id=0")
			store, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{into}, JournalBytes: -1, Logger: slog.New(slog.DiscardHandler)})
			testutil.Must(t, err)
			defer func() { testutil.Must(t, store.Close(t.Context())) }()
			p := store.Get("t", 0)
			for offset := range int64(9) {
				slice, err := p.Reader().Read(logstore.ReadRequest{
					Offset:      max(offset, p.LogStartOffset()),
					MaxBytes:    1,
					MinOneBatch: true,
					Isolation:   logstore.ReadLogEnd,
				})
				testutil.Must(t, err)
				content := make([]byte, slice.Len)
				testutil.Must(t, slice.CopyTo(content))
				if slice.Release(); bytes.Contains(content, valueAt(offset)) == slices.Contains(lost, offset) {
					t.Errorf("offset %d reads as %q", offset, content)
				}
			}
			if p.LogEndOffset() != 9 || !strings.Contains(said, "lost") {
				t.Errorf("the log ends at %d: %s", p.LogEndOffset(), said)
			}
			if mirrored && !strings.Contains(p.Mirror().File.Stopped, fmt.Sprint("lost the offsets ", lost[0])) {
				t.Errorf("the copy has %+v", p.Mirror().File)
			}
		})
	}
}

func TestBackupGoesOnAfterARestore(t *testing.T) {
	for _, damaged := range []int{-1, 0, 1, 2} {
		ctx, store := t.Context(), new(membucket.Store)
		_, err := backup.Take(ctx, backup.Options{Bucket: store, LogDirs: []string{segmentsOfThree(t)}})
		testutil.Must(t, err)
		cut, err := bucket.Load(ctx, store, time.Time{})
		if testutil.Must(t, err); damaged >= 0 {
			testutil.Must(t, store.Delete(ctx, []string{cut.Partitions[0].Segments[damaged].Extents[0].Object.Key()}))
		}
		o := backup.Options{Bucket: store, LogDirs: []string{testutil.MemoryDir(t)}, RestoreOptions: backup.RestoreOptions{Force: true, SkipDamaged: true}}
		restored, err := backup.Restore(ctx, o)
		testutil.Must(t, err)
		_, err = doctor.Repair(ctx, doctor.Options{Dirs: o.LogDirs})
		testutil.Must(t, err)
		if s, err := backup.Take(ctx, o); err != nil || (restored.Damaged == 0) != (damaged < 0) || damaged < 0 && s.CopiedBytes >= s.SizeBytes {
			t.Fatalf("without segment %d: restored %+v, and then backed up %+v, %v", damaged, restored, s, err)
		}
		_, err = backup.Verify(ctx, o)
		testutil.Must(t, err)
		if cut, err = bucket.Load(ctx, store, time.Time{}); err != nil || cut.Partitions[0].End() != 9 {
			t.Errorf("without segment %d: the bucket has %+v, %v", damaged, cut, err)
		}
	}
}
