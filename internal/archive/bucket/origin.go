package bucket

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"kaas/internal/base/limits"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
)

const originName = "origin"

// origin is where a volume was at its last claim. A complete copy has the same history and may
// continue the backup, so only this shows that the original may still exist. A field is empty if
// it is not known.
type origin struct {
	// Directory changes when the files are copied, but not with a copy of the block device.
	Directory string `json:"directory,omitempty"`
	// Installation is Options.Installation.
	Installation string `json:"installation,omitempty"`
}

// identifyDirectory uses the inode only on NFS, because FUSE and SMB mounts make up their own.
func identifyDirectory(dir string) string {
	var st unix.Statx_t
	var fs unix.Statfs_t
	if unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_BTIME|unix.STATX_INO, &st) != nil ||
		unix.Statfs(dir, &fs) != nil {
		return ""
	}
	if fs.Type == unix.NFS_SUPER_MAGIC {
		return fmt.Sprintf("inode %d", st.Ino)
	}
	if st.Mask&unix.STATX_BTIME != 0 {
		return fmt.Sprintf("created %d.%09d", st.Btime.Sec, st.Btime.Nsec)
	}
	return ""
}

// updateOrigin first calls copied if the volume is not where it was, or if the record is damaged.
func (p Place) updateOrigin(installation string, copied func() error) error {
	name := filepath.Join(p.Dir, originName)
	content, err := p.Volume.ReadFile(name, limits.BucketNameBytes)
	if err != nil && !uncached.IsAbsent(err) {
		return err
	}
	var before origin
	isDamaged := err == nil && json.Unmarshal(content, &before) != nil
	now := origin{
		Directory:    cmp.Or(identifyDirectory(p.Dir), before.Directory),
		Installation: cmp.Or(installation, before.Installation),
	}
	if now == before && !isDamaged {
		return nil
	}
	moved := before.Directory != "" && before.Directory != now.Directory ||
		before.Installation != "" && before.Installation != now.Installation
	if moved || isDamaged {
		if err := copied(); err != nil {
			return err
		}
	}
	if content, err = json.Marshal(now); err != nil {
		return err
	}
	err = vfs.WriteFileAtomic(p.Volume.FS, name, p.Dir, content)
	if vfs.IsFull(err) { // only cuts let tiering make room, and the next claim tries again
		return nil
	}
	return err
}
