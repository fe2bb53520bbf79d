package remote

import (
	"fmt"

	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// ErrNoReader refuses a read of remote records in a broker without object storage.
var ErrNoReader = fmt.Errorf("%w: these records are only in object storage, and the broker has "+
	"none; set object.storage.url", segment.ErrStorage)

// Bucket gives access to the objects of one log.
type Bucket struct {
	Reader remotelog.Reader // nil: the broker has no object storage
	Log    remotelog.Log
}

// Read returns batches of segments[0] from offset on. If next is above offset, the read has to be
// repeated there, because the segment has no more records.
func (b Bucket) Read(segments []remotelog.Segment, offset, limit int64, maxBytes int,
	minOneBatch bool) (s segment.Slice, next int64, err error) {
	if b.Reader == nil {
		return s, offset, ErrNoReader
	}
	g := &segments[0]
	r, err := b.Reader.Read(b.Log, segments, max(offset, g.BaseOffset), limit, maxBytes, minOneBatch)
	switch {
	case err != nil:
		return s, offset, remoteError(g, err)
	case r.Len == 0 && r.More:
		return s, offset, nil
	case r.Len == 0:
		return s, g.EndOffset, nil
	}
	return segment.BlockSlice(r, limit), offset, nil
}

// remoteError turns an error of the remote reader into one of the store.
func remoteError(g *remotelog.Segment, err error) error {
	if remotelog.PendingOf(err) != nil {
		return err
	}
	return fmt.Errorf("%w: the remote segment at offset %d: %w", segment.ErrStorage, g.BaseOffset, err)
}
