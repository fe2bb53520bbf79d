package main

import (
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// A mirror keeps lost records until a DeleteRecords covers them, although it moves no log start.
func TestTrimReachesLostRecordsBelowTheLogStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ready := startProcess(t, onFreePorts("--override", "log.dirs="+dir)...).awaitReady()
	broker := " -b " + kafkaAddress(ready)
	const trim = "topics trim t --before-offset 2 --execute"
	for _, line := range []string{"topics create t", "produce t", trim} {
		mustRunClient(t, line+broker)
	}
	partition := filepath.Join(dir, "t-0")
	testutil.Must(t, checkpoint.NoteLost(vfs.OS, partition, 0, 2))
	mustRunClient(t, trim+broker)
	if lost, err := checkpoint.ReadLost(vfs.OS, partition, 0); err != nil || lost.DeletedTo != 2 {
		t.Errorf("got %+v, %v", lost, err)
	}
}
