package vfs

import "golang.org/x/sys/unix"

// Device returns the device number of the file system that holds path. It is false if the operating system does not know the
// path, as with those of Mem.
func Device(path string) (device uint64, ok bool) {
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	return st.Dev, err == nil
}
