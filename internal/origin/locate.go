package origin

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	zfsMagic = 0x2fc12fc1
	// blockDevices has a directory for each device number.
	blockDevices = "/sys/dev/block"
)

// Locate returns where a file or a directory is at present.
func Locate(dir, installation string) (Origin, error) {
	var st unix.Stat_t
	var volume unix.Statfs_t
	if err := cmp.Or(unix.Stat(dir, &st), unix.Statfs(dir, &volume)); err != nil {
		return Origin{}, &fs.PathError{Op: "stat", Path: dir, Err: err}
	}
	o := Origin{Directory: creationTime(dir), Installation: installation}
	switch uint32(volume.Type) {
	case unix.NFS_SUPER_MAGIC: // only some clients show creation times
		o.Directory, o.Inode = "", st.Ino
	case unix.BTRFS_SUPER_MAGIC, zfsMagic: // each subvolume and dataset has its own id
		o.Inode = st.Ino
		o.Disk = fmt.Sprintf("fsid %08x%08x", uint32(volume.Fsid.Val[0]), uint32(volume.Fsid.Val[1]))
		o.Machine = readLine("/etc/machine-id")
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		o.Inode = st.Ino
		device := fmt.Sprintf("%s/%d:%d", blockDevices, unix.Major(st.Dev), unix.Minor(st.Dev))
		o.Disk, o.Device = identifyDisk(device)
		o.Machine = readLine("/etc/machine-id")
	} // others, such as FUSE and SMB, may make up inodes at each mount
	switch {
	case o.Directory != "":
	case o.Inode != 0:
		o.Directory = fmt.Sprintf("inode %d", o.Inode)
	default:
		path, err := filepath.Abs(dir)
		if err == nil {
			path, err = filepath.EvalSymlinks(path)
		}
		if err != nil {
			return Origin{}, err
		}
		o.Directory = "path " + path
	}
	return o, nil
}

// creationTime returns "" if the file system or the kernel does not tell.
func creationTime(path string) string {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &st) != nil || st.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	return fmt.Sprintf("created %d.%09d", st.Btime.Sec, st.Btime.Nsec)
}

// identifyDisk reads a block device's directory in sysfs. disk is an id that belongs to the volume by
// design. Hypervisors may derive other serial numbers from the slot or the host, and those are device.
func identifyDisk(dir string) (disk, device string) {
	if readLine(dir+"/partition") != "" {
		dir += "/.." // not cleaned, because dir is a symbolic link
	}
	mapper, serial := readLine(dir+"/dm/uuid"), readLine(dir+"/device/serial")
	switch {
	case strings.HasPrefix(mapper, "LVM-"):
		return "lvm " + mapper, ""
	case strings.HasPrefix(mapper, "mpath-"):
		return "multipath " + mapper, ""
	case readLine(dir+"/device/model") == "Amazon Elastic Block Store" && serial != "":
		return "ebs " + serial, ""
	}
	if image := readLine(dir + "/loop/backing_file"); image != "" {
		if created := creationTime(image); created != "" {
			return "image " + created, ""
		}
	}
	return "", cmp.Or(readLine(dir+"/wwid"), readLine(dir+"/device/wwid"), readLine(dir+"/serial"))
}

// readLine returns "" for a file that cannot be read, since each exists only on some machines.
func readLine(path string) string {
	content, _ := os.ReadFile(path)
	return strings.TrimSpace(fmt.Sprintf("%.200s", content))
}
