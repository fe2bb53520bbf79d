package broker

import (
	"cmp"
	"errors"
	"slices"
	"sort"
	"sync"

	"kaas/broker/internal/fetchreply"
	"kaas/broker/internal/purgatory"
	"kaas/broker/internal/served"
	"kaas/codec/batch"
	"kaas/internal/base/millis"
	"kaas/internal/base/remotelog"
	"kaas/internal/share/sharepartition"
	"kaas/logstore"
)

const (
	// shareFetchRanges ends a response once it has so many ranges of acquired records, of 19 bytes each.
	shareFetchRanges = 10_000
	// shareReadRounds is how often a fetch reads one partition in a row while it finds only aborted records,
	// before it lets other work run.
	shareReadRounds = 4
)

// A ShareFetch reads the log without a lock, walks over the batch headers, and then acquires among those
// batches. Everything that can fail or wait comes before the acquisition, so that locked records are sent.

func shareIsolation(committed bool) logstore.Isolation {
	if committed {
		return logstore.ReadCommitted
	}
	return logstore.ReadUncommitted
}

// collect acquires from each partition that has given nothing yet. It returns true if a cold worker must
// continue. blocking says that this is one, and due that min_bytes no longer counts.
func (o *shareOperation) collect(blocking, due bool) (cold bool) {
	o.readsAgain = false
	if o.wants.MaxRecords <= 0 || o.maxBytes <= 0 || o.abandoned() {
		o.unreserveAll()
		return false
	}
	for i := range o.fetches {
		o.attach(&o.fetches[i])
	}
	if !due && !o.urgent && o.minBytes > 1 && o.recordBytes == 0 {
		if enough, cold := o.hasMinBytes(blocking); !enough {
			o.unreserveAll()
			return cold
		}
	}
	for i := range o.fetches {
		p := &o.fetches[i]
		if p.code != nil || len(p.acquired) > 0 {
			continue
		}
		if o.wants.MaxRecords <= 0 || o.maxBytes <= 0 || o.ranges >= shareFetchRanges {
			_, p.looked = p.share.next(o, false)
			continue
		}
		err := o.acquire(p, blocking)
		if errors.Is(err, logstore.ErrWouldBlock) && !blocking {
			return true
		}
		if err != nil {
			o.readFailed(p, err)
		}
		if blocking {
			p.share.unreserve(o, o.recordBytes == 0 && !o.urgent && !o.readsAgain)
		}
	}
	if blocking {
		o.unreserveAll()
	}
	return false
}

// attach gives p its share partition, or an error.
func (o *shareOperation) attach(p *shareItem) {
	if p.code != nil || len(p.acquired) > 0 {
		return
	}
	if p.code = o.broker.catalog.NoLongerServed(p.state); p.code != nil {
		o.urgent = true
		return
	}
	if s := p.share; s != nil {
		if !s.dropped.Load() {
			return
		}
		p.unlink()
		s.mu.Lock()
		p.share, p.code = nil, s.failure
		s.mu.Unlock()
		if p.code != nil {
			return // the fetch waits all the same, or the client would ask again at once
		}
	}
	if p.share, p.code = o.broker.data.shares.open(o.key.Group, p.state); p.share == nil {
		return
	}
	if o.linked {
		p.waiter = p.share.addWaiter(o)
	}
	if p.share.dropped.Load() {
		o.parked.Signal(purgatory.Dirty)
	}
}

func (o *shareOperation) readFailed(p *shareItem, err error) {
	b := o.broker
	if pending := remotelog.PendingOf(err); pending != nil {
		b.data.downloads.wakeAfter(b, awaitedDownload{p.state, pending.Done()})
		if !o.linked { // as in allowForDownloads
			o.maxWait, o.minBytes = max(o.maxWait, millis.Duration(b.Config.CurrentRemoteFetchMaxWaitMs())), max(o.minBytes, 1)
		}
		return
	}
	p.code, o.urgent = b.readError(p.state, p.offset, err), true
}

// hasMinBytes counts the bytes from the next offsets on, as a Fetch does. An error counts as enough.
func (o *shareOperation) hasMinBytes(blocking bool) (enough, cold bool) {
	bytes := 0
	for i := range o.fetches {
		p := &o.fetches[i]
		if p.code != nil {
			continue
		}
		read, ok := p.share.next(o, false)
		if !ok {
			continue
		}
		slice, err := readLog(p.state.Log, read.offset, o.minBytes, shareIsolation(o.config.ReadCommitted), blocking)
		if errors.Is(err, logstore.ErrWouldBlock) {
			return false, true
		}
		bytes += slice.Len
		slice.Release()
		if err != nil && read.offset <= p.state.Log.LogEndOffset() || bytes >= o.minBytes || slice.More() || slice.Older() {
			return true, false
		}
	}
	return false, false
}

func readLog(log *logstore.Partition, offset int64, maxBytes int, isolation logstore.Isolation, blocking bool) (logstore.Slice, error) {
	if blocking {
		return log.Read(offset, maxBytes, true, isolation)
	}
	return log.ReadNoWait(offset, maxBytes, true, isolation)
}

// shareRead is where a fetch reads, and about how much.
type shareRead struct {
	offset, horizon int64
	bytes           int
}

// next is false if the fetch cannot acquire anything now. reserve keeps other fetches away until unreserve.
func (s *sharePartition) next(o *shareOperation, reserve bool) (r shareRead, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.use(&o.config) || s.reader != nil && s.reader != o {
		return r, false
	}
	if r.offset, ok = s.machine.NextOffset(); !ok {
		return r, false
	}
	if reserve {
		s.reader = o
	}
	r.horizon = s.machine.Horizon(r.offset, o.wants.MaxRecords)
	r.bytes = int(min(max((r.horizon-r.offset+1)*s.recordBytes*9/8+2*s.batchBytes, shareReadBytes), int64(o.maxBytes)))
	return r, true
}

// unreserve lets the other fetches read. If the reader found nothing and nothing has happened since, they
// would find nothing either, and waking them would pass the turn around for ever.
func (s *sharePartition) unreserve(o *shareOperation, foundNothing bool) {
	s.mu.Lock()
	wake := false
	if s.reader == o {
		wake, s.reader, s.missedWake = s.missedWake || !foundNothing, nil, false
	}
	s.mu.Unlock()
	if wake {
		s.wakeFor(wakeTurn)
	}
}

func (o *shareOperation) unreserveAll() {
	for i := range o.fetches {
		if s := o.fetches[i].share; s != nil {
			s.unreserve(o, false)
		}
	}
}

// shareBatches are the batches of a read. ends has the position after each one.
type shareBatches struct {
	batches []sharepartition.LogBatch
	ends    []int
	aborted []logstore.AbortedTxn
}

var shareBatchesPool = sync.Pool{New: func() any { return new(shareBatches) }}

// acquire reads and locks records of one partition.
func (o *shareOperation) acquire(p *shareItem, blocking bool) error {
	s, log := p.share, p.state.Log
	found := shareBatchesPool.Get().(*shareBatches)
	defer shareBatchesPool.Put(found)
	previous := int64(-1)
	for range shareReadRounds {
		read, ok := s.next(o, false)
		if !ok || read.offset == previous {
			return nil
		}
		p.looked, p.offset, previous = true, read.offset, read.offset
		if read.offset >= served.VisibleEnd(log, shareIsolation(o.config.ReadCommitted)) && read.offset >= log.LogStartOffset() {
			return log.Err()
		}
		if blocking {
			if read, ok = s.next(o, true); !ok {
				return nil
			}
		}
		err := o.read(p, read, found, blocking)
		if err == nil && s.lock(o, p, read.offset, found) {
			return nil
		}
		p.releaseRecords()
		switch {
		case errors.Is(err, logstore.ErrOffsetOutOfRange):
			s.moveLogStart()
			o.urgent = true // as Kafka, which answers without records and without an error
			return nil
		case errors.Is(err, logstore.ErrWouldBlock):
			if _, ok := s.next(o, true); !ok {
				return nil
			}
			return err
		case err != nil:
			return err
		}
	}
	o.readsAgain = true
	return nil
}

// read fills p.slice and found with the batches up to the horizon, as far as they fit the response.
func (o *shareOperation) read(p *shareItem, r shareRead, found *shareBatches, blocking bool) (err error) {
	log := p.state.Log
	for {
		found.batches, found.ends, found.aborted = found.batches[:0], found.ends[:0], found.aborted[:0]
		if o.config.ReadCommitted {
			p.slice, found.aborted, err = log.ReadWithAborted(r.offset, r.bytes, true, !blocking, found.aborted)
		} else {
			p.slice, err = readLog(log, r.offset, r.bytes, logstore.ReadUncommitted, blocking)
		}
		if err != nil || p.slice.Len == 0 || p.slice.Len > o.maxBytes && o.recordBytes > 0 {
			return err // only the first batch of a response may exceed max_bytes
		}
		more := p.slice.More()
		if err := o.load(p, blocking); err != nil || p.slice.Len == 0 {
			return err
		}
		reached, err := found.walk(log, &p.slice, r, !blocking)
		if err != nil || reached || !more || r.bytes >= o.maxBytes {
			return err
		}
		r.bytes = min(4*max(r.bytes, p.slice.Len), o.maxBytes)
		p.releaseRecords()
	}
}

// load makes sure that sending p.slice does not wait. From a network volume it copies the records, as
// fetch_copy.go explains, or drops them while the memory for responses is in use.
func (o *shareOperation) load(p *shareItem, blocking bool) error {
	switch s := &p.slice; {
	case s.OnNetwork():
		if p.copied = o.conn.copies.Buffer(o.request, s.Len); p.copied == nil {
			o.urgent = true
			p.releaseRecords()
			return nil
		}
		return fetchreply.CopySlice(p.state.Log, s, p.copied, 0)
	case !blocking && !o.broker.data.resident(s):
		return logstore.ErrWouldBlock
	case blocking && !s.Warm():
		return s.Load()
	}
	return nil
}

// walk reads the headers, and reports whether they reach the horizon. Batches before a damaged one are delivered.
func (f *shareBatches) walk(log *logstore.Partition, slice *logstore.Slice, r shareRead, noWait bool) (reached bool, err error) {
	// The transactions of a producer do not overlap.
	slices.SortFunc(f.aborted, func(a, b logstore.AbortedTxn) int {
		return cmp.Or(cmp.Compare(a.ProducerID, b.ProducerID), cmp.Compare(a.LastOffset, b.LastOffset))
	})
	end := 0
	err = log.EachHeader(slice, noWait, func(h batch.View) bool {
		b := sharepartition.LogBatch{First: h.BaseOffset(), Last: h.LastOffset()}
		b.Aborted = h.IsTransactional() && !h.IsControl() && f.isAborted(h.ProducerID(), b.First)
		if end == 0 && b.First > r.offset { // compaction has removed the records in between
			r.horizon += b.First - r.offset
		}
		end += h.SizeBytes()
		f.batches, f.ends, reached = append(f.batches, b), append(f.ends, end), b.Last >= r.horizon
		return !reached
	})
	if end > 0 && errors.Is(err, logstore.ErrCorruptMessage) {
		return true, nil
	}
	return reached, err
}

func (f *shareBatches) isAborted(producerID, offset int64) bool {
	i := sort.Search(len(f.aborted), func(i int) bool {
		return cmp.Or(cmp.Compare(f.aborted[i].ProducerID, producerID), cmp.Compare(f.aborted[i].LastOffset, offset)) >= 0
	})
	return i < len(f.aborted) && f.aborted[i].ProducerID == producerID && f.aborted[i].FirstOffset <= offset
}

// lock acquires records among the batches and cuts p.slice to them. It is false if there were none.
func (s *sharePartition) lock(o *shareOperation, p *shareItem, offset int64, found *shareBatches) bool {
	batches, ends := found.batches, found.ends
	if len(batches) == 0 {
		return false
	}
	wants := o.wants
	wants.Offset, wants.Batches = offset, batches
	s.mu.Lock()
	// A session ends before its locks are released, so either this sees the end or the release sees the locks.
	if s.use(&o.config) && !o.session.Ended() {
		nowMs := s.usedMs
		s.apply(func(m *sharepartition.Partition) { p.acquired = m.Acquire(nil, &wants, nowMs) })
		s.recordBytes, s.batchBytes = int64(ends[len(ends)-1])/(batches[len(batches)-1].Last-batches[0].First+1)+1, int64(ends[0])
		s.setTimer()
	}
	s.mu.Unlock()
	if len(p.acquired) == 0 {
		return false
	}
	first, last := p.acquired[0].First, p.acquired[len(p.acquired)-1].Last
	to := max(sort.Search(len(batches), func(i int) bool { return batches[i].First > last })-1, 0)
	from := 0
	if i := min(sort.Search(len(batches), func(i int) bool { return batches[i].Last >= first }), to); i > 0 {
		from = ends[i-1]
	}
	held := p.slice.Len
	p.slice.Cut(from, ends[to])
	if p.copied == nil {
		held = p.slice.Len
	}
	for _, a := range p.acquired {
		o.wants.MaxRecords -= int32(min(a.Last-a.First+1, int64(o.wants.MaxRecords)))
	}
	o.maxBytes, o.recordBytes, o.ranges = o.maxBytes-held, o.recordBytes+p.slice.Len, o.ranges+len(p.acquired)
	return true
}

// moveLogStart gives up the records that retention or DeleteRecords has removed.
func (s *sharePartition) moveLogStart() {
	s.mu.Lock()
	s.apply(func(m *sharepartition.Partition) { m.MoveLogStart(s.state.Log.LogStartOffset()) })
	s.changedAndUnlock()
}

func (p *shareItem) releaseRecords() {
	p.slice.Release()
	if p.copied != nil {
		p.copied.Release()
	}
	p.slice, p.copied, p.acquired = logstore.Slice{}, nil, nil
}
