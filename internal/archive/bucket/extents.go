package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"kaas/internal/archive/objstore"
	"kaas/internal/base/crc32c"
	"kaas/internal/base/limits"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (e Extent) errChecksum(s objstore.Store) error {
	return damaged(s, e.Object.Key(), fmt.Errorf("the %d bytes at %d have a wrong checksum", e.SizeBytes, e.At))
}

// ReadExtent copies an extent to w. The bytes are verified only once it has returned nil.
func ReadExtent(ctx context.Context, s objstore.Store, e Extent, w io.Writer) error {
	if e.SizeBytes == 0 {
		return nil
	}
	body, err := s.Get(ctx, e.Object.Key(), e.At, e.SizeBytes)
	if err != nil {
		return missing(err)
	}
	sum := crc32.New(castagnoli)
	n, err := io.CopyBuffer(io.MultiWriter(sum, w), io.LimitReader(body, e.SizeBytes), make([]byte, min(e.SizeBytes, 256<<10)))
	if err = errors.Join(err, body.Close()); err != nil {
		return missing(err)
	} else if n != e.SizeBytes || sum.Sum32() != e.CRC {
		return e.errChecksum(s)
	}
	return nil
}

// ReadExtents passes verified extents to use, with their index and in any order. Neighbours in an object
// share one request. Each extent must fit into memory.
func ReadExtents(ctx context.Context, s objstore.Store, extents []Extent, use func(i int, content []byte) error) error {
	order := make([]int, len(extents))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(extents[a].Object.compare(extents[b].Object), cmp.Compare(extents[a].At, extents[b].At))
	})
	for len(order) > 0 {
		first := extents[order[0]]
		n, end := 1, first.At+first.SizeBytes
		for ; n < len(order); n++ {
			next := extents[order[n]]
			if next.Object != first.Object || next.At+next.SizeBytes-first.At > limits.BucketSpanBytes {
				break
			}
			end = max(end, next.At+next.SizeBytes)
		}
		span, err := get(ctx, s, first.Object.Key(), first.At, end-first.At, limits.RecoveryBatchBytes)
		if err != nil {
			return err
		}
		for _, i := range order[:n] {
			e := extents[i]
			content := span[e.At-first.At:][:e.SizeBytes:e.SizeBytes]
			if crc32c.Sum(content) != e.CRC {
				return e.errChecksum(s)
			} else if err := use(i, content); err != nil {
				return err
			}
		}
		order = order[n:]
	}
	return nil
}
