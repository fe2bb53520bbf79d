package console

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"kaas/codec/batch"
	"kaas/console/records"
	"kaas/logstore"
	"kaas/logstore/logfile"
	"kaas/logstore/remotelog"
)

const (
	// consoleScanWindow is the most offsets of one step from newer to older messages, which cannot be interrupted.
	consoleScanWindow = 2048
	// consoleReadBytes is the size of one read of the log.
	consoleReadBytes = 256 << 10
)

var (
	errNotServed   = errors.New("the partition is offline or moving; try again")
	errDownloading = errors.New("these messages are in object storage and are still being downloaded; try again")
)

// partitionReader reads a span in steps, and shrinks it by what it has read.
type partitionReader struct {
	*span
	scan *scan
	log  *logstore.Partition
	// window is the number of offsets that the next backward step tries.
	window int64
	// timestampMs is that of the record which is nearest to the rest of the span.
	timestampMs int64
	hasTime     bool

	// These belong to one step, which looks at the offsets from next to before High.
	next    int64
	stopped bool
	found   []message
	inRun   bool // the last run of Undecoded may grow
}

// open resolves the bounds of a span. log may be nil.
func (s *scan) open(log *logstore.Partition, p *span) *partitionReader {
	r := &partitionReader{span: p, scan: s, log: log, window: consoleRows}
	if log == nil {
		p.Problem = errNotServed.Error()
		return r
	}
	p.Start, p.End = log.LogStartOffset(), log.LastStableOffset()
	p.Held = max(log.HighWatermark()-p.End, 0)
	if p.Low == unset && s.TimeMs != nil {
		offset, err := offsetAt(s.ctx, log, *s.TimeMs)
		if err != nil {
			p.Problem = err.Error()
			return r
		}
		p.Low = offset
	}
	if p.High == unset {
		p.High = p.End
	}
	p.Low = min(max(p.Low, p.Start), p.End)
	p.High = min(max(p.High, p.Low), p.End)
	if p.From = p.Low; s.Backward {
		p.From = p.High
	}
	return r
}

// offsetAt returns the first offset with this time or a later one, or else the high watermark.
func offsetAt(ctx context.Context, log *logstore.Partition, timeMs int64) (offset int64, err error) {
	offset = log.HighWatermark()
	err = awaitRemote(ctx, func() error {
		found, ok, err := log.Reader().OffsetForTimestamp(ctx, timeMs, logstore.ReadUncommitted)
		if ok {
			offset = found.Offset
		}
		return err
	})
	return offset, err
}

// awaitRemote repeats read while it waits for the bucket.
func awaitRemote(ctx context.Context, read func() error) error {
	var last error
	err := remotelog.Await(ctx, func() error {
		last = read()
		return last
	})
	if remotelog.PendingOf(last) != nil {
		return errDownloading
	}
	return err
}

func (r *partitionReader) done() bool { return r.Problem != "" || r.Low >= r.High }

// read makes one step, and returns at most a page of messages in the order of the scan.
func (r *partitionReader) read() []message {
	r.found, r.stopped, r.hasTime, r.inRun = nil, false, false, false
	step := r.forward
	if r.scan.Backward {
		step = r.backward
	}
	if err := step(); err != nil {
		r.Problem = err.Error()
	}
	r.dropUnreadRuns()
	return r.found
}

func (r *partitionReader) forward() error {
	c, err := r.fetch(r.Low, 0)
	if err != nil {
		return err
	}
	r.next = r.Low
	err = r.addChunk(c)
	r.Low = min(r.next, r.High)
	return err
}

// backward reads the last offsets of the span. Logs can only be read forward, so it guesses where to begin,
// and moves that up until one read reaches the end.
func (r *partitionReader) backward() error {
	from := max(r.Low, r.High-r.window)
	c, err := r.fetch(from, r.High)
	for err == nil && c.next < r.High {
		from = max(c.next, from+(r.High-from)/2)
		c, err = r.fetch(from, r.High)
	}
	if err != nil {
		return err
	}
	if r.scan.matcher != nil && len(c.batches) > 0 { // a search takes all of a batch that it has read anyway
		from = min(from, max(r.Low, c.batches[0].BaseOffset(), r.High-consoleScanWindow))
	}
	r.next = from
	if err := r.addChunk(c); err != nil {
		r.found = nil
		return err
	}
	if r.window = r.High - from; len(r.found) < consoleRows && !c.moreThanHalfBelow(r.High) {
		r.window *= 2
	}
	if r.hasTime { // a gap from compaction is crossed in steps of any size
		r.window = min(r.window, consoleScanWindow)
	}
	if r.High = from; len(r.found) > 0 && (len(r.found) == consoleRows || r.found[0].Offset < from) {
		r.High = r.found[0].Offset
	}
	slices.Reverse(r.found)
	return nil
}

// chunk is one read of the log. It covers the offsets up to before next.
type chunk struct {
	batches []batch.View
	aborted []logstore.AbortedTxn
	next    int64
}

func (c chunk) moreThanHalfBelow(offset int64) bool {
	size := 0
	for _, view := range c.batches {
		if view.BaseOffset() < offset {
			size += len(view)
		}
	}
	return size > consoleReadBytes/2 && len(c.batches) > 1
}

// fetch reads into the scan's buffer. Of a batch that is too large, it reads only the header. A chunk that
// is known to end before the offset atLeast has no batches.
func (r *partitionReader) fetch(offset, atLeast int64) (c chunk, err error) {
	var slice logstore.Slice
	err = awaitRemote(r.scan.ctx, func() (err error) {
		slice, c.aborted, err = r.log.Reader().ReadWithAborted(logstore.ReadRequest{
			Offset:      offset,
			MaxBytes:    consoleReadBytes,
			MinOneBatch: true,
		}, nil)
		return err
	})
	if damaged, ok := errors.AsType[logfile.DamagedRange](err); ok {
		return chunk{batches: []batch.View{damaged.StandIn()}, next: damaged.ToOffset}, nil
	}
	if err != nil {
		return c, err
	}
	defer slice.Release()
	if c.next = slice.UpperOffset(); c.next > offset && c.next < atLeast {
		return c, nil
	}
	oversized := slice.Len > r.scan.batchBytes
	if oversized {
		slice.Len = batch.HeaderBytes
	}
	r.scan.spentBytes += slice.Len
	r.scan.buffer = slices.Grow(r.scan.buffer[:0], slice.Len)[:slice.Len]
	r.scan.countMemory()
	data := r.scan.buffer
	if c.next = r.High; len(data) == 0 { // the rest was compacted away
		return c, nil
	}
	if err := slice.CopyTo(data); err != nil {
		return c, err
	}
	for len(data) > 0 {
		view := batch.View(data)
		if oversized {
			data = nil
		} else if view, data, err = batch.Next(data); err != nil {
			return c, fmt.Errorf("at offset %d: %w", offset, err)
		}
		c.batches, c.next = append(c.batches, view), max(view.LastOffset(), offset)+1 // a damaged header must not stop the progress
	}
	return c, nil
}

func (r *partitionReader) addChunk(c chunk) error {
	for _, view := range c.batches {
		switch {
		case view.BaseOffset() >= r.High:
		case len(view) < view.SizeBytes():
			r.skip(view, true, fmt.Errorf("the batch has %s, and the console opens at most %s", formatBytes(float64(view.SizeBytes())), formatBytes(float64(r.scan.batchBytes))))
		case !view.VerifyCRC():
			r.log.InspectDamage(r.scan.ctx, view.BaseOffset(), view.BaseOffset()+1)
			r.skip(view, true, errors.New("the batch's CRC is wrong; check the data directory with kaas doctor"))
		case view.IsControl() || isAborted(view, c.aborted):
		default:
			if err := r.addBatch(view); err != nil {
				return err
			}
		}
		if r.stopped {
			return nil
		}
	}
	r.next = max(r.next, c.next)
	return nil
}

func isAborted(view batch.View, aborted []logstore.AbortedTxn) bool {
	return view.IsTransactional() && slices.ContainsFunc(aborted, func(a logstore.AbortedTxn) bool {
		return a.ProducerID == view.ProducerID() && a.FirstOffset <= view.BaseOffset() && view.BaseOffset() <= a.LastOffset
	})
}

// skip reports a batch, or the rest of it, as not shown.
func (r *partitionReader) skip(view batch.View, whole bool, why error) {
	first := max(r.next, view.BaseOffset())
	if whole && len(r.found) == 0 {
		first = max(r.Low, view.BaseOffset())
	}
	if first >= r.High {
		return
	}
	last := min(max(first, view.LastOffset()), r.High-1)
	r.next = last + 1
	r.add(message{Partition: r.Partition, Offset: first, LastOffset: last, TimestampMs: view.MaxTimestamp(),
		Problem: fmt.Sprintf("Offsets %d to %d are not shown, in partition %d: %v.", first, last, r.Partition, why)})
}

func (r *partitionReader) addBatch(view batch.View) error {
	s := r.scan
	// A stream keeps a decompressor that producers may wait for, so it is only for batches that do
	// not fit, and a search does not rest within it.
	iterator, err := view.Records(s.batchBytes)
	s.streaming = err != nil
	if s.streaming {
		iterator = view.Stream(batch.Bounds{MaxBytes: consoleScanBytes, MaxRecordBytes: int32(s.batchBytes)})
	}
	defer iterator.Close()
	var decoded records.Record
	for !r.stopped && r.next < r.High && iterator.Next() {
		in := iterator.Record()
		if in.Offset >= r.High {
			return nil
		} else if in.Offset < r.next {
			continue
		}
		decoded = records.Record{Topic: s.topic, Partition: r.Partition, Offset: in.Offset, TimestampMs: in.TimestampMs,
			Key: records.Field{Raw: in.Key}, Value: records.Field{Raw: in.Value}, Headers: in.Headers}
		found, err := s.check(&decoded)
		if err != nil {
			return err
		}
		if r.next = in.Offset + 1; !s.Backward || !r.hasTime {
			r.timestampMs, r.hasTime = in.TimestampMs, true
		}
		if s.matcher != nil {
			r.noteUndecoded(&decoded, found)
		}
		if found {
			m := messageOf(&decoded, s.Raw)
			if view.HasProducerID() {
				m.Producer = &batchProducer{view.ProducerID(), view.ProducerEpoch()}
			}
			r.add(m)
		}
		r.stopped = r.stopped || !s.Backward && s.records%consoleSearchRecords == 0 && s.spent()
	}
	if err := iterator.Err(); err != nil {
		r.skip(view, false, err)
	}
	return nil
}

// add keeps the first page of a forward step, and the last of a backward one.
func (r *partitionReader) add(m message) {
	r.inRun = false
	if len(r.found) == consoleRows {
		r.found = r.found[1:]
	}
	r.found = append(r.found, m)
	r.scan.spentBytes += m.sizeBytes()
	r.stopped = !r.scan.Backward && len(r.found) == consoleRows
}
