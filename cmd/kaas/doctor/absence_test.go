package doctor

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/archive/backup"
	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
)

func logInBucket(t *testing.T, store objstore.Store) []byte {
	cut, err := bucket.Load(t.Context(), store, time.Time{})
	testutil.Must(t, err)
	var log bytes.Buffer
	for _, s := range cut.Partitions[0].Segments {
		for _, e := range s.Extents {
			testutil.Must(t, bucket.ReadExtent(t.Context(), store, e, &log))
		}
	}
	return log.Bytes()
}

func TestRepairLeavesTheBucketsCopy(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	testutil.Must(t, os.Mkdir(filepath.Join(original, layout.ResourcesName), 0o755))
	count, want := len(files(t, original, "t-0/*.log")), wholeLog(t, original)
	for _, name := range []string{"a bit", "cut", "no files"} {
		for _, i := range []int{0, count - 2, count - 1} {
			dir, store := copyOf(t, original), new(membucket.Store)
			o := backup.Options{Bucket: store, LogDirs: []string{dir}}
			_, err := backup.Take(t.Context(), o)
			testutil.Must(t, err)
			segmentDamage[name](t, files(t, dir, "t-0/*.log")[i])
			_, err = Repair(t.Context(), Options{Dirs: o.LogDirs})
			testutil.Must(t, err)
			appendPlain(t, dir, "a", "b", "c", "d", "e")
			_, err = backup.Take(t.Context(), o)
			if err != nil && (i < count-1 || !strings.Contains(err.Error(), "--repair --from")) {
				t.Errorf("%s in segment %d: %v", name, i, err)
			}
			if got := logInBucket(t, store); !bytes.HasPrefix(got, want) || (len(got) > len(want)) != (err == nil) {
				t.Errorf("%s in segment %d: the bucket had %d bytes, and has %d others", name, i, len(want), len(got))
				continue
			}

			_, err = Repair(t.Context(), Options{Dirs: o.LogDirs, From: "s3://memory", Bucket: store})
			testutil.Must(t, err)
			_, err = backup.Take(t.Context(), o)
			notes, notesErr := volume.AbsencesAt(vfs.OS, dir).Lost()
			if testutil.Must(t, notesErr); err != nil || !bytes.HasPrefix(logInBucket(t, store), want) || len(notes) > 0 && bytes.HasPrefix(wholeLog(t, dir), want) {
				t.Errorf("%s in segment %d: after a repair from the bucket: %v, with the notes %v", name, i, err, notes)
			}
		}
	}
}

func TestSkipDamagedWithRemoteSegments(t *testing.T) {
	t.Parallel()
	for _, fromEnd := range []int{1, 2, 4} { // the tail, the segment before it, and one that stays in the bucket
		x := newTiered(t)
		missing := len(x.partition.Segments) - fromEnd
		x.changeObject(missing, nil)
		o := backup.Options{Bucket: x.store, LogDirs: []string{testutil.MemoryDir(t)}, RestoreOptions: backup.RestoreOptions{Force: true, SkipDamaged: true}}
		restored, err := backup.Restore(t.Context(), o)
		testutil.Must(t, err)
		x.dir = o.LogDirs[0]
		x.run(Repair, Options{})
		s, p := openStore(t, x.dir, -1)
		if p.LogStartOffset() != 0 || p.LogEndOffset() != x.end || p.LastStableOffset() != x.end || p.Tier.Tiers().LocalStartOffset == 0 || p.Remote().Lost() != nil {
			t.Errorf("without segment %d, the log has %d to %d, %+v, %v", missing, p.LogStartOffset(), p.LogEndOffset(), p.Tier.Tiers(), p.Remote().Lost())
		}
		remote := x.partition.Segments[missing].Base < p.Tier.Tiers().LocalStartOffset
		testutil.Must(t, s.Close(t.Context()))
		_, err = backup.Take(t.Context(), o)
		if remote != (err != nil) || remote && !strings.Contains(err.Error(), "the newest cut cannot be restored") {
			t.Errorf("without segment %d, the backup ends with %v", missing, err)
		}
		// A restore only warns of a missing remote segment, and writes no placeholder for it.
		_, err = backup.Verify(t.Context(), o)
		report := x.run(Check, Options{Bucket: x.store})
		if remote != (fromEnd == 4) || remote != (restored.Damaged == 0) || remote != (err != nil) || remote != (report.Count(Fault) > 0) {
			t.Errorf("without segment %d: restored %+v, verified with %v, and found %+v", missing, restored, err, report.Findings)
		}
	}
}
