//go:build power && kernels

package power

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// The clients run in the guest too, because QEMU's network has buffers of its own.
func TestKernelsKeepSocketsWithinTheMemoryLimit(t *testing.T) {
	testutil.Nightly(t, "it boots two guests")
	program := filepath.Join(t.TempDir(), "overload.test")
	build := exec.Command("go", "test", "-c", "-tags", "overload", "-o", program, "../overload")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go test -c: %v: %s", err, output)
	}
	for _, series := range []string{"6.12", "6.1"} {
		t.Run(series, func(t *testing.T) {
			g := newGuest(t, series, "ext4", program)
			g.boot()
			g.run("mount -t cgroup2 none /sys/fs/cgroup")
			g.run("echo +memory >/sys/fs/cgroup/cgroup.subtree_control")
			output := g.run("KAAS_NIGHTLY=1 KAAS_BIN=/bin/kaas TMPDIR=/volume " +
				"overload.test -test.v -test.run TestFullSockets; dmesg | tail -n 3")
			t.Log(output)
			if !strings.Contains(output, "--- PASS: TestFullSockets") {
				t.Error("the test in the guest did not pass")
			}
		})
	}
}
