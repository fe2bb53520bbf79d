package vfs

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Mount is a line of /proc/self/mountinfo (proc_pid_mountinfo(5)). The zero value stands for an
// unknown mount.
type Mount struct {
	// Root is the directory of the file system that is mounted at Point. Both have the kernel's escapes.
	Root, Point string
	Kind        string
	// Options are those of the mount and of its superblock.
	Options []string
}

// Path is Point without the escapes.
func (m Mount) Path() string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(m.Point)
}

// Option returns the value of an option such as vers=4.2, or "".
func (m Mount) Option(name string) string {
	for _, option := range m.Options {
		if value, ok := strings.CutPrefix(option, name+"="); ok {
			return value
		}
	}
	return ""
}

// MountInfo returns the text of /proc/self/mountinfo and the id of the mount that holds dir. The
// text is empty if either is not available.
func MountInfo(dir string) (mountinfo string, id uint64) {
	id, known := mountID(dir)
	if !known {
		return "", 0
	}
	text, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return "", 0
	}
	return string(text), id
}

func mountID(dir string) (id uint64, known bool) {
	var x unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_MNT_ID, &x)
	if err == nil && x.Mask&unix.STATX_MNT_ID != 0 {
		return x.Mnt_id, true
	}
	return mountIDOfDescriptor(dir)
}

// mountIDOfDescriptor is for kernels before 5.8, whose statx lacks the id.
func mountIDOfDescriptor(dir string) (id uint64, known bool) {
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, false
	}
	defer func() { _ = unix.Close(fd) }() // only a path
	info, err := os.ReadFile("/proc/self/fdinfo/" + strconv.Itoa(fd))
	if err != nil {
		return 0, false
	}
	_, after, _ := strings.Cut(string(info), "mnt_id:")
	_, err = fmt.Sscan(after, &id)
	return id, err == nil
}

// FindMount looks for a mount id in the text of mountinfo.
func FindMount(mountinfo string, id uint64) Mount {
	for line := range strings.Lines(mountinfo) {
		before, after, _ := strings.Cut(line, " - ")
		own, super := strings.Fields(before), strings.Fields(after)
		if len(own) >= 6 && len(super) >= 2 && own[0] == strconv.FormatUint(id, 10) {
			options := strings.Split(own[5]+","+super[len(super)-1], ",")
			return Mount{Root: own[3], Point: own[4], Kind: super[0], Options: options}
		}
	}
	return Mount{}
}
