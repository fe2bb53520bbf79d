package backup

import (
	"context"
	"io"
	"slices"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
	"kaas/meta"
)

// Reader gives a repair access to the logs of a backup. No backup can replace those in a directory while it is open.
type Reader struct{ from *stored }

// Log is one partition of a backup.
type Log struct {
	Gaps recovery.Gaps
	// CleanedTo is the offset below which it was compacted, or -1.
	CleanedTo int64
	// Segments are read without the checksums of their extents, so the caller must check each batch.
	Segments []logfile.Segment
	// Mirror is the content of its kaas-mirror, or nil.
	Mirror []byte
}

// Open opens the finished backup in a directory.
func Open(dir string) (*Reader, error) { return openReader(context.Background(), Options{Dir: dir}) }

// OpenBucket opens the newest cut of a bucket. It never writes to it.
func OpenBucket(ctx context.Context, store objstore.Store) (*Reader, error) {
	return openReader(ctx, Options{Bucket: store})
}

func openReader(ctx context.Context, o Options) (*Reader, error) {
	o.setDefaults()
	from, err := openStored(ctx, o)
	if err != nil {
		return nil, err
	}
	return &Reader{from}, nil
}

// Close releases the backup.
func (r *Reader) Close() error { return r.from.close() }

// ClusterID returns the id of the cluster that the backup was taken from.
func (r *Reader) ClusterID() string { return r.from.ClusterID }

// TopicID returns the topic id of the partition with a directory name.
func (r *Reader) TopicID(name string) (id meta.UUID, found bool) {
	for _, p := range r.from.Partitions {
		if p.Name == name {
			return p.TopicID, true
		}
	}
	return id, false
}

// Log returns a partition, or nil if the backup lacks it. Its reads end with ctx.
func (r *Reader) Log(ctx context.Context, topicID meta.UUID, index int32) *Log {
	all := r.from.Partitions
	i := slices.IndexFunc(all, func(p *bucket.Partition) bool { return p.TopicID == topicID && p.Index == index })
	if i < 0 || topicID == (meta.UUID{}) {
		return nil
	}
	l := &Log{CleanedTo: all[i].CleanedTo, Gaps: gapsOf(all[i])}
	for _, f := range all[i].Files {
		if f.Path == checkpoint.MirrorName {
			l.Mirror = f.Content
		}
	}
	for _, g := range all[i].Segments {
		l.Segments = append(l.Segments, logfile.Segment{File: extentReader{ctx, r.from.records, g.Extents}, SizeBytes: g.SizeBytes, BaseOffset: g.Base, NextOffset: g.End})
	}
	return l
}

// extentReader reads the extents of a segment as one file.
type extentReader struct {
	ctx     context.Context
	records storedRecords
	extents []bucket.Extent
}

func (r extentReader) ReadAt(p []byte, at int64) (n int, err error) {
	for _, e := range r.extents {
		if at < e.SizeBytes && n < len(p) {
			part := p[n:][:min(int64(len(p)-n), e.SizeBytes-at)]
			// What a truncated object lacks counts as zeros, so that only its batches are lost.
			if read, err := r.records.readAt(r.ctx, e, part, at); err == io.EOF {
				clear(part[read:])
			} else if err != nil {
				return n, err
			}
			n += len(part)
		}
		at = max(at-e.SizeBytes, 0)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, r.ctx.Err()
}
