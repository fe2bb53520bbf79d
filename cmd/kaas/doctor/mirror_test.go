package doctor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/archive/backup"
	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// sourceBatches have gaps at the start, between segments and in the last one, three leader epochs,
// an aborted transaction, and an open one whose sequence numbers jump.
func sourceBatches(t *testing.T) (all []byte) {
	add := func(b []byte, offset int64) {
		batch.View(b).SetBaseOffset(offset)
		batch.View(b).SetPartitionLeaderEpoch(int32(offset / 30))
		all = append(all, b...)
	}
	records := func(offset, producerID int64) {
		b := batch.Builder{
			Transactional: producerID > 0, HasProducer: producerID > 0,
			ProducerID: producerID, BaseSequence: int32(offset),
		}
		b.Append(1000, nil, make([]byte, 100))
		b.AppendAt(2, 1001, nil, nil)
		built, err := b.Build(nil)
		testutil.Must(t, err)
		add(built, offset)
	}
	records(5, 0)
	records(10, 1)
	add(batch.EndTxnMarker(nil, 1, 0, false, 0, 1000), 20)
	for offset := int64(30); offset < 70; offset += 10 {
		records(offset, 2)
	}
	records(70, 0)
	return all
}

// mirroredDirs returns a copy's directory as a kill and as a stop leave it.
func mirroredDirs(t *testing.T, promote bool) map[string]string {
	dir := testutil.MemoryDir(t)
	s, p := openStore(t, dir, -1)
	config := *p.Config()
	config.MirrorFollowing = true
	p.SetConfig(config)
	testutil.Must(t, p.Mirrored().Follow("source", [16]byte{9}, 0))
	testutil.Must(t, p.Mirrored().Append(0, sourceBatches(t)))
	testutil.Must(t, p.Mirrored().NoteProgress(1, false, nil)) // it syncs the log
	if promote {
		testutil.Must(t, p.Mirrored().Promote())
	}
	var killed string
	testutil.Eventually(t, func() error { // a file of a sealed segment may be renamed meanwhile
		killed = testutil.MemoryDir(t)
		return os.CopyFS(killed, os.DirFS(dir))
	})
	testutil.Must(t, s.Close(t.Context()))
	return map[string]string{"killed": killed, "stopped": dir}
}

func partitionFiles(t *testing.T, dir string) map[string]string {
	contents := map[string]string{}
	for _, name := range files(t, dir, "t-0/*") {
		content, err := os.ReadFile(name)
		testutil.Must(t, err)
		contents[filepath.Base(name)] = string(content)
	}
	return contents
}

func expectUnchanged(t *testing.T, before map[string]string, dir string) {
	t.Helper()
	after := partitionFiles(t, dir)
	for name, content := range before {
		if after[name] != content {
			t.Errorf("the repair has changed %s", name)
		}
	}
	if len(after) != len(before) {
		t.Errorf("the repair has made %d files out of %d", len(after), len(before))
	}
}

func TestMirroredPartitionIsSound(t *testing.T) {
	t.Parallel()
	for phase, want := range testutil.Sorted(map[string][2]int64{"following": {30, 73}, "promoted": {74, 74}}) {
		for how, dir := range testutil.Sorted(mirroredDirs(t, phase == "promoted")) {
			t.Run(phase+" and "+how, func(t *testing.T) {
				expectSound(t, check(t, dir))
				before := partitionFiles(t, dir)
				repair(t, dir)
				expectUnchanged(t, before, dir)

				s, p := openStore(t, dir, -1)
				defer func() { testutil.Must(t, s.Close(t.Context())) }()
				got := [2]int64{p.LastStableOffset(), p.LogEndOffset()}
				if got != want || string(p.Mirror().File.Phase) != phase {
					t.Errorf("the last stable offset and the end are %v, want %v; %+v", got, want, p.Mirror().File)
				}
			})
		}
	}
}

func TestDamagedMirrorFileIsReportedAndKept(t *testing.T) {
	t.Parallel()
	dir := mirroredDirs(t, false)["stopped"]
	name := filepath.Join(dir, "t-0", checkpoint.MirrorName)
	edit(t, name, flip(20))
	report := check(t, dir)
	if !slices.ContainsFunc(report.Findings, func(f Finding) bool {
		return f.File == name && f.Severity != Note && strings.Contains(f.Message, "checksum")
	}) {
		t.Fatalf("the findings are %+v", report.Findings)
	}

	// Without the file, the copy could become writable.
	before := partitionFiles(t, dir)
	_, err := Repair(t.Context(), Options{Dirs: []string{dir}})
	if !errors.Is(err, checkpoint.ErrDamaged) || !strings.Contains(err.Error(), name) {
		t.Errorf("the repair returns %v", err)
	}
	expectUnchanged(t, before, dir)
}

// copiedRecords returns the offsets of the batches in a directory that have records or are markers.
func copiedRecords(t *testing.T, dir string) (offsets []int64) {
	for _, name := range files(t, dir, "t-0/*.log") {
		rest, err := os.ReadFile(name)
		testutil.Must(t, err)
		for len(rest) > 0 {
			var v batch.View
			v, rest, err = batch.Next(rest)
			testutil.Must(t, err)
			if v.RecordCount() > 0 && !isPlaceholder(v) {
				offsets = append(offsets, v.BaseOffset())
			}
		}
	}
	return offsets
}

// repairCopy repairs a damaged copy of original. A marker of the repair must not take an offset of
// the source, and a copy that lacks records must have stopped, since it would never fetch them.
func repairCopy(t *testing.T, original, dir string) (stopped bool) {
	t.Helper()
	report := repair(t, dir)
	s, p := openStore(t, dir, -1)
	end, m := p.LogEndOffset(), p.Mirror().File
	if end > 73 || !m.Following() || p.Mirrored().RecordEpoch() > 2 {
		t.Errorf("the log ends at %d in epoch %d; %+v", end, p.Mirrored().RecordEpoch(), m)
	}
	testutil.Must(t, s.Close(t.Context()))

	want := slices.DeleteFunc(copiedRecords(t, original), func(o int64) bool { return o >= end })
	if got := copiedRecords(t, dir); m.Stopped == "" && !slices.Equal(got, want) {
		t.Errorf("the copy goes on with the batches %v, and the source has %v", got, want)
	}
	warned := slices.ContainsFunc(report.Warnings, func(w string) bool {
		return strings.Contains(w, "mirroring of a partition has stopped")
	})
	if warned != (m.Stopped != "") {
		t.Errorf("stopped: %q, with the warnings %q", m.Stopped, report.Warnings)
	}
	return m.Stopped != ""
}

// eachBatchDamaged gives check a directory for each batch of original, with a wrong checksum there.
func eachBatchDamaged(t *testing.T, original string, check func(t *testing.T, dir string)) {
	for _, name := range files(t, original, "t-0/*.log") {
		content, err := os.ReadFile(name)
		testutil.Must(t, err)
		for rest := content; len(rest) > 0; {
			checksumAt := len(content) - len(rest) + 18
			var v batch.View
			v, rest, err = batch.Next(rest)
			testutil.Must(t, err)
			t.Run(fmt.Sprint("offset ", v.BaseOffset()), func(t *testing.T) {
				dir := copyOf(t, original)
				edit(t, filepath.Join(dir, "t-0", filepath.Base(name)), flip(checksumAt))
				check(t, dir)
			})
		}
	}
}

func TestRepairOfACopyAddsNoOffset(t *testing.T) {
	t.Parallel()
	original := mirroredDirs(t, false)["stopped"]
	eachBatchDamaged(t, original, func(t *testing.T, dir string) { repairCopy(t, original, dir) })
}

func TestCopyThatHasLostASegmentStops(t *testing.T) {
	t.Parallel()
	original := mirroredDirs(t, false)["stopped"]
	segments := files(t, original, "t-0/*.log")
	if len(segments) < 2 {
		t.Fatalf("the copy has only the segments %v", segments)
	}
	for _, name := range segments {
		t.Run(filepath.Base(name), func(t *testing.T) {
			dir := copyOf(t, original)
			testutil.Must(t, os.Remove(filepath.Join(dir, "t-0", filepath.Base(name))))
			if !repairCopy(t, original, dir) {
				t.Error("the copy goes on")
			}
		})
	}
}

func TestCopyThatIsRepairedFromABackupGoesOn(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	original := mirroredDirs(t, false)["stopped"]
	from := testutil.MemoryDir(t)
	testutil.Must(t, os.Mkdir(filepath.Join(original, "resources"), 0o755))
	_, err := backup.Take(t.Context(), backup.Options{Dir: from, LogDirs: []string{original}})
	testutil.Must(t, err)
	repairFromBackup := func(t *testing.T, dir string, wantStopped bool) {
		report, err := Repair(t.Context(), Options{Dirs: []string{dir}, From: from})
		testutil.Must(t, err)
		m, err := checkpoint.ReadMirror(vfs.OS, filepath.Join(dir, "t-0"))
		testutil.Must(t, err)
		got, want := copiedRecords(t, dir), copiedRecords(t, original)
		if !m.Following() || (m.Stopped != "") != wantStopped || !slices.Equal(got, want) {
			t.Errorf("the copy has the batches %v, want %v; %+v; %+v", got, want, m, report)
		}
	}
	eachBatchDamaged(t, original, func(t *testing.T, dir string) {
		late := copyOf(t, dir)
		repairFromBackup(t, dir, false)
		// A copy that has stopped gets its records back too, for a forced promotion.
		repairFromBackup(t, late, repairCopy(t, original, late))
	})
	t.Run("directory", func(t *testing.T) {
		dir := copyOf(t, original)
		testutil.Must(t, os.RemoveAll(filepath.Join(dir, "t-0")))
		repairFromBackup(t, dir, false)
		s, p := openStore(t, dir, -1)
		defer func() { testutil.Must(t, s.Close(t.Context())) }()
		if p.LastStableOffset() != 30 || p.LogEndOffset() != 73 || p.Mirrored().RecordEpoch() != 2 {
			t.Errorf("the log is stable up to %d, and ends at %d in epoch %d",
				p.LastStableOffset(), p.LogEndOffset(), p.Mirrored().RecordEpoch())
		}
	})
}
