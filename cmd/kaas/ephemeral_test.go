package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"kaas/internal/childproc"
	"kaas/internal/testkit/testutil"
)

func ephemeralCommand(temporaryDir string, more ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], append(onFreePorts("--ephemeral"), more...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+temporaryDir, runAsProgram+"=1")
	return cmd
}

func namesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	testutil.Must(t, err)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func mustBeEmpty(t *testing.T, dirs ...string) {
	t.Helper()
	for _, dir := range dirs {
		if names := namesIn(t, dir); len(names) > 0 {
			t.Errorf("%s holds %v", dir, names)
		}
	}
}

func TestEphemeralBrokerSaysSoAndRemovesItsData(t *testing.T) {
	t.Parallel()
	temporary := filepath.Join(t.TempDir(), "a,b") // not two log directories
	testutil.Must(t, os.Mkdir(temporary, 0o700))
	p := startCommand(t, ephemeralCommand(temporary))
	ready := p.awaitReady()
	createTopic(t, dial(t, kafkaAddress(ready)), "orders", 1)
	if names := namesIn(t, temporary); len(names) != 1 || ready["ephemeral"] != true {
		t.Errorf("TMPDIR holds %v, and the broker says %v", names, ready)
	}
	p.signal(syscall.SIGTERM)
	if code := p.awaitExit(); code != 0 || !strings.Contains(p.text(), "keeps nothing") {
		t.Errorf("the exit code is %d, or the log does not say that nothing is kept", code)
	}
	mustBeEmpty(t, temporary, p.cmd.Dir)
}

func TestEphemeralBrokerThatCannotStartLeavesNothing(t *testing.T) {
	t.Parallel()
	temporary := t.TempDir()
	p := startCommand(t, ephemeralCommand(temporary, "--override", "create.topic.policy=("))
	if code := p.awaitExit(); code != 1 {
		t.Errorf("the exit code is %d", code)
	}
	mustBeEmpty(t, temporary)
}

func TestEphemeralBrokerCleansUpAfterItsLogIsClosed(t *testing.T) {
	t.Parallel()
	temporary := t.TempDir()
	cmd := ephemeralCommand(temporary)
	log, err := cmd.StderrPipe()
	testutil.Must(t, err)
	testutil.Must(t, childproc.Start(cmd))
	for lines := bufio.NewScanner(log); lines.Scan() && !strings.Contains(lines.Text(), `"msg":"ready"`); {
	}
	testutil.Must(t, log.Close())
	testutil.Must(t, cmd.Process.Signal(syscall.SIGTERM))
	testutil.Must(t, cmd.Wait())
	mustBeEmpty(t, temporary)
}

func TestNormalBrokerIgnoresWhatAKilledEphemeralOneLeft(t *testing.T) {
	t.Parallel()
	inDir := []string{"--override", "log.dirs=" + t.TempDir()}
	killed := startCommand(t, ephemeralCommand(t.TempDir(), inDir...))
	killed.awaitReady()
	killed.signal(syscall.SIGKILL)
	killed.awaitExit()
	if ready := startProcess(t, onFreePorts(inDir...)...).awaitReady(); ready["partitions"] != 0.0 {
		t.Errorf("the broker finds %v partitions", ready["partitions"])
	}
}

func TestEphemeralBrokersShareAnEmptyDirectoryAndRefuseOneWithData(t *testing.T) {
	t.Parallel()
	temporary, named := t.TempDir(), filepath.Join(t.TempDir(), "new")
	start := func(dirs string) *process {
		return startCommand(t, ephemeralCommand(temporary, "--override", "log.dirs="+dirs))
	}
	first := start(named)
	first.awaitReady()
	second := start(named)
	second.awaitReady()
	first.signal(syscall.SIGTERM)
	first.awaitExit()
	if names := namesIn(t, named); len(names) != 1 {
		t.Errorf("with one broker left, the directory holds %v", names)
	}
	second.signal(syscall.SIGTERM)
	second.awaitExit()
	mustBeEmpty(t, temporary, named)

	withData := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(withData, "meta.properties"), nil, 0o600))
	refused := start(named + "," + withData)
	if code := refused.awaitExit(); code != 1 || !strings.Contains(refused.text(), withData+" holds data") {
		t.Errorf("the exit code is %d, or the directory is not named", code)
	}
	if names := namesIn(t, withData); len(names) != 1 {
		t.Errorf("the directory with data holds %v", names)
	}
	mustBeEmpty(t, temporary, named)
}
