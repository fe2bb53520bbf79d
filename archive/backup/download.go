package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"kaas/archive/bucket"
	"kaas/internal/text"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

const (
	// restoreDownloads is how many large objects or ranges a restore reads at once. One connection
	// to S3 carries less than 100 MB/s.
	restoreDownloads = 16
	// restoreRequests is how many requests it has in flight in all. One for less than
	// restoreSmallBytes mostly waits for its round trip.
	restoreRequests   = 64
	restoreSmallBytes = 4 << 20
)

// download copies the extents of partitions into their segment files. It goes object by object, because
// a pack has a few bytes of each of many partitions. A worker has one file and one buffer at a time.
type download struct {
	fs      vfs.FS // nil: the extents are only checked
	records storedRecords
	meter   *meter
	// goOn notes damaged extents instead of failing at the first.
	goOn bool

	mu sync.Mutex
	// +checklocks:mu
	damage map[*bucket.Segment]error
}

// downloadPiece is an extent and its place in a segment file.
type downloadPiece struct {
	target  *restoredPartition
	segment *bucket.Segment
	extent  *bucket.Extent
	at      int64
	// An earlier attempt has written the first presentBytes, whose checksum is presentCRC.
	presentBytes int64
	presentCRC   uint32
}

func (p downloadPiece) path() string {
	return layout.SegmentFile(p.target.dir, p.segment.Base, layout.LogSuffix)
}

// damagedBackup is a missing or corrupt part of a backup.
type damagedBackup struct {
	error
	partition string
	base      int64
}

func (d damagedBackup) Unwrap() error { return d.error }

func damageOf(p *bucket.Partition, g *bucket.Segment, err error) error {
	return damagedBackup{fmt.Errorf("%s, segment of offsets %d to %d: %w", p.Name, g.Base, g.End-1, err), p.Name, g.Base}
}

// plan returns the pieces that the files lack.
func (d *download) plan(ctx context.Context, targets []*restoredPartition) (map[bucket.ObjectID][]downloadPiece, error) {
	var files, resumed [][]downloadPiece
	for _, t := range targets {
		for _, g := range t.local() {
			pieces, at := make([]downloadPiece, len(g.Extents)), int64(0)
			for i := range g.Extents {
				pieces[i] = downloadPiece{target: t, segment: g, extent: &g.Extents[i], at: at}
				at += g.Extents[i].SizeBytes
			}
			files = append(files, pieces)
			if t.resumed && len(pieces) > 0 {
				resumed = append(resumed, pieces)
			}
		}
	}
	if len(resumed) > 0 {
		fmt.Fprintln(d.meter.out, "checking the files of an earlier attempt")
	}
	if err := each(resumed, restoreDownloads, func(pieces []downloadPiece) error { return d.findPresent(ctx, pieces) }); err != nil {
		return nil, err
	}
	byObject, presentBytes := map[bucket.ObjectID][]downloadPiece{}, int64(0)
	for _, pieces := range files {
		for _, p := range pieces {
			presentBytes += p.presentBytes
			d.meter.totalBytes += p.extent.SizeBytes - p.presentBytes
			if p.presentBytes < p.extent.SizeBytes {
				byObject[p.extent.Object] = append(byObject[p.extent.Object], p)
			}
		}
	}
	if presentBytes > 0 {
		fmt.Fprintf(d.meter.out, "resuming: %s are there, and %s are left\n", text.SizeUpToMiB(presentBytes), text.SizeUpToMiB(d.meter.totalBytes))
	}
	return byObject, nil
}

// run returns the first fault of each damaged segment if d.goOn is set. The files are not synced.
func (d *download) run(ctx context.Context, targets []*restoredPartition) (map[*bucket.Segment]error, error) {
	byObject, err := d.plan(ctx, targets)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	workers, large := restoreDownloads, make(chan struct{}, restoreDownloads)
	if d.fromBucket() {
		workers = restoreRequests
	}
	err = each(d.tasks(byObject), workers, func(t downloadTask) error {
		if t.sizeBytes >= restoreSmallBytes {
			if err := acquire(ctx, large); err != nil {
				return err
			}
			defer func() { <-large }()
		}
		err := t.run(ctx)
		if err != nil {
			cancel(err) // the other workers may have gigabytes to go
		}
		return err
	})
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.damage, nil
}

func (d *download) fromBucket() bool {
	_, is := d.records.(bucketRecords)
	return is
}

// downloadTask is the work of one request, whose response has sizeBytes.
type downloadTask struct {
	sizeBytes int64
	run       func(context.Context) error
}

func (d *download) tasks(byObject map[bucket.ObjectID][]downloadPiece) (tasks []downloadTask) {
	// In the order of their uploads, most files grow from front to back.
	objects := slices.SortedFunc(maps.Keys(byObject), func(a, b bucket.ObjectID) int {
		return cmp.Or(a.Term.Compare(b.Term), cmp.Compare(a.Number, b.Number))
	})
	for _, id := range objects {
		pieces := byObject[id]
		slices.SortFunc(pieces, func(a, b downloadPiece) int { return cmp.Compare(a.extent.At, b.extent.At) })
		first, last := pieces[0], pieces[len(pieces)-1].extent
		sizeBytes := last.At + last.SizeBytes - first.extent.At - first.presentBytes
		if len(pieces) == 1 && sizeBytes > restoreRangeBytes && d.fromBucket() {
			tasks = append(tasks, d.rangeTasks(first)...)
			continue
		}
		tasks = append(tasks, downloadTask{sizeBytes, func(ctx context.Context) error { return d.copyObject(ctx, pieces) }})
	}
	return tasks
}

// copyObject is given the pieces in their order in the object.
func (d *download) copyObject(ctx context.Context, pieces []downloadPiece) error {
	last := pieces[len(pieces)-1].extent
	records, release := d.records.upTo(last.At + last.SizeBytes)
	defer release()
	for _, p := range pieces {
		if err := d.copyPiece(ctx, records, p); err != nil {
			return err
		}
	}
	return nil
}

func (d *download) copyPiece(ctx context.Context, records storedRecords, p downloadPiece) error {
	if p.presentBytes > 0 {
		rest := extentRange{from: p.presentBytes, to: p.extent.SizeBytes}
		if err := d.copyRange(ctx, records, p, &rest); err != nil || p.isCompletedBy(rest) {
			return err
		}
	}
	return d.copyWhole(ctx, records, p)
}

// copyWhole overwrites what the file has of a piece, and reports damage.
func (d *download) copyWhole(ctx context.Context, records storedRecords, p downloadPiece) error {
	w := &pieceWriter{ctx: ctx, download: d, piece: p}
	err := records.stream(ctx, *p.extent, w)
	if own := errors.Join(w.err, w.close()); own != nil {
		return fmt.Errorf("%s: %w", p.target.Name, own)
	}
	if err == nil || !records.isDamage(err) {
		return err
	}
	err = damageOf(p.target.Partition, p.segment, err)
	if !d.goOn {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.damage == nil {
		d.damage = map[*bucket.Segment]error{}
	}
	d.damage[p.segment] = cmp.Or(d.damage[p.segment], err)
	return nil
}

// pieceWriter keeps its own error, which must not be taken for damage of the backup.
type pieceWriter struct {
	ctx      context.Context
	download *download
	piece    downloadPiece
	file     vfs.File
	err      error
}

func (w *pieceWriter) Write(b []byte) (int, error) {
	if fsys := w.download.fs; fsys != nil && w.file == nil {
		w.file, w.err = fsys.OpenFile(w.piece.path(), vfs.Create)
	}
	if w.err == nil && w.file != nil {
		_, w.err = w.file.WriteAt(b, w.piece.at)
	}
	if w.err == nil {
		w.err = w.download.meter.add(w.ctx, len(b))
	}
	if w.err != nil {
		return 0, w.err
	}
	w.piece.at += int64(len(b))
	return len(b), nil
}

func (w *pieceWriter) close() error {
	if w.file == nil {
		return nil
	}
	return w.file.Close()
}
