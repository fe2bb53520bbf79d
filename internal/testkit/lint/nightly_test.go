package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// nightlyClone is a repository with only the script and the table of make nightly.
type nightlyClone struct {
	t   *testing.T
	dir string
}

func newNightlyClone(t *testing.T) nightlyClone {
	inRoot(t)
	c := nightlyClone{t, t.TempDir()}
	testutil.Must(t, os.CopyFS(filepath.Join(c.dir, ".ci"), os.DirFS(".ci")))
	c.mustRun("git", "init")
	c.commit()
	return c
}

func (c nightlyClone) run(program string, arguments ...string) (string, error) {
	command := exec.CommandContext(c.t.Context(), program, arguments...)
	command.Dir = c.dir
	output, err := command.CombinedOutput()
	return string(output), err
}

func (c nightlyClone) mustRun(program string, arguments ...string) string {
	c.t.Helper()
	output, err := c.run(program, arguments...)
	if err != nil {
		c.t.Fatalf("%s %v: %v: %s", program, arguments, err, output)
	}
	return output
}

func (c nightlyClone) write(path string) {
	path = filepath.Join(c.dir, path)
	testutil.Must(c.t, os.MkdirAll(filepath.Dir(path), 0o755))
	testutil.Must(c.t, os.WriteFile(path, []byte("changed"), 0o644))
}

func (c nightlyClone) commit() {
	c.mustRun("git", "add", ".")
	c.mustRun("git", "-c", "user.name=test", "-c", "user.email=test@example.com",
		"-c", "commit.gpgsign=false", "commit", "-m", "test")
}

func (c nightlyClone) due(since string) []string {
	return strings.Fields(c.mustRun(".ci/nightly", "--list", "--since", since))
}

func TestNightlyGroupsAreDueByTheirFolders(t *testing.T) {
	t.Parallel()
	c := newNightlyClone(t)
	c.write("tools/model/fence.pml")
	if due := c.due("HEAD"); !slices.Equal(due, []string{"unit"}) {
		t.Errorf("a new file makes %v due, want unit", due)
	}
	c.commit()
	if due := c.due("HEAD~"); !slices.Equal(due, []string{"unit"}) {
		t.Errorf("a committed file makes %v due, want unit", due)
	}
	c.write("docs/dev/testing.md")
	if due := strings.Join(c.due("HEAD"), " "); due != "no group is due since HEAD" {
		t.Errorf("a page for developers gives %q", due)
	}
	for _, folder := range []string{"netio", "codec", "logstore", "broker", "profiles"} {
		c.commit()
		c.write(folder + "/file")
		if due := c.due("HEAD"); !slices.Contains(due, "speed") {
			t.Errorf("%s is on the data path, and makes only %v due", folder, due)
		}
	}
	for _, since := range []string{"", "no-such-branch"} {
		output, err := c.run(".ci/nightly", "--list", "--since", since)
		if err == nil || !strings.Contains(output, "commit") {
			t.Errorf("--since %q: %v: %s", since, err, output)
		}
	}
}

func TestNightlyRefusesAMistypedLine(t *testing.T) {
	t.Parallel()
	c := newNightlyClone(t)
	table := []byte("group unit\n  mkae test\n")
	testutil.Must(t, os.WriteFile(filepath.Join(c.dir, ".ci/groups.txt"), table, 0o644))
	output, err := c.run(".ci/nightly", "--list")
	if err == nil || !strings.Contains(output, "2:  mkae test") {
		t.Errorf("got %v: %s", err, output)
	}
}

// A folder that was renamed would never make its groups due again.
func TestNightlyGroupsNameOnlyFoldersThatExist(t *testing.T) {
	t.Parallel()
	inRoot(t)
	table, err := os.ReadFile(".ci/groups.txt")
	testutil.Must(t, err)
	for line := range strings.Lines(string(table)) {
		folders, found := strings.CutPrefix(line, "  folders ")
		if !found {
			continue
		}
		for _, pathspec := range strings.Fields(folders) {
			pattern := strings.TrimPrefix(strings.TrimPrefix(pathspec, ":!"), ":(glob)")
			matches, err := filepath.Glob(pattern)
			if err != nil || len(matches) == 0 {
				t.Errorf(".ci/groups.txt names %s, which matches nothing: %v", pathspec, err)
			}
		}
	}
}
