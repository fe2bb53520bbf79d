package vfs

import (
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A lookup can fail with ESTALE although the name exists. If another machine has moved a directory
// that this kernel has cached, the lookup must move the cached entry too, under the file system's
// lock for renames between directories. It only tries that lock, and so fails during any such
// rename. Partitions that return to a node together meet this all the time.

const (
	// staleRetries and stalePause allow for the renames of other processes on the same mount.
	staleRetries = 4
	stalePause   = 10 * time.Millisecond
)

// renames is shared by renames between directories, and held alone by a repeated lookup.
var renames sync.RWMutex

// retryStale repeats a call that has failed with ESTALE, while this process makes no such rename.
func retryStale(call func() error) error {
	err := call()
	for retry := 0; err == unix.ESTALE && retry < staleRetries; retry++ {
		time.Sleep(time.Duration(retry) * stalePause)
		renames.Lock()
		err = call()
		renames.Unlock()
	}
	return err
}

func renameAt(from, to string) error {
	if filepath.Dir(from) != filepath.Dir(to) {
		renames.RLock()
		defer renames.RUnlock()
	}
	return atBoth(from, to, unix.Renameat)
}
