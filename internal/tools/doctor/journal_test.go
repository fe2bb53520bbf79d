package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// crashedDir is the directory of a killed broker. The journal has records of t-0 and of the others.
func crashedDir(t *testing.T, others ...string) (crashed string) {
	dir := t.TempDir()
	s, p := openStore(t, dir, 1<<20)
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
	t.Parallel()
	crashed := crashedDir(t)
	expectSound(t, check(t, crashed))
	for want, damage := range map[string]func(string) error{
		"is missing":   os.Remove,
		"is cut short": func(name string) error { return os.Truncate(name, journal.Alignment) },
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
