package logstore

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/logstore/logfile"
)

// Compaction leaves a batch without records at the end of each segment whose last records it removed,
// because recovery takes the segment's end from it. A read never goes on into the next segment, so it
// could return nothing else, and kafka-go's Reader then starts again from the beginning. Such a read
// is repeated behind the empty batches, unless they are the last that the reader may see.

// endOfEmptyBatches returns the offset behind a slice that holds only batches without records, else -1.
// With noWait it leaves the walk over such batches to a caller that may block.
func endOfEmptyBatches(s *Slice, noWait bool) (next int64, err error) {
	if s.Len%batch.HeaderBytes != 0 {
		return -1, nil
	}
	return walkEmptyBatches(s, noWait)
}

func walkEmptyBatches(s *Slice, noWait bool) (next int64, err error) {
	walk := logfile.HeaderWalk{FD: s.FD, NoWait: noWait}
	for at := s.Offset; at < s.Offset+int64(s.Len); at += batch.HeaderBytes {
		_, last, size, err := walk.Header(at)
		switch {
		case errors.Is(err, logfile.ErrWouldBlock), errors.Is(err, logfile.ErrTorn):
			return -1, err
		case err != nil:
			return -1, fmt.Errorf("%w: batch header at %d: %w", ErrStorage, at, err)
		case size != batch.HeaderBytes:
			return -1, nil
		case noWait:
			return -1, logfile.ErrWouldBlock
		}
		next = last + 1
	}
	return next, nil
}
