package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/base/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

const journalLossText = "the commit journal was deleted or cut short"

// killedWithJournal leaves a directory on the real file system, whose lock file has a pid. Its
// journal has three blocks of one page in the first half, and the log's file has none of them.
func killedWithJournal(t *testing.T, change ...func(*Options)) *harness {
	t.Helper()
	h := start(t, append(change, func(o *Options) { o.JournalBytes = smallJournal })...)
	h.makeJournals()
	h.s.dirs[0].commits.Tails.Stop()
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

func cutFirstHalf(sizeBytes int64) func(dir string) error {
	return func(dir string) error { return os.Truncate(filepath.Join(dir, journal.Names[0]), sizeBytes) }
}

func expectJournalLoss(t *testing.T, h *harness, reason string) {
	t.Helper()
	said, want := h.logs.String(), 0
	if reason != "" {
		want = 1
	}
	if strings.Count(said, journalLossText) != want || !strings.Contains(said, reason) ||
		h.s.Losses().Gaps != int64(want) {
		t.Errorf("want %d reports of %q, got %+v\n%s", want, reason, h.s.Losses(), said)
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
}

func TestStartReportsALostJournalOnce(t *testing.T) {
	t.Parallel()
	for name, c := range journalLosses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := killedWithJournal(t)
			succeed(t, c.damage(h.o.Dirs[0]))
			h.open()
			expectJournalLoss(t, h, c.reason)
			if c.reason == "" {
				expect(t, h.partition("t"), "0", "1", "2")
			}
			h.crash()
			if losses := h.s.Losses(); losses != (Losses{}) {
				t.Errorf("reported again: %+v", losses)
			}
		})
	}
}

func TestTakeoverReportsALostJournalOnce(t *testing.T) {
	t.Parallel()
	for name, c := range journalLosses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			volume := t.TempDir()
			dir := filepath.Join(volume, "a")
			killedWithJournal(t, incarnationOptions(vfs.OS, dir))
			succeed(t, c.damage(dir))
			successor := incarnation(t, vfs.OS, filepath.Join(volume, "b"))
			sealed, err := successor.s.OpenSealed(dir)
			succeed(t, err)
			expectJournalLoss(t, successor, "") // the cleanup may be at work in a directory without partitions
			for range 2 {
				_, err = successor.s.Stage(t.Context(), successor.dir(), leadAt(1), sealed, "")
				succeed(t, err)
			}
			expectJournalLoss(t, successor, c.reason)
		})
	}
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
			expectJournalLoss(t, h, "")
		})
	}
}
