package schemalog

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"kaas/codec/batch"
	"kaas/coord/shardlog"
	"kaas/logstore"
	"kaas/logstore/logfile"
	"kaas/obs"
	"kaas/registry"
)

// local is the partition while this broker serves it.
type local struct {
	owner *Log
	log   *logstore.Partition
	// writer is set while the shard has a machine.
	writer atomic.Pointer[writer]
	// identity caches what comes from the partition's files.
	identity atomic.Pointer[identity]
	// sawComplete belongs to copyWasComplete.
	sawComplete atomic.Bool

	marks marks
	// markedTo and markWarnings belong to markImage.
	markedTo     int64
	markWarnings obs.Limited
}

// identity is what an image depends on besides the records.
type identity struct {
	// Only a recovery or a new log start changes the losses.
	openCount int32
	start     int64

	digest [16]byte
	losses []loss
}

func newLocal(owner *Log, log *logstore.Partition) *local {
	return &local{owner: owner, log: log, marks: marks{dir: owner.o.IDs}}
}

// fetch implements leader.
func (p *local) fetch(ctx context.Context, at position) (chunk, error) {
	c, err := p.read(at)
	if err == nil && c.next >= c.end {
		err = p.confirm(ctx)
	}
	if p.owner.local.Load() != p || errors.Is(p.log.Err(), logstore.ErrFenced) {
		return chunk{}, errMoving
	}
	return c, err
}

func (p *local) read(at position) (chunk, error) {
	if err := p.checkUsable(); err != nil {
		return chunk{}, err
	}
	id, err := p.identify()
	if err != nil {
		return chunk{}, err
	}
	c := chunk{log: id.digest, end: p.log.HighWatermark(), next: at.end}
	if c.restart = at.log != id.digest || at.end > c.end; !c.restart {
		found, err := p.hasLastBatch(at)
		if err != nil {
			return chunk{}, unreadable(at.lastOffset, err)
		}
		c.restart = !found
	}
	if c.restart {
		c.losses, c.next = id.losses, id.start
	}
	if c.next >= c.end {
		return c, nil
	}
	if c.batches, err = shardlog.Read(p.log, c.next, logstore.ReadUncommitted, new([]byte)); err != nil {
		return chunk{}, unreadable(c.next, err)
	}
	if len(c.batches) == 0 { // the rest was compacted away
		c.next = c.end
	}
	for rest := c.batches; len(rest) > 0; {
		var view batch.View
		if view, rest, err = batch.Next(rest); err != nil {
			return chunk{}, unreadable(c.next, err)
		}
		if view.LastOffset() < c.next {
			return chunk{}, unreadable(c.next, errors.New("the offsets of a batch are damaged"))
		}
		c.next = view.LastOffset() + 1
	}
	c.end = p.log.HighWatermark()
	if c.next > c.end {
		return chunk{}, unreadable(c.end, errors.New("the offsets of a batch are damaged"))
	}
	return c, nil
}

// checkUsable refuses a log that would look like a registry without some of its schemas.
func (p *local) checkUsable() error {
	if err := p.log.Err(); err != nil {
		return failed(registry.ErrStorage, "its partition is offline: %v", err)
	}
	if p.log.ReadOnly() {
		if !p.copyWasComplete() {
			return failed(registry.ErrStorage, "the mirror has not copied all of it yet; see kaas mirror status")
		}
		return nil
	}
	if check := p.owner.o.CheckEmpty; check != nil && p.log.LogEndOffset() == 0 {
		if err := check(); err != nil {
			return failed(registry.ErrStorage, "it is empty, and the schemas may be in an earlier topic: %v", err)
		}
	}
	return nil
}

// copyWasComplete stays true once the copy has had all records of a source. The mirror stores that
// only a second later, and the source may have a new record by then.
func (p *local) copyWasComplete() bool {
	m := p.log.Mirror().File
	if m == nil {
		return false
	}
	sourceEnd, known := p.log.SourceEnd()
	complete := known && p.log.HighWatermark() >= sourceEnd
	if complete && sourceEnd > 0 {
		p.sawComplete.Store(true)
	}
	return complete || m.WasComplete || p.sawComplete.Load()
}

func (p *local) identify() (*identity, error) {
	id := &identity{openCount: p.log.OpenCount(), start: p.log.LogStartOffset()}
	if known := p.identity.Load(); known != nil && known.openCount == id.openCount && known.start == id.start {
		return known, nil
	}
	lost, err := p.log.Lost()
	if err != nil {
		return nil, failed(registry.ErrStorage, "its list of lost records cannot be read: %v", err)
	}
	if id.start > 0 { // compaction leaves the start alone
		id.losses = append(id.losses, loss{id.start - 1,
			fmt.Sprintf("the records before offset %d were deleted or lost", id.start)})
	}
	for _, r := range lost.Ranges {
		if r.To > id.start {
			id.losses = append(id.losses, loss{r.To - 1,
				fmt.Sprintf("the records from offset %d to %d were lost", r.From, r.To-1)})
		}
	}
	topicID := p.log.TopicID
	content := topicID[:]
	for _, l := range id.losses {
		content = binary.BigEndian.AppendUint64(content, uint64(l.lastOffset))
	}
	sum := sha256.Sum256(content)
	id.digest = [16]byte(sum[:])
	p.identity.Store(id)
	return id, nil
}

// hasLastBatch reports whether the log still has the batch that an image has read last.
func (p *local) hasLastBatch(at position) (found bool, err error) {
	if at.lastOffset < 0 {
		return true, nil
	}
	slice, err := p.log.Reader().Read(logstore.ReadRequest{
		Offset:      at.lastOffset,
		MaxBytes:    1,
		MinOneBatch: true,
		Isolation:   logstore.ReadUncommitted,
	})
	if _, damaged := errors.AsType[logfile.DamagedRange](err); damaged {
		return true, nil // a new image could only know less
	}
	if err != nil {
		return false, err
	}
	defer slice.Release()
	if slice.Len == 0 {
		return false, nil
	}
	err = p.log.Reader().EachHeader(&slice, false, func(header batch.View) bool {
		found = header.BaseOffset() == at.lastOffset && header.CRC() == at.lastCRC
		return false
	})
	return found, err
}

// confirm returns nil if no other broker had taken the log over at some time after the call. The
// caller rules out a planned move, which leaves the fence alone.
func (p *local) confirm(ctx context.Context) error {
	c := p.owner.o.Cluster
	if c == nil {
		return nil
	}
	result := make(chan error, 1)
	c.ConfirmFence(func(err error) { result <- err })
	select {
	case err := <-result:
		if err != nil {
			return notYet("its leader has been replaced: %v; try again", err)
		}
		return nil
	case <-ctx.Done():
		return errSlow
	}
}
