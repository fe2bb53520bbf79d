package backup

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"kaas/internal/archive/bucket"
	"kaas/internal/base/crc32c"
	"kaas/internal/base/limits"
)

const (
	// archivePackBytes is the size of a pack, unless one batch is larger. At 10 MB/s a day has 60,000 packs.
	// archivePackUploads are sent at once while one more is filled, which bounds a round's memory.
	archivePackBytes   = 16 << 20
	archivePackUploads = 3
)

// packer puts the new batches of many segments into few objects.
type packer struct {
	writer  *bucket.Writer
	fail    context.CancelCauseFunc
	buffers chan []byte // those that are not being filled or sent
	uploads sync.WaitGroup

	mu sync.Mutex
	// +checklocks:mu
	current *pack
	// +checklocks:mu
	remainingBytes int64
	// +checklocks:mu
	pieces map[*openSegment][]piece
}

type pack struct {
	content []byte
	id      bucket.ObjectID // zero until it is uploaded
}

type piece struct {
	bucket.Extent
	pack *pack
}

// pack stores what was read of the logs. After an error, the segments keep what has arrived.
func (t *term) pack(ctx context.Context, logs []*partitionLog) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var small, large []*partitionLog
	var totalBytes int64
	for _, l := range logs {
		var unsaved int64
		for _, g := range l.segments {
			if n := len(g.extents); n > 0 && g.unsaved() > 0 && g.extents[n-1].Object.Kind == bucket.KindSegment {
				g.extents = nil // recovery has made it the active segment again, and a segment object must stand alone
			}
			unsaved += g.unsaved()
		}
		if totalBytes += unsaved; unsaved > limits.BackupReadBytes {
			large = append(large, l)
		} else if unsaved > 0 {
			small = append(small, l)
		}
	}
	p := &packer{writer: t.writer, fail: cancel, buffers: make(chan []byte, archivePackUploads+1), remainingBytes: totalBytes, pieces: map[*openSegment][]piece{}}
	for range cap(p.buffers) {
		p.buffers <- nil
	}
	copyLog := func(l *partitionLog) error {
		err := l.copyUnsaved(func(g *openSegment) error {
			err := g.readUnsaved(ctx, func(batches []byte) error { return p.add(ctx, g, batches) })
			if err != nil && ctx.Err() == nil { // these may not be the bytes of the cut
				p.forget(g)
				g.segment = segment{Base: g.Base, End: g.Base}
			}
			return err
		})
		l.pinned = l.pinned && err == nil // the next cut reads it again, and leaves it out if the fault lasts
		return err
	}
	err := each(small, backupCopiers, copyLog)
	if err == nil {
		err = each(large, 1, copyLog) // one at a time, so that each has one extent in a pack
	}
	p.finish(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (p *packer) add(ctx context.Context, g *openSegment, batches []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current != nil && len(p.current.content)+len(batches) > archivePackBytes {
		p.send(ctx)
	}
	if p.current == nil {
		p.current = &pack{content: slices.Grow(<-p.buffers, int(min(max(p.remainingBytes, 0), archivePackBytes)))}
	}
	pieces, at := p.pieces[g], int64(len(p.current.content))
	if n := len(pieces); n == 0 || pieces[n-1].pack != p.current || pieces[n-1].At+pieces[n-1].SizeBytes != at {
		pieces = append(pieces, piece{bucket.Extent{At: at}, p.current})
	}
	last := &pieces[len(pieces)-1]
	last.SizeBytes, last.CRC = last.SizeBytes+int64(len(batches)), crc32c.Update(last.CRC, batches)
	p.pieces[g], p.current.content = pieces, append(p.current.content, batches...)
	p.remainingBytes -= int64(len(batches))
	return context.Cause(ctx)
}

func (p *packer) forget(g *openSegment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.pieces, g)
}

// +checklocks:p.mu
func (p *packer) send(ctx context.Context) {
	full := p.current
	p.current = nil
	p.uploads.Go(func() {
		var err error
		if full.id, err = p.writer.Put(ctx, bucket.KindPack, bytes.NewReader(full.content), int64(len(full.content))); err != nil {
			p.fail(err)
			full.content = nil // the HTTP client may still read it
		}
		p.buffers <- full.content[:0]
		full.content = nil
	})
}

// finish waits for the uploads, and gives each segment its extents up to the first that has not arrived.
func (p *packer) finish(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current != nil && ctx.Err() == nil {
		p.send(ctx)
	}
	p.uploads.Wait()
	for g, pieces := range p.pieces {
		extents := make([]bucket.Extent, len(g.extents), len(g.extents)+len(pieces)) // cuts share the old array
		copy(extents, g.extents)
		for _, piece := range pieces {
			if piece.Object = piece.pack.id; piece.Object == (bucket.ObjectID{}) {
				break
			}
			extents = append(extents, piece.Extent)
		}
		g.extents = extents
	}
}
