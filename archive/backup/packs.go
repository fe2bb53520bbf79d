package backup

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"kaas/archive/bucket"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/crc32c"
	"kaas/internal/limits"
)

const (
	// archivePackBytes is the size of a pack, unless one batch is larger. At 10 MB/s a day has 60,000 packs.
	archivePackBytes = 16 << 20
	// Up to archivePackUploads are sent at once while one more is filled. All new records pass
	// through packs, and a connection to another region carries only about 40 MB/s.
	archivePackUploads = 8
	// Packs divide the descriptors, and one that has used up its part is sent early. So a round
	// with little to send has only archiveFewestPackUploads.
	archiveFewestPackUploads = 3
)

// packer puts the new batches of many segments into few objects.
type packer struct {
	writer   *bucket.Writer
	fail     context.CancelCauseFunc
	logger   *slog.Logger
	memory   *budget.Allowance
	maxFiles int           // that one pack keeps open
	slots    chan struct{} // one for each pack that is being filled or sent
	uploads  sync.WaitGroup

	mu sync.Mutex
	// +checklocks:mu
	current *pack
	// +checklocks:mu
	pieces map[*openSegment][]piece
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
		totalBytes += unsaved
		if unsaved > limits.BackupReadBytes {
			large = append(large, l)
		} else if unsaved > 0 {
			small = append(small, l)
		}
	}
	packs := int(min(max(totalBytes/archivePackBytes+1, archiveFewestPackUploads), archivePackUploads)) + 1
	p := &packer{
		writer: t.writer, fail: cancel, logger: t.Logger, pieces: map[*openSegment][]piece{},
		memory:   budget.NewAllowance(t.Memory.Archiver, budget.ArchivePacks),
		maxFiles: max(int(t.descriptors.limit)/packs, 1), slots: make(chan struct{}, packs),
	}
	// A log that has changed since the cut does not stop the others. They may hold the descriptors
	// that would have kept its segments readable, and every further attempt would fail as this one.
	var changed atomic.Pointer[error]
	copyLog := func(l *partitionLog) error {
		err := l.guard(t.Logger, "archive.pack", func() error {
			return l.copyUnsaved(func(g *openSegment) error { return p.addSegment(ctx, l, g) })
		})
		if l.halted != nil { // the pack that is being filled may be damaged
			cancel(transient{err})
		}
		l.pinned = l.pinned && err == nil // the next cut reads it again, and leaves it out if the fault lasts
		if isTransient(err) && ctx.Err() == nil {
			changed.CompareAndSwap(nil, &err)
			return nil
		}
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
	if first := changed.Load(); err == nil && first != nil {
		return *first
	}
	return err
}

// addSegment takes over the segment's open file.
func (p *packer) addSegment(ctx context.Context, l *partitionLog, g *openSegment) error {
	f := &packedFile{File: g.file, path: g.path, descriptors: l.descriptors}
	f.references.Store(1)
	defer func() {
		g.file = nil
		f.release()
	}()
	fileAt := g.storedBytes()
	err := g.readUnsaved(ctx, func(batches []byte) error {
		p.add(ctx, g, batches, f, fileAt)
		fileAt += int64(len(batches))
		return context.Cause(ctx)
	})
	if err != nil && ctx.Err() == nil { // these may not be the bytes of the cut
		p.forget(g)
		g.segment = segment{Base: g.Base, End: g.Base}
	}
	return err
}

func (p *packer) add(ctx context.Context, g *openSegment, batches []byte, f *packedFile, fileAt int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current != nil {
		sizeBytes, files := p.current.size()
		if sizeBytes+int64(len(batches)) > archivePackBytes || files > p.maxFiles {
			p.send(ctx)
		}
	}
	if p.current == nil {
		p.slots <- struct{}{}
		p.current = &pack{held: p.memory.Hold()}
	}
	pieces := p.pieces[g]
	at := p.current.add(batches, f, fileAt)
	if n := len(pieces); n == 0 || pieces[n-1].pack != p.current || pieces[n-1].At+pieces[n-1].SizeBytes != at {
		pieces = append(pieces, piece{bucket.Extent{At: at}, p.current})
	}
	last := &pieces[len(pieces)-1]
	last.SizeBytes, last.CRC = last.SizeBytes+int64(len(batches)), crc32c.Update(last.CRC, batches)
	p.pieces[g] = pieces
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
		defer func() { <-p.slots }()
		err := contain.Archiver.Run(p.logger, func() (err error) {
			sizeBytes, _ := full.size()
			full.id, err = p.writer.Put(ctx, bucket.KindPack, full, sizeBytes)
			return err
		})
		readErr := full.release()
		if err != nil {
			p.fail(cmp.Or(readErr, err))
		}
	})
}

// finish waits for the uploads, and gives each segment its extents up to the first that has not arrived.
func (p *packer) finish(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current != nil && ctx.Err() == nil {
		p.send(ctx)
	} else if p.current != nil {
		_ = p.current.release() // it was never read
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
