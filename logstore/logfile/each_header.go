package logfile

import (
	"fmt"
	"io"

	"kaas/codec/batch"
)

// EachHeader calls visit with the header of each batch in length bytes from position at, until it returns false. The
// bytes are mem, or are read from fd if that is nil. Offsets must ascend and stay below limit.
func EachHeader(fd int, at int64, length int, mem []byte, limit int64, noWait bool, visit func(header batch.View) bool) error {
	var window []byte
	before := int64(-1)
	for left, ahead := int64(length), mem; left > 0; {
		if len(ahead) < batch.HeaderBytes {
			if mem != nil || left < batch.HeaderBytes {
				return fmt.Errorf("%w: %d bytes are left for a batch", ErrTorn, left)
			}
			if window == nil {
				window = make([]byte, len(HeaderWalk{}.window))
			}
			n, err := pread(fd, window, at, noWait)
			switch {
			case err != nil:
				return err
			case n < batch.HeaderBytes && noWait:
				return ErrWouldBlock
			case n < batch.HeaderBytes:
				return io.ErrUnexpectedEOF
			}
			ahead = window[:n]
		}
		first, last, size, err := header(ahead)
		if err != nil {
			return err
		}
		if first <= before || last < first || last >= limit || size > left {
			return fmt.Errorf("%w: offsets %d to %d behind %d, %d bytes of %d", ErrTorn, first, last, before, size, left)
		}
		if !visit(ahead[:batch.HeaderBytes]) {
			break
		}
		before, at, left, ahead = last, at+size, left-size, ahead[min(size, int64(len(ahead))):]
	}
	return nil
}
