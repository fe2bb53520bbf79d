package vfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// The oldest supported kernel reports a failed write-back to each descriptor of the file, and to
// one that is opened later if nobody has seen the error. It also has pwritev2 and statx.
const oldestMajor, oldestMinor = 4, 18

// KernelRelease is what uname -r prints, or empty if a sandbox does not tell.
func KernelRelease() string {
	var system unix.Utsname
	if unix.Uname(&system) != nil {
		return ""
	}
	return unix.ByteSliceToString(system.Release[:])
}

// CheckKernel returns an error for a release that is not supported.
func CheckKernel(release string) error {
	if isAtLeast(release, oldestMajor, oldestMinor) {
		return nil
	}
	return fmt.Errorf("release %q may not report a failed disk write, which can lose "+
		"acknowledged records; use Linux %d.%d or later", release, oldestMajor, oldestMinor)
}

func isAtLeast(release string, wantedMajor, wantedMinor int) bool {
	var major, minor int
	_, err := fmt.Sscanf(release, "%d.%d", &major, &minor)
	return err == nil && (major > wantedMajor || major == wantedMajor && minor >= wantedMinor)
}
