package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"kaas/internal/base/logscan"
	"kaas/internal/base/vfs"
	"kaas/meta"
)

// Reader gives a repair access to the logs of a backup. No backup can replace them while it is open.
type Reader struct{ store *store }

// Log is one partition of a backup.
type Log struct {
	// CleanedTo is the offset below which it was compacted, or -1.
	CleanedTo int64
	// Segments are read without the checksums of their chunks, so the caller must check each batch.
	Segments []logscan.Segment
}

// Open opens the finished backup in a directory.
func Open(dir string) (*Reader, error) {
	o := Options{Dir: dir}
	o.setDefaults()
	s, _, err := openFinished(o)
	if err != nil {
		return nil, err
	}
	return &Reader{s}, nil
}

// Close releases the backup.
func (r *Reader) Close() error { return r.store.close() }

// ClusterID returns the id of the cluster that the backup was taken from.
func (r *Reader) ClusterID() string { return r.store.ClusterID }

// TopicID returns the topic id of the partition with a directory name.
func (r *Reader) TopicID(name string) (id meta.UUID, found bool) {
	for _, p := range r.store.manifest.Partitions {
		if p.Name == name {
			return p.TopicID, true
		}
	}
	return id, false
}

// Log returns a partition, or nil if the backup lacks it. Its reads end with ctx.
func (r *Reader) Log(ctx context.Context, topicID meta.UUID, index int32) *Log {
	all := r.store.manifest.Partitions
	i := slices.IndexFunc(all, func(p partition) bool { return p.TopicID == topicID && p.Index == index })
	if i < 0 || topicID == (meta.UUID{}) {
		return nil
	}
	l := &Log{CleanedTo: all[i].CleanedTo}
	for _, g := range all[i].Segments {
		l.Segments = append(l.Segments, logscan.Segment{File: chunkReader{ctx, r.store, g.Chunks}, SizeBytes: g.SizeBytes, BaseOffset: g.Base, NextOffset: g.End})
	}
	return l
}

// chunkReader reads the chunks of a segment as one file.
type chunkReader struct {
	ctx    context.Context
	store  *store
	chunks []chunk
}

func (r chunkReader) ReadAt(p []byte, at int64) (n int, err error) {
	for _, c := range r.chunks {
		if at < c.SizeBytes && n < len(p) {
			part := p[n:][:min(int64(len(p)-n), c.SizeBytes-at)]
			if err := r.read(c, part, at); err != nil {
				return n, err
			}
			n += len(part)
		}
		at = max(at-c.SizeBytes, 0)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, r.ctx.Err()
}

// read takes what a truncated chunk lacks for zeros, so that only its batches are lost.
func (r chunkReader) read(c chunk, p []byte, at int64) error {
	f, err := r.store.fs.OpenFile(r.store.path(chunksName, c.Name), vfs.ReadOnly)
	if err != nil {
		return fmt.Errorf("the backup is incomplete: %w", err)
	}
	n, err := f.ReadAt(p, at)
	if err == io.EOF {
		clear(p[n:])
		err = nil
	}
	return errors.Join(err, f.Close())
}
