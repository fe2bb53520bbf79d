package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// killedWithJournal leaves a directory on the real file system, whose lock file has a pid. Its
// journal has three blocks of one page in the first half, and the log's file has none of them.
func killedWithJournal(t *testing.T, change ...func(*Options)) *harness {
	t.Helper()
	h := start(t, append(change, func(o *Options) { o.JournalBytes = smallJournal })...)
	h.makeJournals()
	h.s.dirs[0].Commits.Tails.Stop()
	for _, value := range []string{"0", "1", "2"} {
		putWith(t, h.partition("t"), records(value), acksAll)
	}
	h.kill()
	return h
}

func removeHalves(halves ...int) func(dir string) error {
	return func(dir string) (err error) {
		for _, half := range halves {
			err = errors.Join(err, os.Remove(filepath.Join(dir, journal.Names[half])))
		}
		return err
	}
}

// withoutLock also removes the lock file.
func withoutLock(damage func(dir string) error) func(dir string) error {
	return func(dir string) error {
		return errors.Join(damage(dir), os.Remove(filepath.Join(dir, layout.LockName)))
	}
}

func removeHalvesAndEmptyLock(dir string) error {
	return errors.Join(removeHalves(0, 1)(dir), os.Truncate(filepath.Join(dir, layout.LockName), 0))
}

func cutFirstHalf(sizeBytes int64) func(dir string) error {
	return func(dir string) error { return os.Truncate(filepath.Join(dir, journal.Names[0]), sizeBytes) }
}

// zeroFirstHalf overwrites the bytes from one position to another.
func zeroFirstHalf(from, to int) func(dir string) error {
	return func(dir string) error {
		name := filepath.Join(dir, journal.Names[0])
		content, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		clear(content[from:to])
		return os.WriteFile(name, content, 0o644)
	}
}

// emptyWitness leaves a journal whose newest blocks were not noted yet.
func emptyWitness(t *testing.T, fsys vfs.FS) {
	t.Helper()
	succeed(t, vfs.WriteFileAtomic(fsys, "/data/"+vfs.MarkName, "/data", nil))
}

func expectJournalLoss(t *testing.T, err error, reason string) {
	t.Helper()
	if !errors.Is(err, journal.ErrLost) || !strings.Contains(err.Error(), reason) {
		t.Fatalf("want a refusal because %s, got %v", reason, err)
	}
}

// saveJournal returns a function that puts both halves back.
func saveJournal(t *testing.T, dir string) (putBack func()) {
	saved := map[string][]byte{}
	for _, name := range journal.Names {
		content, err := os.ReadFile(filepath.Join(dir, name))
		succeed(t, err)
		saved[name] = content
	}
	return func() {
		for name, content := range saved {
			succeed(t, os.WriteFile(filepath.Join(dir, name), content, 0o644))
		}
	}
}

var journalLosses = map[string]struct {
	damage func(dir string) error
	reason string
}{
	"nothing":           {removeHalves(), ""},
	"only zeros":        {cutFirstHalf(smallJournal - journal.Alignment), ""},
	"both halves":       {removeHalves(0, 1), "kaas-commit-0.journal is missing and kaas-commit-1.journal"},
	"the active half":   {removeHalves(0), "kaas-commit-0.journal is missing"},
	"the other half":    {removeHalves(1), "kaas-commit-1.journal is missing"},
	"all bytes":         {cutFirstHalf(0), "kaas-commit-0.journal is cut short"},
	"between blocks":    {cutFirstHalf(journal.Alignment), "kaas-commit-0.journal is cut short"},
	"inside a header":   {cutFirstHalf(journal.Alignment + 10), "kaas-commit-0.journal is cut short"},
	"inside an entry":   {cutFirstHalf(journal.Alignment + 60), "kaas-commit-0.journal is cut short"},
	"inside of padding": {cutFirstHalf(journal.Alignment + 2000), "kaas-commit-0.journal is cut short"},

	"zeros after the blocks":   {zeroFirstHalf(3*journal.Alignment, smallJournal), ""},
	"zeros for all":            {zeroFirstHalf(0, smallJournal), "lacks blocks"},
	"zeros for a middle block": {zeroFirstHalf(journal.Alignment, 2*journal.Alignment), "lacks blocks"},
	"zeros for the last block": {zeroFirstHalf(2*journal.Alignment, smallJournal), "lacks blocks"},
	"zeros in the last block":  {zeroFirstHalf(2*journal.Alignment+60, smallJournal), "lacks blocks"},
	"zeros and the lock file":  {withoutLock(zeroFirstHalf(0, smallJournal)), "lacks blocks"},

	"only the lock file":                 {withoutLock(removeHalves()), ""},
	"both halves and the lock file":      {withoutLock(removeHalves(0, 1)), "journal is missing"},
	"some blocks and the lock file":      {withoutLock(cutFirstHalf(journal.Alignment)), "is cut short"},
	"both halves and the lock's content": {removeHalvesAndEmptyLock, "journal is missing"},
}

func TestStartWaitsForALostJournal(t *testing.T) {
	t.Parallel()
	for name, c := range journalLosses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := killedWithJournal(t)
			putBack := saveJournal(t, h.o.Dirs[0])
			succeed(t, c.damage(h.o.Dirs[0]))
			if c.reason != "" {
				for range 2 {
					_, err := Open(t.Context(), h.o)
					expectJournalLoss(t, err, c.reason)
				}
				putBack()
			}
			h.open()
			expect(t, h.partition("t"), "0", "1", "2")
		})
	}
}

func TestTakeoverWaitsForALostJournal(t *testing.T) {
	t.Parallel()
	for name, c := range journalLosses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			volume := t.TempDir()
			dir := filepath.Join(volume, "a")
			killedWithJournal(t, incarnationOptions(vfs.OS, dir))
			putBack := saveJournal(t, dir)
			succeed(t, c.damage(dir))
			successor := incarnation(t, vfs.OS, filepath.Join(volume, "b"))
			stage := func() (Staged, error) {
				sealed, err := successor.s.OpenSealed(dir)
				succeed(t, err) // the cleanup may be at work in a directory without partitions
				return successor.s.Stage(t.Context(), successor.dir(), leadAt(1), sealed, "")
			}
			if c.reason != "" {
				_, err := stage()
				expectJournalLoss(t, err, c.reason)
				putBack()
			}
			if staged, err := stage(); err != nil || staged.CopiedBytes != int64(3*len(records("0"))) {
				t.Errorf("want the three batches, got %+v: %v", staged, err)
			}
		})
	}
}

// The blocks behind a damaged one have acknowledged records, whose offsets nothing else names.
func TestDamagedJournalLeavesAGap(t *testing.T) {
	t.Parallel()
	for _, takeover := range []bool{false, true} {
		volume := t.TempDir()
		dir := filepath.Join(volume, "a")
		h := killedWithJournal(t, incarnationOptions(vfs.OS, dir))
		name := filepath.Join(dir, journal.Names[0])
		content, err := os.ReadFile(name)
		succeed(t, err)
		content[journal.Alignment+60] ^= 1
		succeed(t, os.WriteFile(name, content, 0o644))
		var p *Partition
		if takeover {
			p, _ = incarnation(t, vfs.OS, filepath.Join(volume, "b")).takeOver(dir, 1)
		} else {
			h.open()
			p = h.partition("t")
		}
		putBehindGap(t, p, keyed(0, 1000, "a=1"))
	}
}

func TestStartRefusesAnotherJournal(t *testing.T) {
	t.Parallel()
	h := killedWithJournal(t)
	putBackEarlier := saveJournal(t, h.o.Dirs[0])
	h.open()
	h.makeJournals()
	h.s.dirs[0].Commits.Tails.Stop()
	putWith(t, h.partition("t"), records("3"), acksAll)
	h.kill()
	putBack := saveJournal(t, h.o.Dirs[0])
	putBackEarlier()
	for range 2 {
		_, err := Open(t.Context(), h.o)
		expectJournalLoss(t, err, "an earlier run")
	}
	putBack()
	h.open()
	expect(t, h.partition("t"), "0", "1", "2", "3")
}

func TestRenewedLockKeepsTheMark(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.JournalBytes = smallJournal })
	h.makeJournals()
	putWith(t, h.partition("t"), records("0"), acksAll)
	succeed(t, os.Remove(filepath.Join(h.o.Dirs[0], layout.LockName)))
	h.s.dirs[0].RenewLock()
	h.kill()
	succeed(t, removeHalves(0, 1)(h.o.Dirs[0]))
	_, err := Open(t.Context(), h.o)
	expectJournalLoss(t, err, "journal is missing")
}

func TestLockOfADirectoryWithoutAJournalMayBeDeleted(t *testing.T) {
	t.Parallel()
	h := killedWithJournal(t)
	h.o.JournalBytes = -1
	h.open()
	h.kill()
	succeed(t, os.Remove(filepath.Join(h.o.Dirs[0], layout.LockName)))
	h.open()
	expect(t, h.partition("t"), "0", "1", "2")
}

func TestAbsentJournalIsNoLoss(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(dir string) error{
		// Each of them writes its pid and truncates the lock file before it replays the journal.
		"an earlier release was killed after its replay": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, layout.LockName), fmt.Appendln(nil, 1), 0o644)
		},
		"an earlier release stopped, and took no lock": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, layout.CleanShutdownName), nil, 0o644)
		},
		"the directory was emptied except for its lock file": func(dir string) error {
			names, err := filepath.Glob(filepath.Join(dir, "[^.k]*"))
			for _, name := range names {
				err = errors.Join(err, os.RemoveAll(name))
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := killedWithJournal(t)
			succeed(t, errors.Join(leave(h.o.Dirs[0]), removeHalves(0, 1)(h.o.Dirs[0])))
			h.open()
			h.partition("new")
			h.crash()
			if losses := h.s.Losses(); losses.Gaps != 0 {
				t.Errorf("%+v\n%s", losses, h.logs.String())
			}
		})
	}
}
