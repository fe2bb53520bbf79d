package recovery

import (
	"errors"

	"kaas/internal/base/partdir"
	"kaas/internal/base/remotelog"
	"kaas/internal/base/vfs"
)

// loadRemote reads the remote segments. If their list is lost, the local part of the log is served all the same.
func (t *Task) loadRemote() (err error) {
	if !t.plan.Tiered {
		return nil
	}
	t.log.Remote, err = t.plan.ReadRemote()
	if errors.Is(err, partdir.ErrRemoteLost) {
		t.log.RemoteLost = err
		t.Logger.Error("records before the first local segment cannot be read", "dir", t.Dir, "reason", err, "remedy", partdir.RemoteAdvice)
	} else if err != nil {
		return err
	} else if t.log.Remote == nil {
		return remotelog.Remove(t.FS, t.Dir)
	}
	if err = remotelog.Guard(t.FS, t.Dir); vfs.IsFull(err) {
		t.Logger.Warn("the guard of the remote segments is missing and was not written; retrying at the next eviction", "dir", t.Dir, "error", err)
		return nil
	}
	return err
}
