//go:build compat

package compat

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

const root = "../../.."

// program returns the path in an environment variable that make compat sets.
func program(t *testing.T, variable string) string {
	t.Helper()
	path := os.Getenv(variable)
	if path == "" {
		t.Fatalf("%s is not set: run make compat", variable)
	}
	return path
}

func releases(t *testing.T) (commits []string) {
	t.Helper()
	entries, err := os.ReadDir("testdata")
	testutil.Must(t, err)
	for _, entry := range entries {
		commits = append(commits, entry.Name())
	}
	if len(commits) == 0 {
		t.Fatal("testdata names no release")
	}
	return commits
}

func newestRelease(t *testing.T) string {
	t.Helper()
	all := releases(t)
	hash := run(t, root, "git", append([]string{"rev-list", "-1", "--topo-order"}, all...)...)
	for _, commit := range all {
		if strings.HasPrefix(hash, commit) {
			return commit
		}
	}
	t.Fatalf("%s is none of the releases %v", hash, all)
	return ""
}

// releasesToBuild returns the newest release, or all in make nightly. Each takes minutes to build,
// and the newest has passed the same tests against those before it. Tests of stored data need no
// build, and always take all releases.
func releasesToBuild(t *testing.T) []string {
	t.Helper()
	return testutil.Size([]string{newestRelease(t)}, releases(t))
}

// run returns the standard output of a command that must succeed.
func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	command := exec.Command(name, args...)
	command.Dir, command.Stderr = dir, &stderr
	command.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -buildvcs=false")
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, &stderr)
	}
	return string(out)
}

// checkout extracts a commit and builds it. It returns the directory and the binary.
func checkout(t *testing.T, commit string) (dir, binary string) {
	t.Helper()
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Fatalf("the released commit %s is not in this clone (%v): run git fetch --unshallow", commit, err)
	}
	// A fixed path lets the build cache serve later runs, also without -trimpath.
	dir = filepath.Join(value(os.UserCacheDir())(t), "kaas", "releases", commit)
	if _, err := os.Stat(dir); err != nil {
		testutil.Must(t, os.MkdirAll(filepath.Dir(dir), 0o755))
		unfinished, archive := value(os.MkdirTemp(filepath.Dir(dir), "new-"))(t), filepath.Join(t.TempDir(), "source.tar")
		run(t, root, "git", "archive", "-o", archive, commit)
		run(t, unfinished, "tar", "-xf", archive)
		testutil.Must(t, os.Rename(unfinished, dir))
	}
	run(t, dir, "go", "build", "-o", ".", "./cmd/...")
	return dir, filepath.Join(dir, "kaas")
}

// surface lists what the source in dir promises, with that source's own lister if it has one.
func surface(t *testing.T, dir, binary string) []string {
	t.Helper()
	places := []string{"./internal/compat/surface", "./internal/testkit/compat/surface"}
	at := slices.IndexFunc(places, func(place string) bool {
		_, err := os.Stat(filepath.Join(dir, place))
		return err == nil
	})
	if at < 0 {
		at = 0
		testutil.Must(t, os.MkdirAll(filepath.Join(dir, places[at]), 0o755))
		run(t, ".", "cp", "surface/main.go", filepath.Join(dir, places[at]))
	}
	return strings.Split(strings.TrimSpace(run(t, dir, "go", "run", places[at], binary)), "\n")
}

// exportData writes the exported names of the module in dir to a file, for apidiff.
func exportData(t *testing.T, dir string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "api")
	run(t, dir, program(t, "APIDIFF_BIN"), "-m", "-w", file, "kaas")
	return file
}

// concernsKaastest reports whether a line of apidiff is about the one package that users import.
func concernsKaastest(change string) bool {
	return strings.HasPrefix(change, "- ./kaastest.") || strings.HasPrefix(change, "- package kaas/kaastest:")
}

func TestOnlyKaastestIsPromised(t *testing.T) {
	for change, want := range map[string]bool{
		"- ./kaastest.Start: removed\n":              true,
		"- ./kaastest.(*Broker).Addr: removed\n":     true,
		"- package kaas/kaastest: removed\n":         true,
		"- ./netio.(*Conn).ResponseBytes: removed\n": false,
	} {
		if concernsKaastest(change) != want {
			t.Errorf("%q: want %v", change, want)
		}
	}
}

// withdrawn are the released items that are gone on purpose. Each has a step in docs/upgrade.md.
var withdrawn = []string{"log.mapped.appends.enable", "kaas_log_window_asks_total"}

func isWithdrawn(item string) bool {
	return slices.ContainsFunc(strings.Fields(item), func(word string) bool { return slices.Contains(withdrawn, word) })
}

func TestInterfaceOnlyGrows(t *testing.T) {
	t.Parallel()
	current, exported := surface(t, root, program(t, "KAAS_BIN")), exportData(t, root)
	for _, commit := range releasesToBuild(t) {
		dir, binary := checkout(t, commit)
		t.Run(commit+"/lists", func(t *testing.T) {
			counts := map[string]int{}
			for _, item := range surface(t, dir, binary) {
				counts[strings.Fields(item)[0]]++
				if !slices.Contains(current, item) && !isWithdrawn(item) {
					t.Errorf("released and now missing: %s", item)
				}
			}
			for _, kind := range []string{"command", "flag", "key", "metric", "route", "field", "api", "target"} {
				if counts[kind] == 0 {
					t.Errorf("no %s was found in the release", kind)
				}
			}
			t.Log(counts)
		})
		t.Run(commit+"/go", func(t *testing.T) {
			t.Parallel()
			for change := range strings.Lines(run(t, root, program(t, "APIDIFF_BIN"), "-m", "-incompatible", exportData(t, dir), exported)) {
				if concernsKaastest(change) {
					t.Errorf("incompatible change of an exported Go name: %s", change)
				}
			}
		})
	}
}
