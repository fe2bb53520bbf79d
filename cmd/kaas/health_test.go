package main

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// The tests in e2e/containers run it without a process id, where no other broker runs.
func TestHealthCommand(t *testing.T) {
	t.Parallel()
	expect := func(wantCode int, want string, args ...string) {
		t.Helper()
		cmd := exec.Command(os.Args[0], append([]string{"health"}, args...)...)
		cmd.Env = append(os.Environ(), runAsProgram+"=1")
		output, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != wantCode || !strings.Contains(string(output), want) {
			t.Errorf("health %v: %v, %q; want the exit code %d and %q", args, err, output, wantCode, want)
		}
	}
	first := startProcess(t, onFreePorts("--override", "http.address=")...)
	second := startProcess(t, onFreePorts("--dev")...)
	pid := strconv.Itoa(first.cmd.Process.Pid)
	expect(0, "ready\n", "--wait", patience.String(), pid)
	second.awaitReady()
	expect(1, "name one: kaas health PID", "--wait", "1h")
	expect(1, "is not a process id", "localhost:8080")
	expect(1, "is not a process id", "0")
	expect(1, "is negative", "--wait=-1s", pid)

	first.signal(syscall.SIGTERM)
	first.awaitExit()
	expect(1, "there is no process "+pid, "--wait", "1h", pid)
}
