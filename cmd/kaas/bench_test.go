package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestBenchRunsTheSecondProgram(t *testing.T) {
	testutil.SkipIfShort(t)
	// Not parallel: a file cannot be executed while another test's fork holds it open for writing.
	self, err := os.Executable()
	testutil.Must(t, err)
	installed, empty := t.TempDir(), t.TempDir()
	script := "#!/bin/sh\necho \"forwarded by $KAAS_BENCH_BROKER: $*\"\nexit 7\n"
	testutil.Must(t, os.WriteFile(filepath.Join(installed, benchProgram), []byte(script), 0o755))
	expect := func(path, line string, code int, want string) {
		t.Helper()
		cmd := exec.Command(self, strings.Split(line, " ")...)
		cmd.Env = append(os.Environ(), runAsProgram+"=1", "PATH="+path, "KAAS_BENCH_BROKER=/another/kaas")
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Errorf("kaas %s: want exit code %d and %q, got %v:\n%s", line, code, want, err, out)
		}
	}
	for _, line := range []string{
		"bench", "bench --rows load", "bench table --all", "bench --help", "help bench check",
		"__complete bench lo", "__completeNoDesc bench compare -", "__completeNoDesc help bench ",
	} {
		expect(installed, line, 7, "forwarded by "+self+": "+line+"\n")
	}
	for _, path := range []string{installed, empty} {
		expect(path, "bench load --help", 0, "--command-config")
		expect(path, "help bench frames", 0, "--flush-messages")
		expect(path, "__complete bench frames -", 0, "--flush-messages")
		expect(path, "__complete bench", 0, "bench\t")
	}
	expect(empty, "bench", 1, benchMissing)
	expect(empty, "bench compare --rival kafka", 1, benchMissing)
	expect(empty, "bench --help", 0, benchMissing)
	expect(empty, "__complete bench ", 0, "frames\t")
}
