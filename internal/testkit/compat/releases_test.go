//go:build compat

package compat

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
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

// newestBinary returns the newest release in make nightly. Otherwise the current binary stands in
// for it, because a release takes minutes to build.
func newestBinary(t *testing.T) string {
	t.Helper()
	return program(t, testutil.Size("KAAS_BIN", "KAAS_RELEASED_BIN"))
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

// building keeps parallel tests from writing the same checkout.
var building sync.Mutex

// build extracts a commit to checkoutOf and returns its binary. That takes minutes, so it is only
// for nightly tests that need this very release.
func build(t *testing.T, commit string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Fatalf("the released commit %s is not in this clone (%v): run git fetch --unshallow", commit, err)
	}
	dir := checkoutOf(t, commit)
	if _, err := os.Stat(dir); err != nil {
		testutil.Must(t, os.MkdirAll(filepath.Dir(dir), 0o755))
		unfinished, archive := value(os.MkdirTemp(filepath.Dir(dir), "new-"))(t), filepath.Join(t.TempDir(), "source.tar")
		run(t, root, "git", "archive", "-o", archive, commit)
		run(t, unfinished, "tar", "-xf", archive)
		testutil.Must(t, os.Rename(unfinished, dir))
	}
	run(t, dir, "go", "build", "-o", ".", "./cmd/...")
	return filepath.Join(dir, "kaas")
}

// checkoutOf is a fixed path, so that the build cache serves later runs, also without -trimpath.
func checkoutOf(t *testing.T, commit string) string {
	return filepath.Join(value(os.UserCacheDir())(t), "kaas", "releases", commit)
}

// releaseToWrite skips the test unless make compat-release runs it. It returns the release's binary.
func releaseToWrite(t *testing.T) string {
	t.Helper()
	if *release == "" {
		t.Skip("make compat-release runs it")
	}
	return build(t, *release)
}
