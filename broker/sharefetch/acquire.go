package sharefetch

import (
	"cmp"
	"errors"
	"slices"
	"sort"
	"sync"

	"kaas/broker/fetchreply"
	"kaas/broker/purgatory"
	"kaas/broker/served"
	"kaas/codec/batch"
	"kaas/coord/share"
	"kaas/internal/clock"
	"kaas/logstore"
	"kaas/logstore/remotelog"
)

// A ShareFetch reads the log without a lock, walks over the batch headers, and then acquires among those
// batches. Everything that can fail or wait comes before the acquisition, so that locked records are sent.

const (
	// minReadBytes is the smallest read of the log. A read is sized by the records that the last one met.
	minReadBytes = 32 << 10
	// maxRanges ends a response once it has so many ranges of acquired records.
	maxRanges = 10_000
	// readRounds is how often a fetch reads one partition in a row while it finds only aborted records,
	// before it lets other work run.
	readRounds = 4
)

// collect acquires from each partition that has given nothing yet. It returns true if a cold worker must
// continue. blocking says that this is one, and due that min_bytes no longer counts.
func (o *operation) collect(blocking, due bool) (cold bool) {
	o.readsAgain = false
	if o.isFull() || o.abandoned() {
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
	o.partitionBytes = o.evenBytes()
	for i := range o.fetches {
		p := &o.fetches[i]
		if p.code != nil || len(p.acquired) > 0 {
			continue
		}
		if o.isFull() || o.ranges >= maxRanges {
			_, p.examined = p.share.planRead(o, false)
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

// evenBytes divides max_bytes among the partitions that have records, so that the first one does not
// take it all (Kafka: PartitionMaxBytesStrategy).
func (o *operation) evenBytes() int {
	ready := 0
	for i := 0; len(o.fetches) > 1 && i < len(o.fetches); i++ {
		p := &o.fetches[i]
		if p.code != nil || len(p.acquired) > 0 {
			continue
		}
		plan, ok := p.share.planRead(o, false)
		if ok && plan.offset < served.VisibleEnd(p.partition.Log, isolationOf(&o.config)) {
			ready++
		}
	}
	return max(o.maxBytes/max(ready, 1), 1)
}

// readLimitBytes is the most that one partition gives, unless its first batch is larger.
func (o *operation) readLimitBytes() int { return min(o.partitionBytes, o.maxBytes) }

// attach gives p its share partition, or an error.
func (o *operation) attach(p *item) {
	if p.code != nil || len(p.acquired) > 0 {
		return
	}
	p.code = o.server.Catalog.NoLongerServed(p.partition)
	if p.code != nil {
		o.urgent = true
		return
	}
	if sp := p.share; sp != nil {
		if !sp.dropped.Load() {
			return
		}
		p.unlink()
		sp.mu.Lock()
		p.share, p.code = nil, sp.failure
		sp.mu.Unlock()
		if p.code != nil {
			return // the fetch waits all the same, or the client would ask again at once
		}
	}
	p.share, p.code = o.server.open(o.key.Group, p.partition)
	if p.share == nil {
		return
	}
	if o.linked {
		p.waiter = p.share.addWaiter(o)
	}
	if p.share.dropped.Load() {
		o.parked.Signal(purgatory.Dirty)
	}
}

// readFailed sets the partition's error, unless the records are only being downloaded from the bucket.
func (o *operation) readFailed(p *item, err error) {
	s := o.server
	pending := remotelog.PendingOf(err)
	if pending == nil {
		p.code = s.Host.ReadError(p.partition, p.offset, err)
		o.urgent = true
		return
	}
	s.Host.WakeAfterDownload(p.partition, pending.Done())
	if !o.linked { // like a Fetch, it waits at least remote.fetch.max.wait.ms, or the client would spin
		o.maxWait = max(o.maxWait, clock.FromMillis(s.Config.CurrentRemoteFetchMaxWaitMs()))
		o.minBytes = max(o.minBytes, 1)
	}
}

// hasMinBytes counts the bytes from the next offsets on, as a Fetch does. An error counts as enough.
func (o *operation) hasMinBytes(blocking bool) (enough, cold bool) {
	bytes := 0
	for i := range o.fetches {
		p := &o.fetches[i]
		if p.code != nil {
			continue
		}
		plan, ok := p.share.planRead(o, false)
		if !ok {
			continue
		}
		log := p.partition.Log
		slice, err := readLog(log, plan.offset, o.minBytes, isolationOf(&o.config), blocking)
		if errors.Is(err, logstore.ErrWouldBlock) {
			return false, true
		}
		bytes += slice.Len
		slice.Release()
		failed := err != nil && plan.offset <= log.LogEndOffset()
		if failed || bytes >= o.minBytes || slice.More() || slice.Older() {
			return true, false
		}
	}
	return false, false
}

func readLog(log *logstore.Partition, offset int64, maxBytes int, isolation logstore.Isolation, blocking bool) (logstore.Slice, error) {
	if blocking {
		return log.Reader().Read(logstore.ReadRequest{
			Offset:      offset,
			MaxBytes:    maxBytes,
			MinOneBatch: true,
			Isolation:   isolation,
		})
	}
	return log.Reader().Read(logstore.ReadRequest{
		Offset:      offset,
		MaxBytes:    maxBytes,
		MinOneBatch: true,
		Isolation:   isolation,
		NoWait:      true,
	})
}

// readPlan is where a fetch reads, and about how much.
type readPlan struct {
	// offset is the first record that it can acquire, and horizon the last one that it may need.
	offset, horizon int64
	bytes           int
}

// planRead returns false if the fetch cannot acquire anything now. reserve keeps other fetches away
// until unreserve.
func (sp *sharePartition) planRead(o *operation, reserve bool) (plan readPlan, ok bool) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if !sp.use(&o.config) || sp.reader != nil && sp.reader != o {
		return plan, false
	}
	plan.offset, ok = sp.machine.NextOffset()
	if !ok {
		return plan, false
	}
	if reserve {
		sp.reader = o
	}
	plan.horizon = sp.machine.Horizon(plan.offset, o.wants.MaxRecords)
	// The estimate has an eighth to spare, and a batch at each end.
	estimate := (plan.horizon-plan.offset+1)*sp.recordBytes*9/8 + 2*sp.batchBytes
	plan.bytes = int(min(max(estimate, minReadBytes), int64(o.readLimitBytes())))
	return plan, true
}

// unreserve lets the other fetches read. If the reader found nothing and nothing has happened since, they
// would find nothing either, and waking them would pass the turn around for ever.
func (sp *sharePartition) unreserve(o *operation, foundNothing bool) {
	sp.mu.Lock()
	wake := false
	if sp.reader == o {
		wake = sp.missedWake || !foundNothing
		sp.reader, sp.missedWake = nil, false
	}
	sp.mu.Unlock()
	if wake {
		sp.wake(readerDone)
	}
}

func (o *operation) unreserveAll() {
	for i := range o.fetches {
		if sp := o.fetches[i].share; sp != nil {
			sp.unreserve(o, false)
		}
	}
}

// acquire reads and locks records of one partition.
func (o *operation) acquire(p *item, blocking bool) error {
	sp, log := p.share, p.partition.Log
	found := foundBatchesPool.Get().(*foundBatches)
	defer foundBatchesPool.Put(found)
	previous := int64(-1)
	for range readRounds {
		plan, ok := sp.planRead(o, false)
		if !ok || plan.offset == previous {
			return nil
		}
		previous = plan.offset
		p.examined, p.offset = true, plan.offset
		if plan.offset >= served.VisibleEnd(log, isolationOf(&o.config)) && plan.offset >= log.LogStartOffset() {
			return log.Err()
		}
		if blocking {
			plan, ok = sp.planRead(o, true)
			if !ok {
				return nil
			}
		}
		err := o.read(p, plan, found, blocking)
		if err == nil {
			p.acquired = sp.lockRecords(o, plan.offset, found)
		}
		if len(p.acquired) > 0 {
			o.keepAcquired(p, found)
			return nil
		}
		p.releaseRecords()
		switch {
		case errors.Is(err, logstore.ErrOffsetOutOfRange):
			sp.moveLogStart()
			o.urgent = true // as Kafka, which answers without records and without an error
			return nil
		case errors.Is(err, logstore.ErrWouldBlock):
			if _, reserved := sp.planRead(o, true); !reserved {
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
func (o *operation) read(p *item, plan readPlan, found *foundBatches, blocking bool) (err error) {
	log := p.partition.Log
	for {
		found.batches, found.ends, found.aborted = found.batches[:0], found.ends[:0], found.aborted[:0]
		if o.config.ReadCommitted {
			p.slice, found.aborted, err = log.Reader().ReadWithAborted(logstore.ReadRequest{
				Offset:      plan.offset,
				MaxBytes:    plan.bytes,
				MinOneBatch: true,
				NoWait:      !blocking,
			}, found.aborted)
		} else {
			p.slice, err = readLog(log, plan.offset, plan.bytes, logstore.ReadUncommitted, blocking)
		}
		if err != nil || p.slice.Len == 0 {
			return err
		}
		if p.slice.Len > o.maxBytes && o.recordBytes > 0 {
			return nil // only the first batch of a response may exceed max_bytes
		}
		more := p.slice.More()
		if err := o.bringIntoMemory(p, blocking); err != nil || p.slice.Len == 0 {
			return err
		}
		reached, err := found.walk(log, &p.slice, plan, !blocking)
		if err != nil || reached || !more || plan.bytes >= o.readLimitBytes() {
			return err
		}
		plan.bytes = min(4*max(plan.bytes, p.slice.Len), o.readLimitBytes())
		p.releaseRecords()
	}
}

// bringIntoMemory makes sure that sending p.slice does not wait. From a network volume it copies the
// records, or drops them while the memory for responses is in use.
func (o *operation) bringIntoMemory(p *item, blocking bool) error {
	slice := &p.slice
	switch {
	case slice.OnNetwork():
		p.copied = o.conn.CopyMemory().Buffer(o.request, slice.Len)
		if p.copied == nil {
			o.urgent = true
			p.releaseRecords()
			return nil
		}
		return fetchreply.CopySlice(p.partition.Log, slice, p.copied, 0)
	case !blocking && !o.server.Host.Resident(slice):
		return logstore.ErrWouldBlock
	case blocking && !slice.Warm():
		return slice.Load()
	}
	return nil
}

// foundBatches are the batches of one read.
type foundBatches struct {
	batches []share.LogBatch
	// ends has the position after each batch, in bytes.
	ends    []int
	aborted []logstore.AbortedTxn
}

var foundBatchesPool = sync.Pool{New: func() any { return new(foundBatches) }}

// walk reads the headers, and reports whether they reach the horizon. Batches before a damaged one are
// delivered.
func (f *foundBatches) walk(log *logstore.Partition, slice *logstore.Slice, plan readPlan, noWait bool) (reached bool, err error) {
	// The transactions of a producer do not overlap.
	slices.SortFunc(f.aborted, func(a, b logstore.AbortedTxn) int {
		return cmp.Or(cmp.Compare(a.ProducerID, b.ProducerID), cmp.Compare(a.LastOffset, b.LastOffset))
	})
	end := 0
	err = log.Reader().EachHeader(slice, noWait, func(h batch.View) bool {
		b := share.LogBatch{First: h.BaseOffset(), Last: h.LastOffset()}
		b.Aborted = h.IsTransactional() && !h.IsControl() && f.isAborted(h.ProducerID(), b.First)
		if end == 0 && b.First > plan.offset { // compaction has removed the records in between
			plan.horizon += b.First - plan.offset
		}
		end += h.SizeBytes()
		f.batches = append(f.batches, b)
		f.ends = append(f.ends, end)
		reached = b.Last >= plan.horizon
		return !reached
	})
	if end > 0 && errors.Is(err, logstore.ErrCorruptMessage) {
		return true, nil
	}
	return reached, err
}

func (f *foundBatches) isAborted(producerID, offset int64) bool {
	i := sort.Search(len(f.aborted), func(i int) bool {
		a := &f.aborted[i]
		return cmp.Or(cmp.Compare(a.ProducerID, producerID), cmp.Compare(a.LastOffset, offset)) >= 0
	})
	return i < len(f.aborted) && f.aborted[i].ProducerID == producerID && f.aborted[i].FirstOffset <= offset
}

// byteRange returns the positions of the batches that hold the offsets from first to last.
func (f *foundBatches) byteRange(first, last int64) (from, to int) {
	n := len(f.batches)
	lastBatch := max(sort.Search(n, func(i int) bool { return f.batches[i].First > last })-1, 0)
	firstBatch := min(sort.Search(n, func(i int) bool { return f.batches[i].Last >= first }), lastBatch)
	if firstBatch > 0 {
		from = f.ends[firstBatch-1]
	}
	return from, f.ends[lastBatch]
}

// lockRecords acquires records among the batches for a fetch. It may return none.
func (sp *sharePartition) lockRecords(o *operation, offset int64, found *foundBatches) (acquired []share.StateBatch) {
	n := len(found.batches)
	if n == 0 {
		return nil
	}
	wants := o.wants
	wants.Offset, wants.Batches = offset, found.batches
	sp.mu.Lock()
	defer sp.mu.Unlock()
	// A session ends before its locks are released, so either this sees the end or the release sees the locks.
	if !sp.use(&o.config) || o.session.Ended() {
		return nil
	}
	nowMs := sp.usedMs
	sp.apply(func(m *share.Partition) { acquired = m.Acquire(nil, &wants, nowMs) })
	records := found.batches[n-1].Last - found.batches[0].First + 1
	sp.recordBytes = int64(found.ends[n-1])/records + 1
	sp.batchBytes = int64(found.ends[0])
	sp.setTimer()
	return acquired
}

// keepAcquired cuts p.slice to the acquired records, and counts them against the request's limits.
func (o *operation) keepAcquired(p *item, found *foundBatches) {
	heldBytes := p.slice.Len // a copy keeps all its memory
	p.slice.Cut(found.byteRange(p.acquired[0].First, p.acquired[len(p.acquired)-1].Last))
	if p.copied == nil {
		heldBytes = p.slice.Len
	}
	for _, a := range p.acquired {
		o.wants.MaxRecords -= int32(min(a.Last-a.First+1, int64(o.wants.MaxRecords)))
	}
	o.maxBytes -= heldBytes
	o.recordBytes += p.slice.Len
	o.ranges += len(p.acquired)
}

func (p *item) releaseRecords() {
	p.slice.Release()
	if p.copied != nil {
		p.copied.Release()
	}
	p.slice, p.copied, p.acquired = logstore.Slice{}, nil, nil
}
