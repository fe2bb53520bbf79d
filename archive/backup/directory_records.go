package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"syscall"

	"kaas/archive/bucket"
	"kaas/internal/vfs"
)

// directoryRecords shows each chunk of a directory as an object with one extent, and its manifest as a cut.
type directoryRecords struct {
	store *store

	mu sync.Mutex
	// +checklocks:mu
	chunks []chunk // by object number
}

func (d *directoryRecords) add(c chunk) bucket.Extent {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.chunks = append(d.chunks, c)
	id := bucket.ObjectID{Number: uint64(len(d.chunks) - 1)}
	return bucket.Extent{Object: id, SizeBytes: c.SizeBytes, CRC: c.CRC}
}

func (d *directoryRecords) chunk(e bucket.Extent) chunk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.chunks[e.Object.Number]
}

// replace gives an extent another file with the same bytes.
func (d *directoryRecords) replace(e bucket.Extent, c chunk) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.chunks[e.Object.Number] = c
}

// has reports whether an extent's file exists with its size.
func (d *directoryRecords) has(e bucket.Extent) bool {
	info, err := d.store.fs.Stat(d.store.path(chunksName, d.chunk(e).Name))
	return err == nil && info.SizeBytes == e.SizeBytes
}

// write stores what read delivers. After an error of read, the chunk has what came before it.
func (d *directoryRecords) write(ctx context.Context, m *meter,
	read func(use func([]byte) error) error) (chunk, error) {
	w := &chunkWriter{store: d.store}
	err := read(func(batches []byte) error {
		if err := w.write(batches); err != nil {
			return err
		}
		return m.add(ctx, len(batches))
	})
	if finishErr := w.finish(); finishErr != nil {
		return chunk{}, finishErr
	}
	return w.chunk, err
}

// extend stores what read delivers as one more chunk of a segment.
func (d *directoryRecords) extend(ctx context.Context, g *openSegment, m *meter,
	read func(use func([]byte) error) error) error {
	c, err := d.write(ctx, m, read)
	if c.SizeBytes > 0 {
		g.extents = append(slices.Clip(g.extents), d.add(c))
	}
	return err
}

func (d *directoryRecords) asCut(m *manifest) *bucket.Cut {
	files := func(from []file) (to []bucket.File) {
		for _, f := range from {
			to = append(to, bucket.File(f))
		}
		return to
	}
	cut := &bucket.Cut{
		ClusterID: d.store.ClusterID, Time: m.Began, NodeID: m.NodeID,
		NextProducerID: m.NextProducerID, Files: files(m.Files),
	}
	for _, from := range m.Partitions {
		p := &bucket.Partition{
			Name: from.Name, TopicID: from.TopicID, Index: from.Index, LogDir: from.LogDir,
			LogStart: from.LogStart, CleanedTo: from.CleanedTo, Files: files(from.Files),
			Appended: from.Appended, LeaderEpoch: from.LeaderEpoch, Acknowledged: from.Acknowledged,
			StaleSinceMs: from.StaleSinceMs, StaleReason: from.StaleReason,
		}
		for _, g := range from.Segments {
			for _, c := range g.Chunks {
				g.extents = append(g.extents, d.add(c))
			}
			p.Segments = append(p.Segments, g.toBucket(nil))
		}
		cut.Partitions = append(cut.Partitions, p)
	}
	return cut
}

// describe is the reverse of asCut for one partition.
func (d *directoryRecords) describe(e *bucket.Partition) partition {
	p := partition{
		Name: e.Name, TopicID: e.TopicID, Index: e.Index, LogDir: e.LogDir,
		LogStart: e.LogStart, CleanedTo: e.CleanedTo,
		Appended: e.Appended, LeaderEpoch: e.LeaderEpoch, Acknowledged: e.Acknowledged,
		StaleSinceMs: e.StaleSinceMs, StaleReason: e.StaleReason,
	}
	for _, f := range e.Files {
		p.Files = append(p.Files, file(f))
	}
	for _, s := range e.Segments {
		g := fromBucket(s)
		g.extents = nil
		for _, extent := range s.Extents {
			g.Chunks = append(g.Chunks, d.chunk(extent))
		}
		p.Segments = append(p.Segments, g)
	}
	return p
}

func (d *directoryRecords) stream(_ context.Context, e bucket.Extent, w io.Writer) error {
	return d.store.readChunk(d.chunk(e), func(b []byte) error {
		_, err := w.Write(b)
		return err
	})
}

func (d *directoryRecords) upTo(int64) (storedRecords, func()) { return d, func() {} }

func (d *directoryRecords) readAt(_ context.Context, e bucket.Extent, p []byte, at int64) (int, error) {
	f, err := d.store.fs.OpenFile(d.store.path(chunksName, d.chunk(e).Name), vfs.ReadOnly)
	if err != nil {
		return 0, fmt.Errorf("the backup is incomplete: %w", err)
	}
	defer func() { _ = f.Close() }() // only read from
	return f.ReadAt(p, at)
}

func (*directoryRecords) isDamage(err error) bool {
	failed, ofFile := errors.AsType[*fs.PathError](err)
	return !ofFile || errors.Is(failed, fs.ErrNotExist) || errors.Is(failed, syscall.EIO)
}
