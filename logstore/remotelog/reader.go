package remotelog

import (
	"context"
	"errors"
)

// Log names the partition that a read is for.
type Log struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
}

// Reader serves the batches of remote segments from local files. Its methods never block, because
// event loops call them. For bytes that are not at hand they start a download and return a Pending.
type Reader interface {
	// Read returns whole batches of segments[0], from the one that contains offset or the next one.
	// None begins at or after limit. They have at most maxBytes, except that minOneBatch lets the
	// first batch come whole. The other segments follow it in the log, and may be prefetched.
	Read(log Log, segments []Segment, offset, limit int64, maxBytes int, minOneBatch bool) (Range, error)
	// ReadSince returns the first batch of s that ends at or after the offset from and whose largest
	// timestamp is at least timestampMs. The range is empty if there is none.
	ReadSince(log Log, s *Segment, timestampMs, from int64) (Range, error)
	// Confirm looks for the objects of segments that are about to be evicted, and passes done the first
	// segments whose objects it has just seen. It reports the cause if that is none.
	Confirm(log Log, segments []Segment, done func(seen []Segment))
}

// Range is a part of a local file that holds whole, verified batches and is in the page cache.
type Range struct {
	FD     int
	Offset int64
	Len    int
	Mem    []byte // a map of the same bytes, or nil

	NextOffset int64 // the offset behind the last batch
	// More says that maxBytes ended the read. An empty range without More means that the segment has
	// nothing left to read.
	More bool
	// Pin keeps the descriptor and the map valid until its Release. An empty range has none.
	Pin Pin
}

// Pin keeps bytes valid while they are sent. It is a netio.Pin.
type Pin interface {
	Release()
	ReadFailed()
}

// Pending is the error of a read whose bytes are being downloaded.
type Pending interface {
	error
	// Done is closed when the read is worth repeating.
	Done() <-chan struct{}
}

// PendingOf returns the Pending in err, or nil.
func PendingOf(err error) Pending {
	pending, _ := errors.AsType[Pending](err)
	return pending
}

// Await repeats read until its result is not a Pending, or ctx ends.
func Await(ctx context.Context, read func() error) error {
	for {
		err := read()
		pending := PendingOf(err)
		if pending == nil {
			return err
		}
		select {
		case <-pending.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Tiers says which part of a log is on the volume and which part is in the bucket.
type Tiers struct {
	// The answers to ListOffsets for EARLIEST_LOCAL, LATEST_TIERED and EARLIEST_PENDING_UPLOAD. The
	// last two are -1 if the topic is not tiered or has no such offset.
	LocalStartOffset, LastTieredOffset, PendingUploadOffset int64

	RemoteBytes, RemoteSegments int64 // only in the bucket
	TieredBytes, TieredSegments int64 // in the bucket, evicted or not
	LagBytes, LagSegments       int64 // sealed, and not known to be in the bucket
}
