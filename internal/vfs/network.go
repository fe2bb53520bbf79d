package vfs

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// networkTypes are the file systems on which any call can wait for a server, by statfs f_type.
var networkTypes = map[uint32]string{
	unix.NFS_SUPER_MAGIC: "NFS", unix.CEPH_SUPER_MAGIC: "CephFS", unix.FUSE_SUPER_MAGIC: "FUSE",
	unix.CIFS_SUPER_MAGIC: "SMB", unix.SMB2_SUPER_MAGIC: "SMB", unix.V9FS_MAGIC: "9p", unix.OCFS2_SUPER_MAGIC: "OCFS2",
	0x01161970: "GFS2", 0x0bd00bd0: "Lustre", 0x47504653: "GPFS", 0x19830326: "BeeGFS",
}

// NetworkType names the network file system that holds dir. It is empty for any other one, and if dir does not exist.
func NetworkType(dir string) string {
	st, err := statfs(dir)
	if err != nil {
		return ""
	}
	return networkTypes[uint32(st.Type)]
}

// Network reports whether dir is on a network volume, such as NFS, CephFS or FUSE.
func Network(dir string) bool { return NetworkType(dir) != "" }

func (osFS) OnNetwork(dir string) bool { return Network(dir) }

// OnNetwork implements FS.
func (*Mem) OnNetwork(string) bool { return false }

// OnCephFS reports whether dir is mounted by the kernel's CephFS client or by ceph-fuse.
func OnCephFS(dir string) bool {
	if !Network(dir) {
		return false
	}
	kind := FindMount(MountInfo(dir)).Kind
	return kind == "ceph" || kind == "fuse.ceph-fuse"
}

// NearestExisting returns dir, or the directory above it whose volume it will be made on.
func NearestExisting(dir string) string {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil {
			break
		}
	}
	return dir
}
