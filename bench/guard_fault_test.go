//go:build guard

package bench

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
)

// TestGuardCatches compares the broker with a build that has the tag guardtest, and so the fault
// that KAAS_GUARD_FAULT names. Each fault must fail its own rows, among those of --steady-only.
// Not parallel: the fault goes by the environment.
func TestGuardCatches(t *testing.T) {
	dir := t.TempDir()
	build := func(name, tags, flags string) string {
		path := filepath.Join(dir, name)
		// With make's GOFLAGS, only the packages that depend on guardtest are compiled again.
		command := exec.Command("go", "build", "-tags", tags, "-ldflags", flags, "-o", path, "../cmd/kaas")
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return path
	}
	o := guardOptions{Rounds: 1, SteadyOnly: true, BaseName: "the build without faults",
		Base:             build("base", "", "-s -w"),
		BaseInstrumented: build("base-instrumented", "", "-w"),
		Instrumented:     build("instrumented", "guardtest", "-w"),
		options:          options{Broker: build("kaas", "guardtest", "-s -w"), DataParent: dir}}
	for _, c := range []struct{ fault, gates, words string }{
		{"", "", ""},
		{"copy", "instructions", "instructions, produce and fetch, 64 KB"},
		{"allocation", "allocations", "allocations, produce, small: "},
		{"syscall", "syscalls", "getppid"},
		{"write", "syscalls", "syscalls, produce, small, durable: "}, // a wake is one, too
		{"slow-commit", "time/paced", "ack p50, paced"},
		{"stall", "time/paced", "ack p99, paced"},
		{"double-write", "time/paced", "device bytes, paced"},
	} {
		t.Run(cmp.Or(c.fault, "none"), func(t *testing.T) {
			t.Setenv("KAAS_GUARD_FAULT", c.fault)
			o.Only = c.gates
			err := checkAll(t.Context(), o, t.Output())
			if c.fault == "" {
				testutil.Must(t, err)
				return
			}
			wantGuardError(t, err, c.words)
			t.Log(err)
		})
	}
}
