package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"

	"kaas/internal/crc32c"
	"kaas/internal/objstore"
)

func (e Extent) errChecksum(s objstore.Store) error {
	return damaged(s, e.Object.Key(), fmt.Errorf("the %d bytes at %d have a wrong checksum", e.SizeBytes, e.At))
}

// ReadExtent copies an extent to w. The bytes are verified only once it has returned nil.
func ReadExtent(ctx context.Context, s objstore.Store, e Extent, w io.Writer) error {
	return copyExtent(ctx, s, e, w, 256<<10)
}

func copyExtent(ctx context.Context, s objstore.Store, e Extent, w io.Writer, bufferBytes int64) error {
	if e.SizeBytes == 0 {
		return nil
	}
	body, err := s.Get(ctx, e.Object.Key(), e.At, e.SizeBytes)
	if err != nil {
		return missing(err)
	}
	sum := crc32c.New()
	n, err := io.CopyBuffer(io.MultiWriter(sum, w), io.LimitReader(body, e.SizeBytes), make([]byte, min(e.SizeBytes, bufferBytes)))
	if err = errors.Join(err, body.Close()); err != nil {
		return missing(err)
	} else if n != e.SizeBytes || sum.Sum32() != e.CRC {
		return e.errChecksum(s)
	}
	return nil
}
