package doctor

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kaas/archive/backup"
	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

func backupOf(t *testing.T, dir string) string {
	t.Helper()
	to := testutil.MemoryDir(t)
	testutil.Must(t, os.MkdirAll(filepath.Join(dir, layout.ResourcesName), 0o755))
	_, err := backup.Take(t.Context(), backup.Options{Dir: to, LogDirs: []string{dir}})
	testutil.Must(t, err)
	return to
}

func repairFrom(t *testing.T, dir, from string) *Report {
	t.Helper()
	report, err := Repair(t.Context(), Options{Dirs: []string{dir}, From: from})
	testutil.Must(t, err)
	expectSound(t, report)
	return report
}

func expectRestored(t *testing.T, report *Report) {
	t.Helper()
	if len(report.Restored) == 0 || len(report.Lost)+len(report.Warnings) > 0 {
		t.Errorf("restored %v, lost %v, warnings %q", report.Restored, report.Lost, report.Warnings)
	}
}

func wholeLog(t *testing.T, dir string) (log []byte) {
	for _, name := range files(t, dir, "t-0/*.log") {
		b, err := os.ReadFile(name)
		testutil.Must(t, err)
		log = append(log, b...)
	}
	return log
}

// appendPlain appends batches of two records to a stopped store.
func appendPlain(t *testing.T, dir string, values ...string) {
	s, p := openStore(t, dir, -1)
	for _, value := range values {
		var b batch.Builder
		b.Append(2000, nil, bytes.Repeat([]byte(value), 50))
		b.Append(2000, nil, bytes.Repeat([]byte(value), 50))
		built, err := b.Build(nil)
		testutil.Must(t, err)
		appendBatch(t, p, built, logstore.OriginClient)
	}
	testutil.Must(t, s.Close(t.Context()))
}

// editBatch changes the stored batch that begins at an offset.
func editBatch(t *testing.T, dir string, offset int64, change func([]byte) []byte) {
	for _, name := range files(t, dir, "t-0/*.log") {
		edit(t, name, func(log []byte) []byte {
			for v, rest, err := batch.Next(log); err == nil; v, rest, err = batch.Next(rest) {
				if v.BaseOffset() == offset {
					change(v)
				}
			}
			return log
		})
	}
}

func removeSegment(t *testing.T, log string) {
	testutil.Must(t, vfs.RemoveIfExists(vfs.OS, files(t, "", strings.TrimSuffix(log, "log")+"*")...))
}

var segmentDamage = map[string]func(t *testing.T, log string){
	"a bit":      func(t *testing.T, log string) { edit(t, log, flip(70)) },
	"the CRC":    func(t *testing.T, log string) { edit(t, log, flip(18)) },
	"two places": func(t *testing.T, log string) { edit(t, log, flip(70)); edit(t, log, flip(-3)) },
	"zeros":      func(t *testing.T, log string) { edit(t, log, func(b []byte) []byte { clear(b[130:480]); return b }) },
	"cut":        func(t *testing.T, log string) { testutil.Must(t, os.Truncate(log, 150)) },
	"emptied":    func(t *testing.T, log string) { testutil.Must(t, os.Truncate(log, 0)) },
	"no log":     func(t *testing.T, log string) { testutil.Must(t, os.Remove(log)) },
	"no files":   removeSegment,
}

func TestRestoreLosesNothing(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	from := backupOf(t, original)
	appendPlain(t, original, "a", "b", "c", "d", "e", "f") // the backup lacks these
	want, end := readCommitted(t, original)
	_, backupEnd := readCommitted(t, stoppedDir(t))
	logs := files(t, original, "t-0/*.log")
	sampled := testutil.Sample(t, 7)
	for i, log := range logs[:len(logs)-1] {
		if next, _, _ := layout.ParseSegmentFile(filepath.Base(logs[i+1])); next > backupEnd {
			break
		}
		for name, damage := range testutil.Sorted(segmentDamage) {
			for first, before := range testutil.Sorted(map[string]func(t *testing.T, dir string){
				"nothing":  func(*testing.T, string) {},
				"a repair": func(t *testing.T, dir string) { repair(t, dir) },
				"a start": func(t *testing.T, dir string) {
					testutil.Must(t, vfs.RemoveIfExists(vfs.OS, filepath.Join(dir, layout.CleanShutdownName), filepath.Join(dir, layout.RecoveryPointName)))
					appendPlain(t, dir)
				},
			}) {
				if i == 0 && first != "nothing" && strings.HasPrefix(name, "no ") {
					continue // the log starts after the segment then, as after retention
				}
				if !sampled() {
					continue
				}
				t.Run(fmt.Sprint(i, " ", name, " after ", first), func(t *testing.T) {
					dir := copyOf(t, original)
					damage(t, dir+strings.TrimPrefix(log, original))
					before(t, dir)
					expectRestored(t, repairFrom(t, dir, from))
					if !bytes.Equal(wholeLog(t, dir), wholeLog(t, original)) {
						t.Error("the log is not what it was")
					}
					expectRecords(t, dir, want, end)
					expectSound(t, check(t, dir))
				})
			}
		}
	}
}

func TestRestoreOfSeveralSegmentsAndOfAPartition(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	from := backupOf(t, original)
	want, end := readCommitted(t, original)
	for name, damage := range map[string]func(dir string, logs []string){
		"the partition": func(dir string, _ []string) { testutil.Must(t, os.RemoveAll(filepath.Join(dir, "t-0"))) },
		"the last two": func(_ string, logs []string) {
			removeSegment(t, logs[len(logs)-2])
			removeSegment(t, logs[len(logs)-1])
		},
		"an end and after": func(_ string, logs []string) { edit(t, logs[0], flip(-3)); removeSegment(t, logs[1]) },
		"the last batch":   func(_ string, logs []string) { edit(t, logs[len(logs)-1], flip(-3)) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := copyOf(t, original)
			damage(dir, files(t, dir, "t-0/*.log"))
			expectRestored(t, repairFrom(t, dir, from))
			expectRecords(t, dir, want, end)
			expectSound(t, check(t, dir))
		})
	}
}

func TestWhatTheBackupLacksIsGivenUp(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	_, first := readCommitted(t, original)
	appendPlain(t, original, "a", "b")
	from := backupOf(t, original)
	appendPlain(t, original, "c", "d", "e", "f", "g", "h", "i", "j")
	want, end := readCommitted(t, original)
	for _, repairedBefore := range []bool{false, true} {
		dir := copyOf(t, original)
		for _, offset := range []int64{first + 12, first + 4, first + 2} {
			editBatch(t, dir, offset, flip(70))
		}
		lost := []Loss{{filepath.Join(dir, "t-0"), first + 4, first + 5}, {filepath.Join(dir, "t-0"), first + 12, first + 13}}
		if repairedBefore {
			repair(t, dir)
		}
		report := repairFrom(t, dir, from)
		if !slices.Equal(report.Restored, []Loss{{lost[0].Partition, first + 2, first + 3}}) || !repairedBefore && !slices.Equal(report.Lost, lost) || len(report.Warnings) != 2 {
			t.Errorf("restored %v, lost %v, warnings %q", report.Restored, report.Lost, report.Warnings)
		}
		expectRecords(t, dir, want, end, lost...)
	}

	// The backup has damage in one of two batches.
	dir := copyOf(t, original)
	editBatch(t, dir, first+2, flip(70))
	editBatch(t, dir, first, flip(70))
	for _, chunk := range files(t, from, "chunks/*") {
		edit(t, chunk, func(b []byte) []byte { return bytes.Replace(b, []byte("aaaa"), []byte("aaxa"), 1) })
	}
	lost := Loss{filepath.Join(dir, "t-0"), first, first + 1}
	if report := repairFrom(t, dir, from); !slices.Equal(report.Lost, []Loss{lost}) {
		t.Errorf("from a damaged backup: lost %v", report.Lost)
	}
	expectRecords(t, dir, want, end, lost)
}

func TestOtherRecordsAreNeverRestored(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	_, first := readCommitted(t, original)
	zeros := func(b []byte) []byte { clear(b); return b }
	for name, c := range map[string]struct {
		backup []string
		damage func([]byte) []byte
	}{
		"another batch before": {[]string{"x", "b", "c"}, zeros},
		"another batch after":  {[]string{"a", "x", "y"}, zeros},
		"another header":       {[]string{"a", "x", "c"}, flip(70)},
		"another size":         {[]string{"a", "xx"}, zeros},
	} {
		t.Run(name, func(t *testing.T) {
			dir, other := copyOf(t, original), copyOf(t, original)
			appendPlain(t, dir, "a", "b", "c")
			appendPlain(t, other, c.backup...)
			want, end := readCommitted(t, dir)
			editBatch(t, dir, first+2, c.damage)
			report := repairFrom(t, dir, backupOf(t, other))
			if len(report.Restored) > 0 || len(report.Lost) != 1 || !strings.Contains(fmt.Sprint(report.Warnings), "other records") {
				t.Errorf("restored %v, lost %v, warnings %q", report.Restored, report.Lost, report.Warnings)
			}
			expectRecords(t, dir, want, end, report.Lost...)
		})
	}
}

func TestRecordsFromBeforeACompactionStayAway(t *testing.T) {
	t.Parallel()
	dir := stoppedDir(t)
	from := backupOf(t, dir)
	// Compaction removes the second batch, and then the third is damaged.
	log := files(t, dir, "t-0/*.log")[0]
	edit(t, log, func(b []byte) []byte {
		one, rest, _ := batch.Next(b)
		_, rest, _ = batch.Next(rest)
		return slices.Concat([]byte(one), flip(70)(rest))
	})
	var cleaned checkpoint.Offsets
	cleaned.Add("t", 0, 8)
	testutil.Must(t, cleaned.Write(vfs.OS, dir, layout.CleanedToName))
	if report := repairFrom(t, dir, from); len(report.Restored) > 0 || !strings.Contains(fmt.Sprint(report.Warnings), "compacted since") {
		t.Errorf("restored %v, warnings %q", report.Restored, report.Warnings)
	}
}

func TestForeignBackupsAreRefused(t *testing.T) {
	t.Parallel()
	dir := stoppedDir(t)
	otherTopic := copyOf(t, dir)
	testutil.Must(t, checkpoint.WritePartitionMetadata(vfs.OS, filepath.Join(otherTopic, "t-0"), [16]byte{9, 9, 9, 9}))
	testutil.Must(t, os.Remove(filepath.Join(otherTopic, layout.InventoryName)))
	edit(t, files(t, dir, "t-0/*.log")[0], flip(70))
	before := wholeLog(t, dir)
	for want, from := range map[string]string{"is of cluster": backupOf(t, stoppedDir(t)), "topic id": backupOf(t, otherTopic), "is not a backup": otherTopic} {
		if _, err := Repair(t.Context(), Options{Dirs: []string{dir}, From: from}); err == nil || !strings.Contains(err.Error(), want) || !bytes.Equal(before, wholeLog(t, dir)) {
			t.Errorf("got %v, want an error with %q and no change", err, want)
		}
	}
}

func TestRestoreSurvivesAnInterruptionAtEveryStep(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	from := backupOf(t, original)
	want, end := readCommitted(t, original)
	logs := files(t, original, "t-0/*.log")
	edit(t, logs[0], flip(300))
	removeSegment(t, logs[1])
	sampled := testutil.Sample(t, 11)
	for steps, finished := 0, false; !finished; steps++ {
		if !sampled() {
			continue
		}
		dir, left := copyOf(t, original), steps
		_, err := Repair(t.Context(), Options{Dirs: []string{dir}, From: from, fs: &vfs.Faulty{FS: vfs.OS, Before: func(vfs.Op) error {
			if left--; left < 0 {
				return syscall.EIO
			}
			return nil
		}}})
		if finished = left >= 0; finished != (err == nil) {
			t.Fatalf("after %d steps: %v", steps, err)
		}
		repairFrom(t, dir, from)
		expectRecords(t, dir, want, end)
	}
}

// TestDamagedLastBatchInTheTrash: it was acknowledged, so nobody takes it for an unfinished write.
func TestDamagedLastBatchInTheTrash(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	s, p := openStore(t, dir, -1)
	for range 3 {
		var b batch.Builder
		b.Append(2000, nil, []byte("value"))
		built, err := b.Build(nil)
		testutil.Must(t, err)
		appendBatch(t, p, built, logstore.OriginClient)
	}
	testutil.Must(t, s.SetAside("t", topicID, 0))
	testutil.Must(t, s.Close(t.Context()))
	from := backupOf(t, dir)
	want, end := readCommitted(t, copyOf(t, dir))
	edit(t, files(t, dir, "t-0.*-stray/*.log")[0], flip(-2))

	if report := check(t, dir); report.Count(Fault) != 1 {
		t.Errorf("findings %+v", report.Findings)
	}
	lost := Loss{FirstOffset: 2, LastOffset: 2}
	back := copyOf(t, dir) // back from the trash without a repair, it keeps the batch as a restart does
	s, _ = openStore(t, back, -1)
	testutil.Must(t, s.Close(t.Context()))
	repair(t, back)
	expectRecords(t, back, want, end, lost)
	givenUp := copyOf(t, dir)
	repair(t, givenUp)
	expectRecords(t, givenUp, want, end, lost)
	expectRestored(t, repairFrom(t, dir, from))
	expectRecords(t, dir, want, end)
}

func TestStraySwapFileIsSetAside(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	want, end := readCommitted(t, original)
	later, err := os.ReadFile(files(t, original, "t-0/*.log")[1])
	testutil.Must(t, err)
	for _, base := range []int64{0, 2, 1000} {
		dir := copyOf(t, original)
		swap := layout.SegmentFile(filepath.Join(dir, "t-0"), base, layout.LogSuffix+layout.SwapSuffix)
		testutil.Must(t, os.WriteFile(swap, later, 0o644))
		if f := check(t, dir).Findings; len(f) != 1 || f[0].File != swap || f[0].Severity != Fault {
			t.Fatalf("findings %+v", f)
		}
		if report := repair(t, dir); len(report.Lost) > 0 || len(report.Repaired) != 1 || len(report.Findings) != 1 {
			t.Errorf("report %+v", report)
		}
		files(t, dir, "t-0/*.swap.*.damaged")
		expectRecords(t, dir, want, end)
	}
}
