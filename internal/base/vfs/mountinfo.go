package vfs

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// MountInfo returns the text of /proc/self/mountinfo and the id of the mount that holds dir. The
// text is empty if either is not available.
func MountInfo(dir string) (mountinfo string, id uint64) {
	var x unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_MNT_ID, &x)
	if err != nil || x.Mask&unix.STATX_MNT_ID == 0 {
		return "", 0
	}
	text, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return "", 0
	}
	return string(text), x.Mnt_id
}

// FindMount looks for a mount id in the text of mountinfo (proc_pid_mountinfo(5)). The results are
// empty for an unknown mount. The options are those of the mount and of its superblock.
func FindMount(mountinfo string, id uint64) (point, kind string, options []string) {
	for line := range strings.Lines(mountinfo) {
		before, after, _ := strings.Cut(line, " - ")
		own, super := strings.Fields(before), strings.Fields(after)
		if len(own) >= 6 && len(super) >= 2 && own[0] == strconv.FormatUint(id, 10) {
			return own[4], super[0], strings.Split(own[5]+","+super[len(super)-1], ",")
		}
	}
	return "", "", nil
}
