//go:build power && kernels

package power

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

func TestKernelsKeepSocketsWithinTheMemoryLimit(t *testing.T) {
	testutil.Nightly(t, "it boots two guests")
	for _, series := range []string{"6.12", "6.1"} {
		t.Run(series, func(t *testing.T) { overloadInGuest(t, series, "TestFullSockets", "") })
	}
}

func TestKernelsKeepAllLoadsWithinTheMemoryLimit(t *testing.T) {
	testutil.Nightly(t, "an emulated processor needs minutes for it")
	overloadInGuest(t, "6.12", "TestAllLoadsAtOnce", "-emulated")
}

// overloadInGuest runs a test of e2e/overload under version 2 of cgroups, where the buffers of
// sockets count against the limit. The clients run in the guest too, because QEMU's network has
// buffers of its own.
func overloadInGuest(t *testing.T, series, test, flags string) {
	program := filepath.Join(t.TempDir(), "overload.test")
	build := exec.Command("go", "test", "-c", "-tags", "overload", "-o", program, "../overload")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go test -c: %v: %s", err, output)
	}
	volume := smallVolume("ext4")
	volume.Megabytes = 6000
	g := newGuest(t, series, volume, program)
	// The kernel limits all TCP buffers to a part of the machine's memory, which must not help.
	g.memoryMiB = 4096
	g.cpus = 2
	g.commandTimeout = 20 * time.Minute
	g.boot()
	g.run("mount -t cgroup2 none /sys/fs/cgroup")
	g.run("echo +memory >/sys/fs/cgroup/cgroup.subtree_control")
	g.run("ulimit -n 65536")
	output := g.run("KAAS_NIGHTLY=1 KAAS_BIN=/bin/kaas TMPDIR=/volume " +
		"overload.test -test.v -test.run " + test + " " + flags + "; dmesg | tail -n 3")
	t.Log(output)
	if !strings.Contains(output, "--- PASS: "+test) {
		t.Error("the test in the guest did not pass")
	}
}
