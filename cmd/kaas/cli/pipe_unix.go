//go:build unix

package cli

import (
	"os"

	"golang.org/x/sys/unix"
)

// pipeClosed reports whether out is a pipe without a reader. A write would tell, but an idle topic
// causes none.
func pipeClosed(out any) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	polled := []unix.PollFd{{Fd: int32(f.Fd())}}
	n, err := unix.Poll(polled, 0)
	return err == nil && n > 0 && polled[0].Revents&unix.POLLERR != 0
}

// errClosedPipe is the error of a write to a pipe without a reader.
const errClosedPipe = unix.EPIPE
