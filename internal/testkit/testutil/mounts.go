package testutil

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"
)

// TwoMounts returns two paths of one empty directory. Under e2e/sshfs/run each has caches of its
// own, like the mounts of two machines. Otherwise they are the same local path.
func TwoMounts(t testing.TB) (a, b string) {
	t.Helper()
	mounts := filepath.SplitList(os.Getenv("KAAS_TEST_MOUNTS"))
	if len(mounts) < 2 {
		dir := t.TempDir()
		return dir, dir
	}
	name := rand.Text()
	Must(t, os.Mkdir(filepath.Join(mounts[0], name), 0o755))
	return filepath.Join(mounts[0], name), filepath.Join(mounts[1], name)
}
