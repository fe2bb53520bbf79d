package logstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"kaas/codec/batch"
	"kaas/internal/base/pace"
	"kaas/logstore/layout"
)

const (
	// A recovery waits this long for the readers of a network volume, and then tries again later.
	closePatience = time.Second
	closePause    = 2 * time.Millisecond
	// offlineCopyBytes bounds a checked copy, unless its first batch is larger.
	offlineCopyBytes = 128 << 10
)

// offlineFiles is the use of a log's files between its failure and its recovery.
type offlineFiles struct {
	// closing keeps new reads out while close waits for the running ones.
	closing sync.RWMutex
}

// close closes the descriptors of p, before each attempt to recover it. The client of a network
// volume ties a failure to them. JuiceFS repeats the error until they are closed. GlusterFS retries
// their writes, and gives their close the error of a newer descriptor.
//
// On a local volume, a response that is being sent keeps its descriptor. It does no harm there,
// and a stalled consumer must not keep the log offline.
func (o *offlineFiles) close(p *Partition) error {
	o.closing.Lock()
	defer o.closing.Unlock()
	return closeFailedFiles(p)
}

// replace closes what readers have opened during the recovery, and lets p adopt its result q.
//
// +checklocks:p.headMu
// +checklocks:p.writeOutMu
func (o *offlineFiles) replace(p, q *Partition) error {
	o.closing.Lock()
	defer o.closing.Unlock()
	if err := closeFailedFiles(p); err != nil {
		q.close()
		return err
	}
	return p.adopt(q)
}

func closeFailedFiles(p *Partition) error {
	p.mu.Lock()
	spare := p.spare
	p.spare = nil
	p.mu.Unlock()
	p.store.segments.DropSpare(spare)
	ctx, cancel := context.WithTimeout(context.Background(), closePatience)
	defer cancel()
	for _, g := range p.segments.Load().All {
		g.Buffer().Stop() // a late write would bring back what the recovery cuts
		for !g.CloseFailed(&p.mu) && p.logDir().commits.Network {
			if !pace.Sleep(ctx, closePause) {
				return fmt.Errorf("a call on %s has not returned yet; check the volume",
					g.Path(layout.LogSuffix))
			}
		}
	}
	return nil
}

// read is Partition.read for a log that readErr lets serve. Above the recovery point, the page
// cache may have the only good copy of the file's bytes, and can drop it at any time. So those
// batches are copied to memory and checked. In place of a bad one the reader gets the log's failure.
func (o *offlineFiles) read(p *Partition, offset int64, maxBytes int, minOneBatch bool, iso Isolation) (Slice, error) {
	o.closing.RLock()
	defer o.closing.RUnlock()
	failure, trusted := p.Err(), trustedEnd(p)
	if failure != nil && offset >= trusted {
		maxBytes = min(maxBytes, offlineCopyBytes)
	}
	s, err := p.readSegments(offset, maxBytes, minOneBatch, iso, false)
	if failure == nil {
		return s, err
	}
	if errors.Is(err, ErrCorruptMessage) && offset >= trusted {
		return Slice{}, failure
	}
	if err != nil || s.Len == 0 || s.Remote() {
		return s, err
	}
	trustedBytes := 0
	err = s.EachHeader(false, func(header batch.View) bool {
		if header.LastOffset() < trusted {
			trustedBytes += header.SizeBytes()
		}
		return header.LastOffset()+1 < trusted
	})
	if trustedBytes > 0 {
		s.Cut(0, trustedBytes)
		return s, nil
	}
	if err == nil {
		err = s.Detach(p.logDir().commits.Tails)
	}
	if err != nil {
		s.Release()
		return Slice{}, fmt.Errorf("%w; offset %d cannot be read meanwhile: %s", failure, offset, err.Error())
	}
	return s, nil
}

// trustedEnd is the offset below which no failed write can have harmed the files of p.
func trustedEnd(p *Partition) int64 { return min(p.recoveryPoint.Load(), p.end.Synced()) }

// lookupErr is readErr for lookups by time, which would pass over a damaged batch.
func (p *Partition) lookupErr(iso Isolation) error {
	next := max(trustedEnd(p), p.logStart.Load())
	for p.Err() != nil {
		s, err := p.Read(next, offlineCopyBytes, true, iso)
		if err != nil || s.Len == 0 {
			return err
		}
		err = p.EachHeader(&s, false, func(header batch.View) bool {
			next = header.LastOffset() + 1
			return true
		})
		s.Release()
		if err != nil {
			return err
		}
	}
	return nil
}
