package sharedvolume

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
)

// ExplainBlocklisting adds the remedy to an error with which Ceph refuses an evicted client.
// ceph-fuse reports ESHUTDOWN. The kernel's client also reports errors that have other causes.
func ExplainBlocklisting(err error) error {
	// A blocklisted mount cannot be asked for its type, so any mount of this process counts.
	mounts, _ := vfs.MountInfo("/")
	return explainBlocklisting(err, mounts)
}

func explainBlocklisting(err error, mountinfo string) error {
	if _, onFile := errors.AsType[*fs.PathError](err); !onFile {
		return err
	}
	var cause string
	switch {
	case errors.Is(err, unix.ESHUTDOWN):
		cause = "On CephFS, this node has been evicted and blocklisted"
	case !errors.Is(err, unix.EACCES) && !errors.Is(err, unix.EIO):
		return err
	case strings.Contains(mountinfo, " - ceph "):
		cause = "If the volume has worked before, Ceph may have evicted and blocklisted this node"
	default:
		return err
	}
	return fmt.Errorf("%w. %s: mount the volume again (in Kubernetes, delete each pod that uses "+
		"it on this node). To recover without that, use the mount option recover_session=clean "+
		"(for ceph-fuse, client_reconnect_stale=true); with it, starting again is enough",
		err, cause)
}
