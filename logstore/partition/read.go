package partition

import (
	"errors"
	"fmt"
	"iter"

	"kaas/codec/batch"
	"kaas/logstore/logfile"
	"kaas/logstore/remote"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// Isolation bounds what a read may see.
type Isolation uint8

// The isolation levels.
const (
	ReadLogEnd      Isolation = iota // everything that was appended
	ReadUncommitted                  // below the high watermark
	ReadCommitted                    // below the last stable offset
)

// Reader reads a log. Reads by offset take no lock: they load the limit and then the segment list.
// Lookups by time take the append lock for a moment, to get a segment's timestamps.
type Reader struct{ log *Log }

// Reader returns the log's reader.
func (l *Log) Reader() Reader { return Reader{l} }

// ReadRequest describes a read.
type ReadRequest struct {
	Offset      int64
	MaxBytes    int
	MinOneBatch bool // return the first batch even if it exceeds MaxBytes
	Isolation   Isolation
	NoWait      bool // return ErrWouldBlock instead of waiting for a disk
}

// Read returns whole batches of one segment, from the one that contains the offset or the next one
// that is left. They stay readable until the slice is released. The slice is empty at the end of
// what the isolation level may see, and only there can it consist of batches without records.
//
// No read waits for the bucket. While a block of a remote segment is being downloaded, the error is
// a remotelog.Pending.
func (r Reader) Read(q ReadRequest) (segment.Slice, error) {
	if r.log.failure.Load() == nil {
		return r.readSegments(q)
	}
	if err := r.refusal(q.Isolation); err != nil {
		return segment.Slice{}, err
	}
	if !q.NoWait {
		return r.readOffline(q)
	}
	if q.Offset == r.limit(q.Isolation).Offset {
		return segment.Slice{}, nil
	}
	return segment.Slice{}, ErrWouldBlock
}

// EachHeader calls visit with the header of each batch of a slice, until it returns false. A header
// is valid during the call. At a damaged one the error is ErrCorruptMessage. With noWait the slice
// must be Resident, and the error may be ErrWouldBlock.
func (r Reader) EachHeader(s *segment.Slice, noWait bool, visit func(header batch.View) bool) error {
	if err := s.EachHeader(noWait, visit); err != nil {
		return r.readFailed(err)
	}
	return nil
}

// limit is the first position that iso may not see.
// CopyIntact reads a slice into b, which has its length, and returns the length of the batches
// before the first damaged one. If that is the first, the error is ErrCorruptMessage. It blocks.
func (r Reader) CopyIntact(s *segment.Slice, b []byte) (int, error) {
	n, err := s.CopyIntact(b)
	if errors.Is(err, logfile.ErrTorn) {
		err = r.log.Wrap(fmt.Errorf("%w: %w", ErrCorruptMessage, err))
	}
	return n, err
}

// InRange reports whether a consumer may have this position. One that comes from the source of a
// copy may be ahead of the log end.
func (r Reader) InRange(offset int64) bool {
	return r.inLog(offset) || offset >= r.log.LogStartOffset() && r.log.ReadOnly()
}

// inLog reports whether an offset is in the log, at its end, or in a gap whose end the log start has
// not passed. A consumer in a gap has read records that are lost, and has missed none that the log
// has had since. It must not be reset, which may skip them.
func (r Reader) inLog(offset int64) bool {
	l := r.log
	if past := l.Gaps().Past(offset); past > offset {
		return past >= l.LogStartOffset()
	}
	return l.LogStartOffset() <= offset && offset <= l.LogEndOffset()
}

// IsRemote reports whether an offset lies before the first local segment of a log that has remote
// ones. It is cheap enough for every fetch.
func (r Reader) IsRemote(offset int64) bool {
	if r.log.Remote() == nil {
		return false
	}
	all := r.log.Segments().All
	return len(all) > 0 && offset < all[0].BaseOffset
}

func (r Reader) limit(iso Isolation) segment.Position {
	switch iso {
	case ReadCommitted:
		return r.log.end.StablePosition()
	case ReadUncommitted:
		return r.log.end.HighPosition()
	}
	return r.log.end.Position()
}

func (r Reader) outOfRange(offset int64) error {
	l := r.log
	return l.Wrap(fmt.Errorf("%w: %d is not in [%d, %d]", ErrOffsetOutOfRange, offset, l.LogStartOffset(), l.LogEndOffset()))
}

func (r Reader) readFailed(err error) error {
	if errors.Is(err, logfile.ErrTorn) { // Kafka answers CORRUPT_MESSAGE
		err = fmt.Errorf("%w: %w", ErrCorruptMessage, err)
	}
	return r.log.Wrap(err)
}

// readSegments loads the limit before the list, so the list is at least as new. A segment of the
// list that stands before the limit's was sealed when the limit was stored, so all of it is visible.
func (r Reader) readSegments(q ReadRequest) (segment.Slice, error) {
	l := r.log
again:
	for {
		if err := r.refusal(q.Isolation); err != nil {
			return segment.Slice{}, err
		}
		limit := r.limit(q.Isolation)
		if start := l.LogStartOffset(); q.Offset < start || q.Offset > limit.Offset {
			if !r.inLog(q.Offset) {
				return segment.Slice{}, r.outOfRange(q.Offset)
			}
			q.Offset = max(q.Offset, start)
		}
		if q.Offset >= limit.Offset {
			return segment.Slice{}, nil
		}
		if !q.NoWait {
			l.Env.LimitOpenFiles()
		}
		list := l.Segments()
		i := list.Find(q.Offset)
		if i < 0 && len(list.All) > 0 {
			s, next, err := r.readRemote(q, list.All[0].BaseOffset, limit.Offset)
			if next == q.Offset {
				return s, err
			}
			q.Offset = next
			continue
		}
		for i = max(i, 0); i < len(list.All); i++ {
			g := list.All[i]
			if i+1 < len(list.All) && q.Offset >= g.EndOffset.Load() {
				continue // a gap follows it
			}
			if !g.Acquire() {
				continue again // retention or compaction has taken it
			}
			// A recovery may cut what is not durable. A map would then raise SIGBUS beyond the new
			// end of the file, where a read by descriptor just ends.
			mapBytes := int64(0)
			if q.Isolation != ReadLogEnd || limit.Offset <= l.DurableOffset() {
				mapBytes = int64(l.Config().SegmentBytes)
			}
			s, err := g.Read(q.Offset, limit.Base, limit.At, q.MaxBytes, q.MinOneBatch, q.NoWait, mapBytes)
			if err == nil && s.Len > 0 && g.Sealed.Load() && s.Buffered() == nil {
				next, err := endOfEmptyBatches(&s, q.NoWait)
				if err != nil {
					s.Release()
					return segment.Slice{VisibleEnd: limit.Offset}, r.readFailed(err)
				}
				if next > q.Offset && next < limit.Offset {
					s.Release()
					q.Offset = next
					continue again
				}
			}
			if err != nil || s.Len > 0 {
				if err != nil {
					g.Release()
					err = r.readFailed(err)
				}
				s.VisibleEnd = limit.Offset
				return s, err
			}
			g.Release()
			if s.FD >= 0 || g.BaseOffset >= limit.Base {
				break // the first batch exceeds MaxBytes, or nothing is left below the limit
			}
		}
		return segment.Slice{}, nil
	}
}

// Bucket gives access to the log's objects.
func (r Reader) Bucket() remote.Bucket {
	l := r.log
	name := remotelog.Log{Topic: l.Topic, TopicID: l.TopicID, Partition: l.ID}
	return remote.Bucket{Reader: l.Env.Bucket, Log: name}
}

// readRemote reads at an offset below localStart. If next is above that offset, no record lies
// between the two, and the read has to be repeated there.
func (r Reader) readRemote(q ReadRequest, localStart, limit int64) (s segment.Slice, next int64, err error) {
	l := r.log
	segments, err := l.Remote().Between(q.Offset, localStart)
	switch {
	case err != nil:
		return s, q.Offset, l.Wrap(err)
	case q.Offset < l.LogStartOffset(): // retention may have shortened the list since the caller checked
		return s, q.Offset, r.outOfRange(q.Offset)
	case len(segments) == 0:
		return s, localStart, nil
	}
	s, next, err = r.Bucket().Read(segments, q.Offset, limit, q.MaxBytes, q.MinOneBatch)
	if err != nil {
		return s, q.Offset, l.Wrap(err)
	}
	if s.Len == 0 {
		return s, next, nil
	}
	next, err = endOfEmptyBatches(&s, q.NoWait)
	if err == nil && (next <= q.Offset || next >= limit) {
		return s, q.Offset, nil
	}
	s.Release()
	if err != nil {
		return segment.Slice{}, q.Offset, l.Wrap(err)
	}
	return segment.Slice{}, next, nil
}

// Segments yields the segments from the one that holds an offset on, each with a reference while
// the loop's body runs. If one has left the log meanwhile, it goes on in the newer list.
func (r Reader) Segments(offset int64) iter.Seq[*segment.Segment] {
	return func(yield func(*segment.Segment) bool) {
		list := r.log.Segments()
		for i := max(list.Find(offset), 0); i < len(list.All); i++ {
			g := list.All[i]
			r.log.Env.LimitOpenFiles()
			if !g.Acquire() {
				list = r.log.Segments()
				i = max(list.Find(offset), 0) - 1
				continue
			}
			offset = max(offset, g.EndOffset.Load())
			more := yield(g)
			g.Release()
			if !more {
				return
			}
		}
	}
}

// endOfEmptyBatches returns the offset behind a slice that has only batches without records, and
// else -1. With noWait it leaves the walk over such batches to a caller that may block.
//
// Compaction leaves such a batch at the end of each segment whose last records it removed, because
// a recovery takes the segment's end from it. A read never goes on into the next segment, so it
// could return nothing else, and kafka-go's Reader then starts again from the beginning. Such a read
// is repeated behind the empty batches, unless they are the last that the reader may see.
func endOfEmptyBatches(s *segment.Slice, noWait bool) (next int64, err error) {
	if s.Len%batch.HeaderBytes != 0 {
		return -1, nil
	}
	return walkEmptyBatches(s, noWait)
}

func walkEmptyBatches(s *segment.Slice, noWait bool) (next int64, err error) {
	walk := logfile.HeaderWalk{FD: s.FD, NoWait: noWait}
	for at := s.Offset; at < s.Offset+int64(s.Len); at += batch.HeaderBytes {
		_, last, size, err := walk.Header(at)
		switch {
		case errors.Is(err, ErrWouldBlock), errors.Is(err, logfile.ErrTorn):
			return -1, err
		case err != nil:
			return -1, fmt.Errorf("%w: batch header at %d: %w", ErrStorage, at, err)
		case size != batch.HeaderBytes:
			return -1, nil
		case noWait:
			return -1, ErrWouldBlock
		}
		next = last + 1
	}
	return next, nil
}
