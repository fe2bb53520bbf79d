package logstore

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/internal/base/contain"
	"kaas/internal/base/vfs"
	"kaas/internal/storage/logend"
	"kaas/internal/storage/tail"
	"kaas/logstore/index"
	"kaas/logstore/mark"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
	"kaas/logstore/validate"
)

// Append validates records (one or more whole batches), assigns offsets and writes them. records are borrowed and patched
// in place: base offset, leader epoch and, where it is wrong or under LogAppendTime, the largest timestamp. Clients may append one batch at a time.
//
// On an error nothing has happened: offsets, producer state, indexes and watermarks are as before. After success the
// records are not yet durable: see WhenCommitted.
func (p *Partition) Append(records []byte, o AppendOptions) (AppendResult, error) {
	config := p.config.Load()
	route := routeOf(p, len(records), &o, config)
	if !route.toMemory && !route.toFile {
		return AppendResult{LogAppendTimeMs: -1}, ErrWouldBlock
	}
	nowMs := p.store.nowMs()
	rules := p.rules(config, o)
	if rules.Compacted && rules.FromClient {
		p.store.counters.KeyCheckBatches.Add(1)
	}
	info, err := validate.Info{}, o.Refused
	if err == nil {
		info, err = p.validateRecords(records, &rules, nowMs)
	}
	if err != nil && o.Verify && p.unverified(records, o.Guard) {
		// As in Kafka the coordinator hears of the batch, and may add the partition, before anybody looks at it.
		err = ErrUnverified
	}
	if err != nil {
		return AppendResult{LogAppendTimeMs: -1}, p.wrap(err)
	}
	if info.Decoded {
		p.store.counters.CountCheckBatches.Add(1)
	}
	return p.appendValid(records, &info, o, route, config, nowMs)
}

// appendValid is Append after the checks that need no state.
func (p *Partition) appendValid(records []byte, info *validate.Info, o AppendOptions, route appendRoute, config *Config, nowMs int64) (AppendResult, error) {
	defer contain.Fatal()
	contain.Point("append", p.topic)
	if info.Controls { // the transaction index must not get ahead of the log's file
		route.toMemory = false
	}
	if route.toFile {
		if err := p.warm(); err != nil {
			return AppendResult{}, p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
		}
	}
	var result AppendResult
	var err error
	switch {
	case !o.NoWait:
		p.volumeMu.Lock()
		p.mu.Lock()
		result, err = p.appendLocked(records, info, o, route, config, nowMs)
		p.volumeMu.Unlock()
	case p.lockNoWait():
		p.markLocked()
		result, err = p.appendLocked(records, info, o, route, config, nowMs)
	default:
		return AppendResult{LogAppendTimeMs: info.AppendTimeMs}, ErrWouldBlock
	}
	if err != nil || result.Duplicate {
		p.mu.Unlock()
		if err != nil && err != ErrWouldBlock {
			p.writeFailed(err)
			err = p.wrap(err)
		}
		return result, err
	}
	if config.FlushMessages <= 1 {
		result.BeganCommit = p.commits.Appended(len(records), o.Pipelined)
		p.mu.Unlock()
		return result, nil
	}
	waiters, moved := p.end.Advance(p.end.Position(), p.producers)
	switch dueMs, when := p.end.FlushDue(info.Records, config.FlushMessages, config.FlushMs, p.store.upMs); when {
	case logend.FlushNow:
		p.store.committer.Enqueue(&p.commits.Task)
	case logend.FlushAtDeadline:
		p.store.committer.Delay(&p.commits.Task, dueMs)
	}
	p.mu.Unlock()
	p.announce(waiters, moved)
	return result, nil
}

// writeFailed frees space, or takes the partition offline if its file is in doubt. Caller: no lock.
func (p *Partition) writeFailed(err error) {
	if vfs.IsFull(err) {
		p.store.janitor.Full()
	}
	if segment.IsShortened(err) || errors.Is(err, logend.ErrWriteBack) || errors.Is(err, tail.ErrFailed) {
		p.fail(logend.MarkFull(err))
	}
}

// unverified says whether records are a batch that the transaction's coordinator has to be asked about first.
func (p *Partition) unverified(records []byte, guard uint64) bool {
	v := batch.View(records)
	if len(v) < batch.HeaderBytes || !v.IsTransactional() || !v.HasProducerID() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return errors.Is(p.producers.CheckVerified(v, guard), ErrUnverified)
}

// warm opens the active segment and loads its index, where that was not done yet (the first append after a start), without
// the partition's lock: reads of a cold disk keep no other request waiting.
func (p *Partition) warm() error {
	g := p.active.Load() // nil: closed, the append finds out why
	if g == nil || g.IsOpen() || g.Sealed.Load() || !g.Acquire() {
		return nil
	}
	defer g.Release()
	if _, err := g.Open(); err != nil {
		return err
	}
	_, err := g.MemIndex()
	return err
}

var errFrozen = fmt.Errorf("%w: the partition is being moved to another log directory, try again", ErrStalled)

func stalledError(p *Partition) error {
	return fmt.Errorf("%w: a commit has not returned for %d ms; check the volume of %s",
		ErrStalled, p.store.upMs()-p.commits.SinceMs.Load(), p.logDir().path)
}

// appendLocked decides by the partition's state, writes, and only then changes the state.
//
// +checklocks:p.mu
func (p *Partition) appendLocked(records []byte, info *validate.Info, o AppendOptions, route appendRoute, c *Config, nowMs int64) (AppendResult, error) {
	result := AppendResult{LogStartOffset: p.logStart.Load(), LogAppendTimeMs: info.AppendTimeMs}
	result.OpenCount = p.OpenCount()
	if f := p.failure.Load(); f != nil {
		return result, *f
	}
	if p.frozen {
		return result, errFrozen
	}
	if p.Stalled() {
		return result, stalledError(p)
	}
	switch {
	case o.Origin == originCopy:
		if err := p.admitCopied(records); err != nil {
			return result, err
		}
	case p.mirror.ReadOnly(c.MirrorFollowing) && o.Origin != originPromotion:
		return result, ErrMirrored
	case o.LeaderEpoch < p.leaderEpoch.Load():
		return result, fmt.Errorf("%w: epoch %d, the log has %d", ErrFencedLeaderEpoch, o.LeaderEpoch, p.leaderEpoch.Load())
	}
	end := p.end.Position()
	if info.Producers && o.Origin != originCopy {
		repeated, err := p.checkProducers(records, o)
		if err != nil {
			return result, err
		}
		if repeated != nil && !o.AwaitsCommit { // this answer promises that the first outlives the process
			if err := p.active.Load().Flush(); err != nil {
				return result, fmt.Errorf("%w: %w", ErrStorage, err)
			}
		}
		if repeated != nil {
			p.producers.Seen(batch.View(records).ProducerID(), p.store.upMs())
			result.BaseOffset, result.LastOffset = repeated.FirstOffset(), repeated.LastOffset
			result.LogAppendTimeMs, result.Duplicate = repeated.TimestampMs, true
			return result, nil
		}
	}
	g, err := p.segmentFor(len(records), info, route, c, nowMs)
	if err == ErrWouldBlock {
		return result, err
	}
	if err != nil {
		return result, fmt.Errorf("%w: %w", ErrStorage, err)
	}
	result.BaseOffset, result.LastOffset = end.Offset, end.Offset+info.Records-1
	sentOffset := batch.View(records).BaseOffset()
	assignOffsets(records, end.Offset, o.LeaderEpoch)
	switch {
	case route.buffer(p, g, records):
	case !route.toFile:
		assignOffsets(records, sentOffset, o.LeaderEpoch) // they will be validated again
		return result, ErrWouldBlock
	default:
		if err := route.write(p, g, records, info.Controls); err != nil {
			return result, fmt.Errorf("%w: %w", ErrStorage, err)
		}
	}
	p.appended(g, records, info, o, c, nowMs)
	p.wantSpare(g, c)
	return result, nil
}

// checkProducers decides over all batches without a change; a batch that was appended before is returned.
//
// +checklocks:p.mu
func (p *Partition) checkProducers(records []byte, o AppendOptions) (*producer.Batch, error) {
	p.markers = p.markers[:0]
	for rest := records; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		rest = after
		if v.IsControl() {
			m, err := producer.ParseMarker(v)
			if err == nil {
				err = p.producers.CheckMarker(v, m)
				if err == nil && o.RaisedEpoch {
					err = p.producers.CheckRaised(v)
				}
			} else {
				err = fmt.Errorf("%w: %w", ErrInvalidRecord, err)
			}
			if err != nil {
				return nil, err
			}
			p.markers = append(p.markers, m)
			continue
		}
		if !v.HasProducerID() {
			continue
		}
		if o.Verify && v.IsTransactional() {
			if err := p.producers.CheckVerified(v, o.Guard); err != nil {
				return nil, err
			}
		}
		if repeated, err := p.producers.Check(v, o.Origin == OriginClient); err != nil || repeated != nil {
			return repeated, err
		}
		if o.Verify && v.IsTransactional() {
			if err := p.producers.CheckGuard(v, o.Guard); err != nil {
				return nil, err
			}
		}
		if v.IsTransactional() && o.Origin == OriginClient {
			if err := p.producers.CheckMemory(v); err != nil {
				return nil, err
			}
		}
	}
	return nil, nil
}

// writeAborted writes the transaction index entries of the markers in records, which stand in the log already: all, or, on
// an error, none.
//
// +checklocks:p.mu
func (p *Partition) writeAborted(g *segment.Segment, records []byte) error {
	next := 0
	var aborted []AbortedTxn
	for rest := records; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		rest = after
		if !v.IsControl() || !v.HasProducerID() {
			continue
		}
		m := p.markers[next]
		next++
		if a, ok := p.producers.AbortedBy(v, m); ok {
			aborted = append(aborted, a)
		}
	}
	if len(aborted) == 0 {
		return nil
	}
	if !g.HasTxnIndex {
		p.end.FileCreated()
	}
	err := g.AppendAborted(aborted)
	p.store.segmentMemory.countAborted(&p.tally, g.AbortedCount())
	return err
}

// appended takes over what stands in the file: indexes, producer state, epochs, marks. It can't fail.
//
// +checklocks:p.mu
func (p *Partition) appended(g *segment.Segment, records []byte, info *validate.Info, o AppendOptions, c *Config, nowMs int64) {
	at := g.SizeBytes.Load()
	entries := g.Writable() // segmentFor loaded it
	nextMarker := 0
	offset := int64(0)
	for rest := records; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		rest = after
		if g.FirstTimestampMs == segment.UnknownTimestamp && at == 0 {
			g.FirstTimestampMs = v.MaxTimestamp()
		}
		if ts := v.MaxTimestamp(); ts > g.MaxTimestampMs {
			g.MaxTimestampMs, g.MaxTimestampAt = ts, v.LastOffset()
		}
		if isUntimed(v) {
			g.Age.AllTimed, g.Age.SomeUntimed = false, true
		}
		if g.BytesSinceIndex > int64(c.IndexIntervalBytes) && p.indexEntryDue(c, at, g.BytesSinceIndex) {
			entries.Offsets.Append(index.OffsetEntry{RelativeOffset: int32(v.LastOffset() - g.BaseOffset), Position: int32(at)})
			index.AppendTime(entries, g.MaxTimestampMs, g.MaxTimestampAt, g.BaseOffset)
			g.BytesSinceIndex = 0
		}
		g.BytesSinceIndex += int64(len(v))
		if v.HasProducerID() {
			var m producer.Marker
			if v.IsControl() {
				m = p.markers[nextMarker]
				nextMarker++
			}
			p.producers.Apply(v, m, producer.Position{Offset: v.BaseOffset(), Base: g.BaseOffset, At: at}, p.store.upMs())
		}
		g.AddRecent(v.BaseOffset(), at)
		at += int64(len(v))
		offset = v.LastOffset() + 1
	}
	if p.epochNoted != o.LeaderEpoch+1 {
		p.noteEpoch(o.LeaderEpoch)
	}
	g.Unsynced, g.Age.AppendedMs = true, nowMs
	p.totalBytes.Add(int64(len(records)))
	g.EndOffset.Store(offset)
	g.SizeBytes.Store(at)
	p.end.Appended(mark.Position{Offset: offset, Base: g.BaseOffset, At: at})
	if at >= g.AheadAt {
		g.AskAhead(at, p.store.upMs())
	}
}

// noteEpoch lets a leader epoch begin here, if it is a new one.
//
// +checklocks:p.mu
func (p *Partition) noteEpoch(epoch int32) {
	if epoch > p.epochs.Latest() {
		p.epochs.Assign(epoch, p.end.Offset())
		p.leaderEpoch.Store(max(epoch, p.leaderEpoch.Load())) // a copied epoch is below the serving one
		p.publishEpochs()
	}
	p.epochNoted = epoch + 1
}
