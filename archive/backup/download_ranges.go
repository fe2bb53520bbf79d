package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"kaas/internal/crc32c"
	"kaas/internal/objstore"
)

// One connection carries only its window in each round trip, so a large object of a distant bucket
// would keep a restore waiting while all other workers are idle. Its extent is therefore downloaded
// in ranges, on several connections. The extent has one checksum, which the last range to finish
// puts together from those of the ranges. If that fails, or a range is missing, the extent is copied
// again as a whole, which finds out and reports what is wrong.

// restoreRangeBytes is the size of a range. Ranges end at its multiples, counted from the start of
// the extent.
const restoreRangeBytes = 16 << 20

// extentRange is a part of an extent. crc is valid if complete is set.
type extentRange struct {
	from, to int64
	crc      uint32
	complete bool
}

// rangeTasks divides what a piece lacks. The tasks may run in any order and at the same time.
func (d *download) rangeTasks(p downloadPiece) (tasks []downloadTask) {
	var ranges []extentRange
	for from := p.presentBytes; from < p.extent.SizeBytes; {
		to := min(from-from%restoreRangeBytes+restoreRangeBytes, p.extent.SizeBytes)
		ranges = append(ranges, extentRange{from: from, to: to})
		from = to
	}
	var finished atomic.Int64
	for i := range ranges {
		r := &ranges[i]
		tasks = append(tasks, downloadTask{r.to - r.from, func(ctx context.Context) error {
			records, release := d.records.upTo(p.extent.At + r.to)
			err := d.copyRange(ctx, records, p, r)
			release()
			if err != nil || finished.Add(1) < int64(len(ranges)) || p.isCompletedBy(ranges...) {
				return err
			}
			return d.copyWhole(ctx, d.records, p)
		}})
	}
	return tasks
}

// isCompletedBy reports whether the bytes of an earlier attempt and the ranges behind them have the
// extent's checksum.
func (p downloadPiece) isCompletedBy(ranges ...extentRange) bool {
	sum := p.presentCRC
	for _, r := range ranges {
		sum = crc32c.Combine(sum, r.crc, int(r.to-r.from))
	}
	return sum == p.extent.CRC && !slices.ContainsFunc(ranges, func(r extentRange) bool { return !r.complete })
}

// copyRange leaves the range incomplete, without an error, if the backup is damaged.
func (d *download) copyRange(ctx context.Context, records storedRecords, p downloadPiece, r *extentRange) (err error) {
	w := &pieceWriter{ctx: ctx, download: d, piece: p}
	w.piece.at += r.from
	defer func() { err = errors.Join(err, w.close()) }()
	buffer := make([]byte, resumeBufferBytes)
	for at := r.from; at < r.to; at += resumeBufferBytes {
		part := buffer[:min(r.to-at, resumeBufferBytes)]
		if _, err := records.readAt(ctx, *p.extent, part, at); err != nil {
			if err == io.EOF || errors.Is(err, objstore.ErrNotFound) || records.isDamage(err) {
				return nil
			}
			return err
		}
		if _, err := w.Write(part); err != nil {
			return fmt.Errorf("%s: %w", p.target.Name, err)
		}
		r.crc = crc32c.Update(r.crc, part)
	}
	r.complete = true
	return nil
}
