package logstore

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/internal/storage/tail"
	"kaas/logstore/segment"
)

// slowCommitMs is the age of a commit from which its volume may be frozen.
const slowCommitMs = 500

// appendRoute says where an append may put its batches.
type appendRoute struct {
	toMemory bool // the log's tail, if that takes them now
	toFile   bool // it may also open, roll and write
}

// routeOf chooses the route of so many bytes.
//
// An event loop never writes what could be buffered. It writes the rest itself, which saves handing
// each large batch to another goroutine, unless the volume is likely to make it wait.
func routeOf(p *Partition, bytes int, o *AppendOptions, c *Config) (r appendRoute) {
	r.toMemory = o.AwaitsCommit && c.FlushMessages <= 1 && bytes <= p.commits.MaxBufferedBytes()
	r.toFile = !o.NoWait || !r.toMemory && !p.SeveralVolumes() && !commitIsSlow(p)
	return r
}

func commitIsSlow(p *Partition) bool {
	sinceMs := p.commits.WaitingSinceMs()
	return sinceMs != 0 && p.store.upMs()-sinceMs >= slowCommitMs
}

// buffer copies batches into the tail of g, and reports whether that took them.
//
// +checklocks:p.mu
func (r appendRoute) buffer(p *Partition, g *segment.Segment, batches []byte) bool {
	if !r.toMemory {
		return false
	}
	v := p.commits.Pipeline()
	if !v.Buffers() {
		return false
	}
	size := g.SizeBytes.Load()
	b := g.OpenBuffer(v.Tails, tailOwner{p}, size)
	return b != nil && b.Append(batches, size, p.end.CommittedIn(g))
}

// write appends batches to the file of g, after what is buffered.
//
// +checklocks:p.mu
func (r appendRoute) write(p *Partition, g *segment.Segment, batches []byte, controls bool) error {
	f, err := g.Open()
	if err == nil {
		err = g.Buffer().Drain()
	}
	if err != nil {
		return err
	}
	size := g.SizeBytes.Load()
	err = g.Append(f, batches, size)
	if err == nil && controls {
		err = p.writeAborted(g, batches)
	}
	if err != nil {
		return p.end.WriteFailed(g.TakeBack(f, size, err))
	}
	return nil
}

// assignOffsets patches valid batches in place.
func assignOffsets(batches []byte, offset int64, leaderEpoch int32) {
	for rest := batches; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		v.SetBaseOffset(offset)
		v.SetPartitionLeaderEpoch(leaderEpoch)
		offset, rest = v.LastOffset()+1, after
	}
}

// tailOwner is a partition as the writer of its buffered bytes sees it.
type tailOwner struct{ p *Partition }

func (o tailOwner) WriteFailed(b *tail.Buffer, err error) {
	p := o.p
	if g := p.active.Load(); g == nil || g.Buffer() != b { // closed or recovered meanwhile
		return
	}
	if errors.Is(err, tail.ErrPostponed) {
		p.store.tailWarnings.Warn(p.store.logger, "the volume is full: some records stay in memory and "+
			"in the commit journal until it has space", "topic", p.topic, "partition", p.id, "error", err)
	}
	p.writeFailed(err)
}

var errNotInFiles = fmt.Errorf("%w: its newest records are only in the commit journal, "+
	"because the volume is full; free some space", ErrStorage)
