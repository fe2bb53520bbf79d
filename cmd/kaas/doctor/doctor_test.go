package doctor

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

var topicID = [16]byte{1, 2, 3}

func copyOf(t *testing.T, dir string) string {
	to := testutil.MemoryDir(t)
	testutil.Must(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

func openStore(t *testing.T, dir string, journalBytes int64) (*logstore.Store, *logstore.Partition) {
	t.Helper()
	s, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{dir}, JournalBytes: journalBytes, ProbeIntervalMs: -1})
	testutil.Must(t, err)
	config := logstore.DefaultConfig()
	config.SegmentBytes, config.IndexIntervalBytes, config.RetentionMs = 900, 150, -1
	p, err := s.Ensure("t", topicID, 0, config)
	testutil.Must(t, err)
	return s, p
}

func appendBatch(t *testing.T, p *logstore.Partition, b []byte, origin logstore.Origin) {
	t.Helper()
	r, err := p.AppendRecords(b, logstore.AppendOptions{LeaderEpoch: p.LeaderEpoch(), Origin: origin})
	testutil.Must(t, err)
	done := make(chan error, 1)
	p.WhenCommitted(&logstore.Waiter{Offset: r.LastOffset + 1, Done: func(_ *logstore.Waiter, err error) { done <- err }})
	testutil.Must(t, <-done)
}

// fill writes plain batches and the transactions of two producers, which span segments.
func fill(t *testing.T, p *logstore.Partition) {
	sequences := map[int64]int32{}
	for _, step := range strings.Fields("p 1 2 1c p 1 1a 2 p 1 2a 1 1c 2 p 1 2c 1a p 1 2 1c p 2a 1 p 1c p") {
		id := int64(step[0] - '0')
		if len(step) == 2 {
			appendBatch(t, p, batch.EndTxnMarker(nil, id, 0, step[1] == 'c', 0, 1000), logstore.OriginCoordinator)
			continue
		}
		b := batch.Builder{}
		if step != "p" {
			b = batch.Builder{Transactional: true, HasProducer: true, ProducerID: id, BaseSequence: sequences[id]}
			sequences[id] += 2
		}
		b.Append(1000, nil, []byte("first value"))
		b.Append(1001, nil, []byte("second value"))
		built, err := b.Build(nil)
		testutil.Must(t, err)
		appendBatch(t, p, built, logstore.OriginClient)
	}
}

func stoppedDir(t *testing.T) string {
	dir := testutil.MemoryDir(t)
	s, p := openStore(t, dir, -1)
	fill(t, p)
	testutil.Must(t, s.Close(t.Context()))
	return dir
}

// readCommitted opens the directory as a broker does, and returns the offsets that a read_committed consumer gets.
func readCommitted(t *testing.T, dir string) (offsets []int64, end int64) {
	t.Helper()
	s, p := openStore(t, dir, -1)
	defer func() { testutil.Must(t, s.Close(t.Context())) }()
	if end = p.LogEndOffset(); p.LastStableOffset() != end {
		t.Fatalf("the last stable offset is %d, the log ends at %d", p.LastStableOffset(), end)
	}
	pending, err := p.Reader().Aborted(nil, 0, end, nil)
	testutil.Must(t, err)
	aborted := map[int64]bool{}
	for next := p.LogStartOffset(); next < end; {
		slice, err := p.Reader().Read(logstore.ReadRequest{
			Offset:      next,
			MaxBytes:    1,
			MinOneBatch: true,
			Isolation:   logstore.ReadCommitted,
		})
		testutil.Must(t, err)
		v := make(batch.View, slice.Len)
		_, err = syscall.Pread(slice.FD, v, slice.Offset)
		slice.Release()
		testutil.Must(t, err)
		testutil.Must(t, v.Validate())
		pending = slices.DeleteFunc(pending, func(a logstore.AbortedTxn) bool {
			aborted[a.ProducerID] = aborted[a.ProducerID] || a.FirstOffset <= v.LastOffset()
			return a.FirstOffset <= v.LastOffset()
		})
		if v.IsControl() {
			aborted[v.ProducerID()] = aborted[v.ProducerID()] && v[batch.HeaderBytes+8] == 1 // only an abort marker ends it
		} else if v.RecordCount() > 0 && !aborted[v.ProducerID()] {
			offsets = append(offsets, v.BaseOffset(), v.LastOffset())
		}
		next = v.LastOffset() + 1
	}
	return offsets, end
}

// tree describes everything below dir, with its times.
func tree(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	testutil.Must(t, filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		testutil.Must(t, err)
		var content []byte
		if !e.IsDir() {
			content, err = vfs.ReadFile(vfs.OS, name, 1<<30)
			testutil.Must(t, err)
		}
		var st syscall.Stat_t
		err = syscall.Stat(name, &st)
		if e.IsDir() {
			st.Atim = syscall.Timespec{} // this walk sets it
		}
		all[name] = fmt.Sprint(st.Ino, st.Mode, st.Atim, st.Mtim, st.Ctim) + string(content)
		return err
	}))
	return all
}

func check(t *testing.T, dir string) *Report {
	t.Helper()
	before := tree(t, dir)
	report, err := Check(t.Context(), Options{Dirs: []string{dir}})
	testutil.Must(t, err)
	if !maps.Equal(before, tree(t, dir)) {
		t.Fatal("the check has changed the directory")
	}
	return report
}

func expectSound(t *testing.T, report *Report) {
	t.Helper()
	if report.Count(Note) != len(report.Findings) || report.Partitions == 0 {
		t.Fatalf("%d partitions, findings %+v", report.Partitions, report.Findings)
	}
}

func repair(t *testing.T, dir string) *Report {
	t.Helper()
	report, err := Repair(t.Context(), Options{Dirs: []string{dir}})
	testutil.Must(t, err)
	expectSound(t, report)
	return report
}

func edit(t *testing.T, name string, change func([]byte) []byte) []byte {
	b, err := os.ReadFile(name)
	testutil.Must(t, err)
	b = change(b)
	testutil.Must(t, os.WriteFile(name, b, 0o644))
	return b
}

func flip(at int) func([]byte) []byte {
	return func(b []byte) []byte { b[(at+len(b))%len(b)] ^= 0x10; return b }
}

func files(t *testing.T, dir, pattern string) []string {
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(names) == 0 {
		t.Fatalf("no %s: %v", pattern, err)
	}
	return names
}

func expectRecords(t *testing.T, dir string, want []int64, wantEnd int64, lost ...Loss) {
	t.Helper()
	want = slices.DeleteFunc(slices.Clone(want), func(offset int64) bool {
		return slices.ContainsFunc(lost, func(l Loss) bool { return l.FirstOffset <= offset && offset <= l.LastOffset })
	})
	if got, end := readCommitted(t, dir); !slices.Equal(got, want) || end != wantEnd {
		t.Fatalf("after losing %v:\nread %v up to %d\nwant %v up to %d", lost, got, end, want, wantEnd)
	}
}

func TestDamageAtManyPositions(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	original := stoppedDir(t)
	expectSound(t, check(t, original))
	want, end := readCommitted(t, original)
	sampled := testutil.Sample(t, 11)
	for _, name := range files(t, original, "t-0/*.log") {
		content, err := os.ReadFile(name)
		testutil.Must(t, err)
		for rest := content; len(rest) > 0; {
			position := len(content) - len(rest)
			var v batch.View
			v, rest, err = batch.Next(rest)
			testutil.Must(t, err)
			// The base offset, the length twice and the magic are outside the checksum, and cost no record.
			for _, field := range []int{7, 8, 11, 16, 26, len(v) - 1} {
				if !sampled() {
					continue
				}
				t.Run(fmt.Sprint(v.BaseOffset(), "+", field), func(t *testing.T) {
					dir := copyOf(t, original)
					log := filepath.Join(dir, "t-0", filepath.Base(name))
					damaged := edit(t, log, flip(position+field))
					link := filepath.Join(testutil.MemoryDir(t), "link")
					testutil.Must(t, os.Link(log, link))
					if f := check(t, dir).Findings; len(f) != 1 || f[0].File != log || f[0].Position != int64(position) || f[0].Offset != v.BaseOffset() {
						t.Fatalf("findings %+v", f)
					}
					var lost []Loss
					if field > 16 {
						lost = []Loss{{filepath.Dir(log), v.BaseOffset(), v.LastOffset()}}
					}
					report := repair(t, dir)
					if !slices.Equal(report.Lost, lost) || len(report.Warnings) > 0 {
						t.Errorf("lost %v, want %v; warnings %v", report.Lost, lost, report.Warnings)
					}
					for _, kept := range []string{link, filepath.Join(report.Copies[0], "t-0", filepath.Base(name))} {
						if b, err := os.ReadFile(kept); err != nil || !bytes.Equal(b, damaged) {
							t.Errorf("%s is not the damaged file: %v", kept, err)
						}
					}
					expectRecords(t, dir, want, end, lost...)
					expectSound(t, check(t, dir))
				})
			}
		}
	}
}

func TestOtherDamage(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	original := stoppedDir(t)
	want, end := readCommitted(t, original)
	zeros := func(b []byte) []byte { clear(b[130:480]); return b }
	cut := func(b []byte) []byte { return b[:len(b)-30] }
	for i, c := range []struct {
		pattern string
		change  func([]byte) []byte // nil removes the file
	}{
		{"t-0/*.log", zeros}, {"t-0/*.log", cut}, {"t-0/*.log", nil},
		{"t-0/*.index", flip(-1)}, {"t-0/*.index", nil}, {"t-0/*.timeindex", flip(6)}, {"t-0/*.kaas-sums", flip(20)},
		{"t-0/*.txnindex", flip(17)}, {"t-0/*.txnindex", nil}, {"t-0/*.kaas-txnindex", flip(3)}, {"t-0/*.snapshot", flip(12)},
		{"t-0/partition.metadata", flip(15)}, {"t-0/leader-epoch-checkpoint", flip(4)},
		{layout.RecoveryPointName, flip(8)}, {layout.EndStateName, flip(8)}, {layout.InventoryName, flip(8)}, {checkpoint.ProducerIDsName, flip(2)},
	} {
		for _, name := range files(t, original, c.pattern) {
			name = strings.TrimPrefix(name, original)
			t.Run(fmt.Sprint(i, name), func(t *testing.T) {
				dir := copyOf(t, original)
				if c.change == nil {
					testutil.Must(t, os.Remove(dir+name))
				} else {
					edit(t, dir+name, c.change)
				}
				if report := check(t, dir); report.Count(Fault) == 0 {
					t.Fatalf("no fault: %+v", report.Findings)
				}
				lost := repair(t, dir).Lost
				if strings.HasSuffix(name, ".log") != (len(lost) > 0) {
					t.Errorf("lost %v", lost)
				}
				expectRecords(t, dir, want, end, lost...)
			})
		}
	}
}

func TestRepairSurvivesAnInterruptionAtEveryStep(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	want, end := readCommitted(t, original)
	edit(t, files(t, original, "t-0/*.log")[1], flip(300))
	lost := repair(t, copyOf(t, original)).Lost
	sampled := testutil.Sample(t, 11)
	for steps, finished := 0, false; !finished; steps++ {
		if !sampled() {
			continue
		}
		dir, left := copyOf(t, original), steps
		_, err := Repair(t.Context(), Options{Dirs: []string{dir}, fs: &vfs.Faulty{FS: vfs.OS, Before: func(vfs.Op) error {
			if left--; left < 0 {
				return syscall.EIO
			}
			return nil
		}}})
		if finished = left >= 0; finished != (err == nil) {
			t.Fatalf("after %d steps: %v", steps, err)
		}
		repair(t, dir)
		expectRecords(t, dir, want, end, lost...)
	}
}

func TestSetAsideBatchesComeBack(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	want, end := readCommitted(t, original)
	for i := range files(t, original, "t-0/*.log") {
		dir := copyOf(t, original)
		edit(t, files(t, dir, "t-0/*.log")[i], flip(70))
		testutil.Must(t, vfs.RemoveIfExists(vfs.OS, filepath.Join(dir, layout.CleanShutdownName), filepath.Join(dir, layout.RecoveryPointName)))
		s, _ := openStore(t, dir, -1)
		testutil.Must(t, s.Close(t.Context()))
		files(t, dir, "t-0/*.damaged")
		lost := repair(t, dir).Lost
		if len(lost) != 1 || lost[0].LastOffset-lost[0].FirstOffset > 1 {
			t.Fatalf("segment %d: lost %v", i, lost)
		}
		expectRecords(t, dir, want, end, lost...)
	}
}

func TestRunningAndCrashedBroker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, p := openStore(t, dir, 1<<20)
	fill(t, p)
	report, err := Check(t.Context(), Options{Dirs: []string{dir}})
	testutil.Must(t, err)
	expectSound(t, report)
	if _, err := Repair(t.Context(), Options{Dirs: []string{dir}}); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("a repair beside a broker: %v", err)
	}
	var crashed string
	testutil.Eventually(t, func() error { // the store renames files meanwhile
		crashed = testutil.MemoryDir(t)
		return os.CopyFS(crashed, os.DirFS(dir))
	})
	testutil.Must(t, s.Close(t.Context()))
	want, end := readCommitted(t, dir)
	files(t, crashed, "*.journal")
	logs := files(t, crashed, "t-0/*.log")
	active := logs[len(logs)-1]
	testutil.Must(t, os.WriteFile(active, nil, 0o644))
	whole, err := os.ReadFile(filepath.Join(dir, "t-0", filepath.Base(active)))
	testutil.Must(t, err)
	for _, tail := range [][]byte{append(whole[:len(whole):len(whole)], make([]byte, 5000)...), append(whole[:len(whole):len(whole)], whole[:70]...), whole[:len(whole)-40]} {
		testutil.Must(t, os.WriteFile(active, tail, 0o644))
		expectSound(t, check(t, crashed))
	}
	// The journal has the only copy of a missing segment's records.
	lacking := copyOf(t, crashed)
	removeSegment(t, filepath.Join(lacking, "t-0", filepath.Base(active)))
	started := copyOf(t, lacking)
	if report := repair(t, lacking); len(report.Lost) != 1 || !strings.Contains(fmt.Sprint(report.Warnings), "commit journal") {
		t.Errorf("a missing segment: lost %v, warnings %q", report.Lost, report.Warnings)
	}
	readCommitted(t, started)
	byStart, byRepair := files(t, started, "t-0/*.damaged")[0], files(t, lacking, "t-0/*.damaged")[0] // the names have checksums
	kept, err := os.ReadFile(byRepair)
	testutil.Must(t, err)
	if len(kept) == 0 || filepath.Base(byRepair) != filepath.Base(byStart) {
		t.Errorf("%d bytes are set aside in %s, and a start writes %s", len(kept), byRepair, byStart)
	}
	for v, rest, err := batch.Next(kept); err == nil; v, rest, err = batch.Next(rest) {
		if !bytes.Contains(whole, v) {
			t.Errorf("the batch at offset %d is not the segment's", v.BaseOffset())
		}
	}
	broken := copyOf(t, crashed)
	edit(t, files(t, broken, "*.journal")[0], flip(50))
	if f := check(t, broken).Findings; !slices.ContainsFunc(f, func(f Finding) bool { return f.Kind == kindJournal }) {
		t.Errorf("a damaged journal: %+v", f)
	}
	edit(t, logs[0], flip(70))
	expectRecords(t, crashed, want, end, repair(t, crashed).Lost...)
}

func TestReleasedDataIsSound(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for _, archive := range files(t, "../../../internal/testkit/compat/testdata", "*/*.tar.gz") {
		dir := testutil.MemoryDir(t)
		testutil.Must(t, exec.Command("tar", "-xzf", archive, "-C", dir).Run())
		dir = filepath.Join(dir, "data")
		if filepath.Base(archive) == "damaged.tar.gz" {
			if len(check(t, dir).Findings) == 0 {
				t.Errorf("%s has no findings", archive)
			}
			continue
		}
		expectSound(t, check(t, dir))
		if strings.HasPrefix(filepath.Base(archive), "cluster-") {
			continue // its resources are in Kubernetes
		}
		for _, name := range []string{"broken.yaml", "capitals.YML"} {
			manifest := filepath.Join(dir, layout.ResourcesName, name)
			testutil.Must(t, os.WriteFile(manifest, []byte("kind: [\n"), 0o644))
			if f := check(t, dir).Findings; !slices.ContainsFunc(f, func(f Finding) bool { return f.File == manifest && f.Severity == Fault }) {
				t.Errorf("a broken manifest: %+v", f)
			}
		}
	}
}

func TestLogWithAnEpochInItsName(t *testing.T) {
	t.Parallel()
	dir := stoppedDir(t)
	name := strings.TrimSuffix(files(t, dir, "*/*.log")[0], ".log") + ".3.log"
	testutil.Must(t, os.WriteFile(name, []byte("foreign"), 0o644))
	readCommitted(t, dir) // a start leaves it in place
	found := check(t, dir).Findings
	if len(found) != 1 || found[0].File != name || !strings.HasPrefix(found[0].Remedy, "Move it out") {
		t.Fatalf("findings %+v", found)
	}
	testutil.Must(t, os.Rename(name, filepath.Join(testutil.MemoryDir(t), "moved")))
	expectSound(t, check(t, dir))
}

func TestOtherDirectoriesAreRefused(t *testing.T) {
	t.Parallel()
	empty := t.TempDir()
	for _, dir := range []string{empty, filepath.Join(empty, "missing")} {
		if _, err := Repair(t.Context(), Options{Dirs: []string{dir}}); err == nil || !strings.Contains(err.Error(), dir) || len(tree(t, empty)) != 1 {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
