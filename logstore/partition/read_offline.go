package partition

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/logstore/commit"
	"kaas/logstore/segment"
)

// offlineCopyBytes bounds a checked copy, unless its first batch is larger.
const offlineCopyBytes = 128 << 10

// refusal is Log.Err for readers. A log that is offline only because a sync found the volume full
// still serves what is visible, if all of that is durable. The recovery cuts nothing below it.
func (r Reader) refusal(iso Isolation) error {
	l := r.log
	err := l.Err()
	if err == nil {
		return nil
	}
	if iso != ReadLogEnd && errors.Is(err, commit.ErrSyncFull) && l.HighWatermark() <= l.DurableOffset() {
		return nil
	}
	return err
}

// TrustedEnd is the offset below which no failed write can have harmed the log's files.
func (r Reader) TrustedEnd() int64 {
	return min(r.log.Progress.RecoveryPoint.Load(), r.log.Synced())
}

// readOffline reads an offline log that refusal lets serve. Above TrustedEnd, the page cache may
// have the only good copy of the file's bytes, and can drop it at any time. So those batches are
// copied to memory and checked. In place of a bad one the reader gets the log's failure.
func (r Reader) readOffline(q ReadRequest) (segment.Slice, error) {
	l := r.log
	l.offlineMu.RLock()
	defer l.offlineMu.RUnlock()
	failure, trusted := l.Err(), r.TrustedEnd()
	if failure != nil && q.Offset >= trusted {
		q.MaxBytes = min(q.MaxBytes, offlineCopyBytes)
	}
	s, err := r.readSegments(q)
	if failure == nil {
		return s, err
	}
	if errors.Is(err, ErrCorruptMessage) && q.Offset >= trusted {
		return segment.Slice{}, failure
	}
	if err != nil || s.Len == 0 || s.Remote() {
		return s, err
	}
	trustedBytes := 0
	err = s.EachHeader(false, func(header batch.View) bool {
		if header.LastOffset() < trusted {
			trustedBytes += header.SizeBytes()
		}
		return header.LastOffset()+1 < trusted
	})
	if trustedBytes > 0 {
		s.Cut(0, trustedBytes)
		return s, nil
	}
	if err == nil {
		err = s.Detach(l.Dir().Commits.Tails)
	}
	if err != nil {
		s.Release()
		return segment.Slice{}, fmt.Errorf("%w; offset %d cannot be read meanwhile: %s",
			failure, q.Offset, err.Error())
	}
	return s, nil
}

// checkForLookup reads the untrusted part of an offline log, because a lookup by time would pass
// over a damaged batch.
func (r Reader) checkForLookup(iso Isolation) error {
	next := max(r.TrustedEnd(), r.log.LogStartOffset())
	for r.log.Err() != nil {
		s, err := r.Read(ReadRequest{Offset: next, MaxBytes: offlineCopyBytes, MinOneBatch: true, Isolation: iso})
		if err != nil || s.Len == 0 {
			return err
		}
		err = r.EachHeader(&s, false, func(header batch.View) bool {
			next = header.LastOffset() + 1
			return true
		})
		s.Release()
		if err != nil {
			return err
		}
	}
	return nil
}
