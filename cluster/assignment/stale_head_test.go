package assignment

import (
	"testing"

	"kaas/internal/testkit/stalefs"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

func TestPollSeesTheHeadWhereOpenFilesAreStale(t *testing.T) {
	dir := testutil.MemoryDir(t)
	testutil.Must(t, Create(vfs.VolumeAt(vfs.OS, dir), dir, NewState("c")))
	var logs [2]*FileLog
	for i := range logs {
		mount := stalefs.Mount(t, dir, stalefs.UntilReopened)
		log, err := Open(Options{Volume: vfs.VolumeAt(vfs.OS, mount), Dir: mount, noPoll: true})
		testutil.Must(t, err)
		t.Cleanup(func() { testutil.Must(t, log.Close()) })
		logs[i] = log
	}
	written, err := logs[0].Update(t.Context(), func(c *Change) error {
		c.NextProducerID++
		return nil
	})
	testutil.Must(t, err)
	logs[1].poll(false)
	if got := logs[1].Current().Version; got != written.Version {
		t.Errorf("the other mount has version %d, want %d", got, written.Version)
	}
}
