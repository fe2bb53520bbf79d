package assignment

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"
)

// cachedHead saves the controller the reads of an unchanged head on CephFS.
//
// A direct read keeps its capability on the file until the OSD answers. If that OSD hangs, so does
// the controller's poll, and the other brokers turn to the volume. Their lookup of head makes the
// MDS ask for the capability. The controller's node cannot return it, and is evicted for that.
//
// So the controller first compares the file's times, which needs no OSD. It does so only while no
// other broker uses the directory, because otherwise fstat waits for their nodes. A change that the
// times do not show is like a write of head that has failed: the next listing finds the entry.
type cachedHead struct {
	version fileVersion // zero: nothing is cached
	header  header
}

// fileVersion tells the contents of a file apart without a read.
type fileVersion struct {
	inode             uint64
	modified, changed unix.Timespec
}

func (f *files) readHeadIfChanged() (header, error) {
	var stat unix.Stat_t
	if err := unix.Fstat(f.head.FD(), &stat); err != nil {
		err = &fs.PathError{Op: "stat", Path: f.path(headName), Err: err}
		return header{}, errors.Join(err, f.closeHead())
	}
	version := fileVersion{inode: stat.Ino, modified: stat.Mtim, changed: stat.Ctim}
	if version == f.cachedHead.version {
		return f.cachedHead.header, nil
	}
	head, err := f.readOpenHead()
	if err == nil {
		f.cachedHead = cachedHead{version: version, header: head}
	}
	return head, err
}
