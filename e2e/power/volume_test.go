//go:build power

package power

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/e2e/process"
	"kaas/internal/testkit/clouddisk"
)

var must = process.Must

func TestMain(m *testing.M) {
	if clouddisk.IsServer() {
		os.Exit(clouddisk.Serve())
	}
	os.Exit(m.Run())
}

// smallVolume keeps the journal's halves small, so that they are soon reused.
func smallVolume(fileSystem string) clouddisk.Config {
	return clouddisk.Config{
		FileSystem: fileSystem, Megabytes: 800, VolatileCache: true,
		MegabytesPerSecond: 250, OperationsPerSecond: 6000, Latency: 500 * time.Microsecond,
	}
}

func newVolume(t *testing.T, fileSystem string) *clouddisk.Volume {
	return createVolume(t, smallVolume(fileSystem))
}

func createVolume(t *testing.T, config clouddisk.Config) *clouddisk.Volume {
	t.Helper()
	v, err := clouddisk.New(config)
	must(t, err)
	t.Cleanup(func() { must(t, v.Close()) })
	return v
}

func TestCutLosesWhatWasWrittenButNotFlushed(t *testing.T) {
	v := newVolume(t, "ext4")
	file, err := os.Create(filepath.Join(v.Dir, "file"))
	must(t, err)
	_, err = file.WriteString("old")
	must(t, errors.Join(err, file.Sync()))
	_, err = file.WriteAt([]byte("new"), 0)
	must(t, errors.Join(err, unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)))
	must(t, v.CutPower())
	// ext4 is read-only if a commit of its journal has failed before this sync.
	if err := file.Sync(); !errors.Is(err, unix.EIO) && !errors.Is(err, unix.EROFS) {
		t.Errorf("a sync without power: %v", err)
	}
	must(t, errors.Join(file.Close(), v.Remount()))
	if got, err := os.ReadFile(file.Name()); err != nil || string(got) != "old" {
		t.Errorf("the file holds %q, %v", got, err)
	}
}

func TestKilledOwnerLeavesNoVolume(t *testing.T) {
	const ownerVariable = "KAAS_TEST_VOLUME_OWNER"
	if os.Getenv(ownerVariable) != "" {
		v := newVolume(t, "xfs")
		t.Chdir(v.Dir)
		fmt.Println(v.Dir)
		must(t, unix.Kill(os.Getpid(), unix.SIGKILL))
	}
	owner := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	owner.Env = append(os.Environ(), ownerVariable+"=1")
	output, err := owner.StdoutPipe()
	must(t, err)
	must(t, owner.Start())
	dir, err := bufio.NewReader(output).ReadString('\n')
	must(t, err)
	if err := owner.Wait(); err == nil || !strings.HasSuffix(dir, "/volume\n") {
		t.Fatalf("the owner said %q and ended with %v", dir, err)
	}
	process.Eventually(t, "the mount points are removed", func() bool {
		_, err := os.Stat(filepath.Dir(dir))
		return errors.Is(err, os.ErrNotExist)
	})
}
