package doctor

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
)

// awaitJournal appends until a commit has used the journal. That is created in the background, and
// the commits before it sync the log instead.
func awaitJournal(t *testing.T, dir string, p *logstore.Partition) {
	testutil.Eventually(t, func() error {
		var b batch.Builder
		b.Append(1000, nil, []byte("value"))
		built, err := b.Build(nil)
		testutil.Must(t, err)
		appendBatch(t, p, built, logstore.OriginClient)
		c, err := journal.Load(vfs.OS, dir, math.MaxUint64)
		if c == nil {
			return errors.Join(errors.New("there is no journal"), err)
		}
		if !c.Has("t", 0) {
			err = errors.New("the journal has no record")
		}
		return errors.Join(err, c.Close())
	})
}

// crashedDir is the directory of a killed broker. The journal has records of t-0 and of the others.
func crashedDir(t *testing.T, others ...string) (crashed string) {
	dir := t.TempDir()
	s, p := openStore(t, dir, 1<<20)
	awaitJournal(t, dir, p)
	fill(t, p)
	for _, topic := range others {
		other, err := s.Ensure(topic, [16]byte{9}, 0, logstore.DefaultConfig())
		testutil.Must(t, err)
		fill(t, other)
	}
	testutil.Eventually(t, func() error { // the store renames files meanwhile
		crashed = testutil.MemoryDir(t)
		return os.CopyFS(crashed, os.DirFS(dir))
	})
	testutil.Must(t, s.Close(t.Context()))
	return crashed
}

func TestLostJournalIsAFault(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	crashed := crashedDir(t)
	expectSound(t, check(t, crashed))
	for want, damage := range map[string]func(string) error{
		"is missing":   os.Remove,
		"is cut short": func(name string) error { return os.Truncate(name, journal.Alignment) },
		"lacks blocks": func(name string) error {
			content, err := os.ReadFile(name)
			testutil.Must(t, err)
			clear(content)
			return os.WriteFile(name, content, 0o644)
		},
		"is from another directory": func(name string) error {
			content, err := os.ReadFile(filepath.Join(crashedDir(t), journal.Names[0]))
			testutil.Must(t, err)
			return os.WriteFile(name, content, 0o644)
		},
	} {
		dir := copyOf(t, crashed)
		half := filepath.Join(dir, journal.Names[0])
		testutil.Must(t, damage(half))
		reports := func(f Finding) bool {
			return f.Severity == Fault && f.File == half && strings.Contains(f.Message, want)
		}
		if found := check(t, dir).Findings; !slices.ContainsFunc(found, reports) {
			t.Errorf("no fault says that %s %s: %+v", half, want, found)
		}

		accepted := copyOf(t, dir)
		if warnings := repair(t, accepted).Warnings; !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("no warning says that the journal %s: %q", want, warnings)
		}
		expectSound(t, check(t, accepted))
		if left, err := filepath.Glob(filepath.Join(accepted, "*.journal")); len(left) > 0 || err != nil {
			t.Errorf("a start would report the rest of the journal as damaged: %v, %v", left, err)
		}
		s, p := openStore(t, accepted, 1<<20)
		if !p.Reader().InRange(p.LogEndOffset()+1_000_000) || p.LeaderEpoch() == 0 {
			t.Errorf("the log goes on in epoch %d with the gaps %+v", p.LeaderEpoch(), p.Gaps().List())
		}
		testutil.Must(t, s.Close(t.Context()))

		// A repair of a partition removes the journal, so it is the last to know.
		edit(t, files(t, dir, "t-0/*.log")[0], flip(70))
		lock, err := os.Stat(filepath.Join(dir, layout.LockName))
		testutil.Must(t, err)
		if warnings := repair(t, dir).Warnings; !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("no warning says that %s %s: %q", half, want, warnings)
		}
		expectSound(t, check(t, dir))
		if after, err := os.Stat(filepath.Join(dir, layout.LockName)); err != nil || !os.SameFile(lock, after) {
			t.Errorf("the repair has replaced the file that it had locked: %v", err)
		}
	}
}

// A repair removes the journal. What that has of a deleted segment or partition must be kept and
// reported as by a start, also if the repair is about another partition.
func TestRepairKeepsJournaledRecordsWithoutASegment(t *testing.T) {
	t.Parallel()
	crashed := crashedDir(t, "u")
	for name, deleted := range map[string]func(logs []string) []string{
		"first segment": func(logs []string) []string { return logs[:1] },
		"inner segment": func(logs []string) []string { return logs[1:2] },
		"last segment":  func(logs []string) []string { return logs[len(logs)-1:] },
		"all segments":  func(logs []string) []string { return logs },
		"directory":     func([]string) []string { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := copyOf(t, crashed)
			edit(t, files(t, dir, "u-0/*.log")[0], flip(70))
			testutil.Must(t, os.WriteFile(filepath.Join(dir, "u-0", checkpoint.EpochsName), []byte("x"), 0o644))
			logs := deleted(files(t, dir, "t-0/*.log"))
			for _, log := range logs {
				removeSegment(t, log)
			}
			if logs == nil {
				testutil.Must(t, os.RemoveAll(filepath.Join(dir, "t-0")))
			}
			journaled := journaledBatches(t, dir)
			report, err := Repair(t.Context(), Options{Dirs: []string{dir}})
			testutil.Must(t, err)
			end := expectKept(t, dir, journaled, report)
			s, p := openStore(t, dir, -1)
			if p.LogEndOffset() != end {
				t.Errorf("the next offset is %d, and the journal had reached %d", p.LogEndOffset(), end)
			}
			testutil.Must(t, s.Close(t.Context()))
		})
	}
}

// expectKept looks for each batch in the log of t-0, or in a file that a warning names. It returns
// the offset after the last one.
func expectKept(t *testing.T, dir string, batches []byte, report *Report) (end int64) {
	t.Helper()
	var stored []byte
	for _, pattern := range []string{"t-0/*.log", "t-0*/*.damaged"} {
		names, err := filepath.Glob(filepath.Join(dir, pattern))
		testutil.Must(t, err)
		for _, name := range names {
			content, err := os.ReadFile(name)
			testutil.Must(t, err)
			stored = append(stored, content...)
			if filepath.Ext(name) != ".log" && !strings.Contains(fmt.Sprint(report.Warnings), name) {
				t.Errorf("no warning names %s: %q", name, report.Warnings)
			}
		}
	}
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		end = v.LastOffset() + 1
		if !bytes.Contains(stored, v) {
			t.Errorf("the batch at offset %d is in no file", v.BaseOffset())
		}
	}
	return end
}

func journaledBatches(t *testing.T, dir string) []byte {
	c, err := journal.Load(vfs.OS, dir, math.MaxUint64)
	testutil.Must(t, err)
	batches, err := c.Of("t", 0, topicID).Records(0, math.MaxInt64)
	testutil.Must(t, errors.Join(err, c.Close()))
	return batches
}

func TestRepairKeepsJournaledRecordsOfAnUncheckedPartition(t *testing.T) {
	t.Parallel()
	dir := crashedDir(t, "u")
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "u-0", checkpoint.EpochsName), []byte("x"), 0o644))
	logs := files(t, dir, "t-0/*.log")
	journaled := journaledBatches(t, dir)
	removeSegment(t, logs[len(logs)-1])
	unreadable := remotelog.Path(filepath.Join(dir, "t-0"))
	testutil.Must(t, os.Symlink(unreadable, unreadable))
	report, err := Repair(t.Context(), Options{Dirs: []string{dir}})
	testutil.Must(t, err)
	files(t, dir, "t-0/*.damaged")
	expectKept(t, dir, journaled, report)
}
