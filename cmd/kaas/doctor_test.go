package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kaas/archive/backup"
	"kaas/internal/testkit/testutil"
)

func TestDoctorExitCodes(t *testing.T) {
	dir := t.TempDir()
	testutil.Must(t, exec.Command("tar", "-xzf", "../../internal/testkit/compat/testdata/f4f0cdf/stopped.tar.gz", "-C", dir).Run())
	data := filepath.Join(dir, "data")
	expect := func(want int, args ...string) {
		t.Helper()
		if got := run(append([]string{"doctor"}, args...)); got != want {
			t.Errorf("kaas doctor %q: exit code %d, want %d", args, got, want)
		}
	}
	expect(0, data)
	expect(1)
	expect(0, "--help")
	expect(1, filepath.Join(dir, "missing"))
	expect(1, "-o", "xml", data)
	expect(0, "volume", "--duration", "0", dir)
	expect(1, "volume", "--duration", "-1s", dir)
	name := filepath.Join(data, "Ledger_1-0", "00000000000000000000.log")
	log, err := os.ReadFile(name)
	testutil.Must(t, err)
	intact, from := string(log), filepath.Join(dir, "backup")
	_, err = backup.Take(t.Context(), backup.Options{Dir: from, LogDirs: []string{data}})
	testutil.Must(t, err)
	log[70] ^= 1
	testutil.Must(t, os.WriteFile(name, log, 0o644))
	expect(1, "--from", from, data)
	expect(1, "--repair", "--from", "", data)
	expect(1, "--repair", "--from", filepath.Join(dir, "missing"), data)
	expect(0, "--repair", "--from", from, data)
	if restored, err := os.ReadFile(name); err != nil || string(restored) != intact {
		t.Errorf("the segment is not restored: %v", err)
	}
	testutil.Must(t, os.WriteFile(name, log, 0o644))
	expect(exitFaultsFound, "-o", "json", data)
	expect(0, "--repair", data)
	expect(0, data)
}

func TestDoctorRefusesASecondMountThatIsNoDirectory(t *testing.T) {
	dir := t.TempDir()
	for _, second := range []string{"", dir + "/missing", os.DevNull} {
		cmd := doctorVolumeCommand()
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs([]string{dir, "--duration", "0", "--second-mount", second})
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), "--second-mount takes") {
			t.Errorf("%q: got %v", second, err)
		}
	}
}
