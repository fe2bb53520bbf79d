package rig

import (
	"os"
	"testing"
	"time"
)

func TestDiskLoop(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	run, err := DiskLoop{Dir: dir, Files: 3, InFlightBytes: 3000}.Run(7000)
	if err != nil || run.Bytes != 9000 || run.Took <= 0 || run.CPU <= 0 {
		t.Errorf("want three whole rounds: %+v, %v", run, err)
	}
	if tailed, err := (DiskLoop{Dir: dir, Files: 3, InFlightBytes: 3000, Tail: true}).Run(7000); err != nil || tailed.ReadBytes != 9000 || run.ReadBytes != 0 {
		t.Errorf("read %d bytes with readers and %d without: %v", tailed.ReadBytes, run.ReadBytes, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if _, err := (DiskLoop{Dir: dir}).Run(1); err == nil {
		t.Error("a loop without files ran")
	}
}

// The rate is far above what one sync per record allows, so records must share syncs.
func TestPacedSyncsTimesEveryRecord(t *testing.T) {
	t.Parallel()
	found, err := PacedSyncs(t.TempDir(), 100, 1e6, 5*time.Millisecond)
	if err != nil || len(found) != 5000 || found[0] <= 0 {
		t.Errorf("%d latencies, %v", len(found), err)
	}
}
