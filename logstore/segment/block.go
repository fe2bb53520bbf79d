package segment

import (
	"fmt"
	"io"

	"golang.org/x/sys/unix"

	"kaas/logstore/logfile"
	"kaas/logstore/remotelog"
)

// BlockSlice makes a slice of batches of a remote segment, which lie in a local cache file. It takes over
// the range's pin. The range is not empty.
func BlockSlice(r remotelog.Range, visibleEnd int64) Slice {
	return Slice{FD: r.FD, Offset: r.Offset, Len: r.Len, Mem: r.Mem, VisibleEnd: visibleEnd, block: &r, resident: true, more: r.More, older: true}
}

// Remote reports whether the slice pins a cached block of a remote segment.
func (s *Slice) Remote() bool { return s.block != nil }

// OnNetwork reports whether the slice's descriptor may wait for a server, so that event loops must not use it.
func (s *Slice) OnNetwork() bool {
	return s.segment != nil && s.segment.env.network && !s.inMemory()
}

func (s *Slice) copyBlock(b []byte) error {
	for at := 0; at < len(b); {
		n, err := unix.Pread(s.FD, b[at:], s.Offset+int64(at))
		if err == nil && n == 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil && err != unix.EINTR {
			return blockError(err)
		}
		at += max(n, 0)
	}
	return nil
}

// intactBlock is the check of CopyIntact. Damage is the cache's, so the client should try again.
func (s *Slice) intactBlock(b []byte) (int, error) {
	n, _, err := logfile.ValidPrefix(b, 0, s.VisibleEnd)
	if n == 0 && err != nil {
		return 0, blockError(err)
	}
	return n, nil
}

func blockError(err error) error {
	return fmt.Errorf("%w: a cached block of a remote segment: %w", ErrStorage, err)
}
