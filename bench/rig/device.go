package rig

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// SyncVolume returns when nothing is dirty any more on the volume of a directory.
func SyncVolume(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(d.Fd())), d.Close())
}

// DeviceWritten is how many bytes the device below a directory has taken since it is there, 0 when it has none of its own (an
// overlay, a network).
func DeviceWritten(dir string) int64 {
	const sectorBytes, sectorsAt = 512, 6
	return sectorBytes * deviceCounter(dir, sectorsAt)
}

// DeviceRead is like DeviceWritten, but counts the bytes that were read.
func DeviceRead(dir string) int64 {
	const sectorBytes, sectorsAt = 512, 2
	return sectorBytes * deviceCounter(dir, sectorsAt)
}

// DeviceWrites is like DeviceWritten, but counts write requests.
func DeviceWrites(dir string) int64 {
	const writesAt = 4
	return deviceCounter(dir, writesAt)
}

// deviceCounter reads a field of Documentation/block/stat.rst.
func deviceCounter(dir string, field int) int64 {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return 0
	}
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(st.Dev), unix.Minor(st.Dev)))
	fields := strings.Fields(string(text))
	if err != nil || len(fields) <= field {
		return 0
	}
	count, err := strconv.ParseInt(fields[field], 10, 64)
	if err != nil {
		return 0
	}
	return count
}
