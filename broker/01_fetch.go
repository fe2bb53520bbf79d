package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/broker/fetchreply"
	"kaas/broker/purgatory"
	"kaas/broker/served"
	"kaas/codec"
	"kaas/internal/bufpool"
	"kaas/internal/clock"
	"kaas/internal/delay"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
)

const (
	// fetchInlinePartitions is how many partitions are read on an event loop, at some microseconds each; a fetch of more
	// goes to the cold workers.
	fetchInlinePartitions = 1_000
	// fetchPartitionsKept is the most partitions for which a finished fetch keeps its memory.
	fetchPartitionsKept = 1 << fetchPoolShift
	fetchPoolShift      = 11
)

// Fetch (key 1), v4 to v18.
//
//	v5   log start offset in request and answer
//	v7   incremental sessions (KIP-227), error of the whole answer
//	v9   current leader epoch: 74 below, 75 above the partition's
//	v11  rack; preferred read replica in the answer, always -1 here
//	v12  flexible; last fetched epoch: diverging epoch instead of records (KIP-595)
//	v13  topic ids: 100 for an unknown one (KIP-516)
//	v15  replica id is a tagged field (KIP-903)
//	v16  current leader and its endpoint with 6 and 74 (KIP-951)
//	v17  directory id of the replica, not looked at
//	v18  high watermark of the client, not looked at (KIP-1166)
//
// The handler runs on the event loop. It answers at once when there is enough to
// read, when a partition answers with an error, or when max_wait_ms is 0; else
// the request is parked (package purgatory) until a watermark moves, and then goes on
// on its loop (on_loop.go). Records leave as file ranges. What is not in memory is read by the cold
// workers, never on the loop. From a network volume they copy all records
// (fetch_copy.go). Records in the bucket are waited for like new ones
// (fetch_remote.go).
//
// As Kafka: the first batch of the first partition that has one comes whole,
// whatever max_bytes and partition max_bytes say; the others only when they fit.
// Unlike Kafka a partition's records end with a whole batch, there are no
// followers: a request with a replica id is answered 6 (NOT_LEADER_OR_FOLLOWER),
// and memory or a quota may shorten the response (fetch_shorten.go). The wait ends early if the
// consumer has other partitions to read (fetch_wait.go).

const fetchKey = 1

// Fetch versions at which the answer changes.
const (
	fetchWithLogStart      = 5
	fetchWithSessions      = 7
	fetchWithPreferred     = 11
	fetchFlexible          = 12
	fetchWithTopicIDs      = 13
	fetchWithCurrentLeader = 16
)

func (b *Broker) fetchAPI() codec.API {
	return codec.API{Key: fetchKey, Name: "Fetch", MinVersion: 4, MaxVersion: 18, Class: codec.TwoPhase,
		Note:          "long-poll, incremental sessions, read_committed, topic ids; no followers",
		EstimateBytes: func(codec.Header, int) int { return 0 }, // the handler knows better
		Handle:        b.handleFetch,
	}
}

// fetchOperation is one Fetch on its way. It has one owner at a time: the event
// loop, then whoever its purgatory.State names. Pooled.
type fetchOperation struct {
	// wasHeld: it has waited for a move (moving.go).
	wasHeld bool

	broker  *Broker
	request *codec.Request
	version int16

	committed bool // read_committed
	follower  bool
	minBytes  int
	maxBytes  int
	maxWait   time.Duration
	// limitBytes is the broker's own limit of records, to which a response is shortened.
	limitBytes int

	// makesSession: a full request that asks for a session. session is the one
	// that an incremental request continues, sessionEpoch what its epoch must
	// still be when the answer is made.
	makesSession bool
	session      *fetchSession
	sessionEpoch int32

	partitions []fetchPartition
	named      namedPartitions
	names      []byte // of the topics, once the frame is released
	aborted    []logstore.AbortedTxn
	copied     *bufpool.Buf // holds the records from a network volume, see copyRecords
	reply      fetchreply.Writer
	// What the last collect found.
	readable  int  // bytes of records in the answer
	available int  // the sum of the partitions', which min_bytes is compared with
	waitable  bool // at least one partition can become readable
	urgent    bool // an error or a diverging epoch: answer at once
	downloads bool // a partition waits for the bucket

	// Parking; see package purgatory.
	parked      purgatory.Request
	parkedBytes int64 // taken from the purgatory's memory
	deadline    delay.Deadline
	linked      bool // in the partitions' lists, the heap and the connection's list
	lone        bool // see connection.isLone
	woken       delay.Job
	cold        delay.Job
}

// fetchPartition is one partition of a fetch with its result.
type fetchPartition struct {
	waiter purgatory.Waiter

	// What was asked. topicName is a view into the frame, or the session's.
	topicName          []byte
	topicID            meta.UUID
	index              int32
	fetchOffset        int64
	maxBytes           int32
	currentLeaderEpoch int32
	lastFetchedEpoch   int32
	state              *served.Partition // nil: refused says why
	refused            *kerr.Error       // decided before reading; only NOT_LEADER_OR_FOLLOWER makes the answer urgent
	entry              int32             // in the session

	// What came out.
	code             int16
	highWatermark    int64
	lastStableOffset int64
	logStartOffset   int64
	divergingEpoch   int32 // -1: none
	divergingEnd     int64
	slice            logstore.Slice
	abortedFrom      int // in operation.aborted
	abortedTo        int
	omitted          bool // from the answer of an incremental fetch

	// bound is the offset up to which this fetch may read, as of the last read.
	bound int64
	// available is what the partition counts towards min_bytes, by its last read.
	available int
	// download is set if the last read met records that are on their way from the bucket.
	download <-chan struct{}
}

func (b *Broker) handleFetch(request *codec.Request) {
	view, err := codec.ParseFetch(request.Version, request.Body)
	if err != nil {
		request.Fail(fmt.Errorf("fetch v%d: %w", request.Version, err))
		return
	}
	if view.PartitionCount > limits.FetchPartitions || view.ForgottenCount > limits.FetchPartitions {
		request.Fail(fmt.Errorf("fetch of %d partitions: at most %d are allowed", max(view.PartitionCount, view.ForgottenCount), limits.FetchPartitions))
		return
	}
	session, remembered := b.data.sessions.continuedBy(&view)
	capacity := fetchCapacity(max(view.PartitionCount, remembered))
	copyBytes, reserved := b.reserveFetch(request, int64(capacity)*fetchPartitionBytes)
	if !reserved {
		return
	}
	o := newFetchOperation(capacity)
	o.broker, o.request, o.version = b, request, request.Version
	defer o.recoverPanic(request.Guard(), b)
	o.committed = view.IsolationLevel == 1
	o.follower = view.ReplicaID >= 0
	c := connectionOf(request)
	o.maxBytes = int(min(view.MaxBytes, b.Config.FetchMaxBytes, c.quota.MaxFetchBytes()))
	o.minBytes = min(int(view.MinBytes), o.maxBytes, copyBytes)
	o.limitBytes = min(max(c.quotaLimitBytes(), o.minBytes), copyBytes)
	o.maxWait = clock.FromMillis(view.MaxWaitMs)
	o.parked.Own()
	if code := o.openSession(&view, session); code != nil {
		o.respondError(code)
		return
	}
	o.lone = c.isLone(len(o.partitions))
	o.resolve()
	if view.IsolationLevel < 0 || view.IsolationLevel > 1 {
		// As Kafka, whose IsolationLevel.forId throws when there is something to read.
		for i := range o.partitions {
			if o.partitions[i].refused == nil {
				o.respondToAll(kerr.UnknownServerError, view.SessionID)
				return
			}
		}
	}
	if c.FollowsEarlyAck(request) {
		o.startWhenVisible()
		return
	}
	o.start()
}

func (o *fetchOperation) usesTopicIDs() bool { return o.version >= fetchWithTopicIDs }

func (o *fetchOperation) add() *fetchPartition {
	n := len(o.partitions)
	if n < cap(o.partitions) {
		o.partitions = o.partitions[:n+1]
	} else {
		o.partitions = append(o.partitions, fetchPartition{})
	}
	return &o.partitions[n]
}

func (o *fetchOperation) addAllRequested(view *codec.FetchView) {
	o.named.begin(view.PartitionCount)
	for it := view.Partitions(); it.Next(); {
		o.addRequested(&it.Partition)
	}
}

// addRequested takes a partition that is named again as it is named last, in its first place (Kafka: the map that
// FetchRequest.fetchData makes).
func (o *fetchOperation) addRequested(r *codec.FetchPartition) {
	p := o.named.findFetched(o.partitions, r)
	if p == nil {
		p = o.add()
	}
	p.topicName, p.topicID, p.index = r.Topic, r.TopicID, r.Index
	p.fetchOffset, p.maxBytes = r.FetchOffset, r.MaxBytes
	p.currentLeaderEpoch, p.lastFetchedEpoch = r.CurrentLeaderEpoch, r.LastFetchedEpoch
	p.entry = noEntry
}

// addRemembered needs the session's lock.
// +checklocks:s.mu
func (o *fetchOperation) addRemembered(s *fetchSession, at int32) {
	p, e := o.add(), &s.entries[at]
	p.topicName, p.topicID, p.index = e.name, e.topicID, e.index
	p.fetchOffset, p.maxBytes = e.fetchOffset, e.maxBytes
	p.currentLeaderEpoch, p.lastFetchedEpoch = e.currentLeaderEpoch, e.lastFetchedEpoch
	p.state, p.entry = e.state, at
}

// resolve finds the partitions and asks whether they may be read. A topic that
// may not be described is not told from one that does not exist.
func (o *fetchOperation) resolve() {
	b := o.broker
	if o.follower && !b.allowed(o.request, auth.OperationClusterAction, auth.ResourceCluster, auth.ClusterName) {
		for i := range o.partitions {
			o.partitions[i].refuse(kerr.TopicAuthorizationFailed)
		}
		return
	}
	asked, may := "", true // of the topic before: partitions of one come together
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.state == nil || p.state.Removed.Load() {
			l, refused := b.catalog.Find(o.nameOf(p))
			p.state, p.refused = l.Partition, refused
		}
		if o.follower {
			if p.refused == nil {
				p.refuse(kerr.NotLeaderForPartition)
			}
			continue
		}
		name := ""
		switch {
		case p.state != nil:
			name = p.state.TopicName
		case o.usesTopicIDs():
			if p.refused == kerr.UnknownTopicID {
				continue
			}
			name = b.catalog.TopicName(p.topicID)
		default:
			name = string(p.topicName)
		}
		if name != asked {
			asked, may = name, b.allowed(o.request, auth.OperationRead, auth.ResourceTopic, name)
		}
		if !may {
			p.refuse(kerr.TopicAuthorizationFailed)
		}
	}
}

func (o *fetchOperation) nameOf(p *fetchPartition) served.PartitionName {
	return served.PartitionName{ByID: o.usesTopicIDs(), Topic: p.topicName, TopicID: p.topicID, Index: p.index}
}

func (p *fetchPartition) refuse(code *kerr.Error) { p.state, p.refused = nil, code }

// start reads for the first time, on the event loop.
func (o *fetchOperation) start() {
	if len(o.partitions) > fetchInlinePartitions || o.collect(false) {
		o.broker.data.cold.Push(&o.cold)
		return
	}
	o.decide()
}

// runCold is start on a cold worker, or the completion of a woken fetch that
// found its records not in memory.
func (o *fetchOperation) runCold() {
	defer o.recoverPanic(o.request.Guard(), o.broker)
	if o.broker.data.copiesRecords {
		o.collectCopies()
	} else {
		o.collect(true)
	}
	o.decide()
}

// decide answers or parks after a collect.
func (o *fetchOperation) decide() {
	if o.downloads {
		o.allowForDownloads()
	}
	if o.satisfied() {
		if !o.holdForMove() {
			o.respond()
		}
		return
	}
	if !o.linked && !o.reserveParking() {
		connectionOf(o.request).Mute(o.broker.data.purgatory.Memory.Pause(len(o.partitions), o.maxWait))
		o.maxWait = 0
		if o.broker.data.copiesRecords && o.readable > 0 {
			o.releaseSlices()
			o.start() // records are only copied for a fetch that is due
		} else {
			o.respond()
		}
		return
	}
	o.releaseSlices()
	if !o.linked && !o.link() {
		return
	}
	o.request.Order.End()
	o.settle()
}

// satisfied says whether the answer leaves now (Kafka: ReplicaManager.fetchMessages
// and DelayedFetch.tryComplete).
func (o *fetchOperation) satisfied() bool {
	return o.urgent || !o.waitable || o.available >= o.minBytes || o.maxWait <= 0
}

// collect reads all partitions within the bounds of the request. True: something
// is not in memory, everything that was read is released and the operation must
// go to a cold worker. blocking: this is one.
func (o *fetchOperation) collect(blocking bool) (cold bool) {
	o.readable, o.available, o.urgent, o.waitable, o.downloads = 0, 0, false, false, false
	o.aborted = o.aborted[:0]
	left, first, bufferedBytes := max(o.maxBytes, 0), true, 0
	for i := range o.partitions {
		p := &o.partitions[i]
		p.reset()
		if p.refused != nil {
			p.code = p.refused.Code
			o.urgent = o.urgent || p.refused == kerr.NotLeaderForPartition // the client can go to the leader
			continue
		}
		o.waitable = true
		maxBytes := min(left, int(max(p.maxBytes, 0)))
		err := p.read(o, maxBytes, first, blocking)
		if errors.Is(err, logstore.ErrWouldBlock) {
			o.releaseSlices()
			return true
		}
		if err != nil {
			p.fail(o.broker, err)
		}
		o.urgent = o.urgent || p.code != 0 || p.divergingEpoch >= 0
		o.downloads = o.downloads || p.download != nil
		p.available = p.counts(o, maxBytes, first)
		o.available += p.available
		if n := p.slice.Len; n > 0 {
			first = false
			o.readable += n
			bufferedBytes += len(p.slice.Buffered())
			if p.slice.More() && left <= int(p.maxBytes) {
				// The answer is full: Kafka fills what is left with a part of the next batch. The other
				// partitions would each be looked into for a batch that hardly ever fits.
				n = left
			}
			left = max(left-n, 0)
		}
	}
	limitBytes := o.limitBytes
	if copyBytes := fetchreply.CopyLimitBytes(o.request); bufferedBytes > copyBytes {
		limitBytes = min(limitBytes, copyBytes) // records from the logs' tails are copied
	}
	if o.readable > limitBytes && o.shorten(limitBytes, blocking) || !blocking && !o.resident() {
		o.releaseSlices()
		return true
	}
	if blocking && !o.broker.data.copiesRecords {
		o.populate()
	}
	return false
}

// resident reports whether all records of the response are in memory.
func (o *fetchOperation) resident() bool {
	for i := 0; o.readable > 0 && i < len(o.partitions); i++ {
		if s := &o.partitions[i].slice; s.Len > 0 && !o.broker.data.resident(s) {
			return false
		}
	}
	return true
}

// counts is what a read within maxBytes counts towards min_bytes. Whole batches hardly ever add up to a bound, and no wait would
// change that. So, as in Kafka (DelayedFetch.tryComplete), a partition that has more counts as full, and a reader of an older segment
// does not wait at all.
func (p *fetchPartition) counts(o *fetchOperation, maxBytes int, first bool) int {
	switch s := &p.slice; {
	case s.Older():
		return max(s.Len, o.minBytes)
	case p.hasMore(first):
		return max(s.Len, maxBytes)
	}
	return p.slice.Len
}

// hasMore says that a bound of bytes has ended the last read.
func (p *fetchPartition) hasMore(first bool) bool {
	return p.slice.More() || p.slice.Len == 0 && !first && p.fetchOffset < p.bound && p.download == nil
}

// populate brings what was read into memory. An answer that came to a worker only for a look into an index is left as it is, and
// leaves without a copy. Of any other all is populated, and so marked as used: what one partition reads could evict another.
func (o *fetchOperation) populate() {
	warm := true
	for i := range o.partitions {
		warm = warm && o.partitions[i].slice.Warm()
	}
	if warm {
		return
	}
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.slice.Len == 0 {
			continue
		}
		if err := p.slice.Load(); err != nil { // found while the bytes are sent, it would close the connection
			o.readable, o.urgent = o.readable-p.slice.Len, true
			p.slice.Release()
			p.slice = logstore.Slice{}
			p.fail(o.broker, err)
		}
	}
}

func (p *fetchPartition) reset() {
	p.code, p.highWatermark, p.lastStableOffset, p.logStartOffset = 0, -1, -1, -1
	p.divergingEpoch, p.divergingEnd = -1, -1
	p.abortedFrom, p.abortedTo, p.omitted, p.download = 0, 0, false, nil
}

// fail turns the result into an error: no offsets, as Kafka's createLogReadResult.
func (p *fetchPartition) fail(b *Broker, err error) {
	p.reset()
	p.code = b.readError(p.state, p.fetchOffset, err).Code
}

// readError is the error code for a read that failed. It logs what only an operator can mend.
func (b *Broker) readError(p *served.Partition, offset int64, err error) *kerr.Error {
	if gone := b.catalog.NoLongerServed(p); gone != nil {
		err = gone // that is why the log was closed
	}
	code := kafkaError(err)
	if code == kerr.CorruptMessage {
		b.data.faults.Warn(b.Logger, "a fetch met a damaged batch; check the data with kaas doctor",
			"topic", p.TopicName, "partition", p.Index, "offset", offset, "error", err)
	}
	b.storageFault("fetch failed", p.TopicName, p.Index, code, err)
	return code
}

// read fills in offsets and records of a partition (Kafka: Partition.fetchRecords
// and UnifiedLog.read). At most maxBytes, except that first lets the first batch
// come whole.
func (p *fetchPartition) read(o *fetchOperation, maxBytes int, first, blocking bool) error {
	if gone := o.broker.catalog.NoLongerServed(p.state); gone != nil {
		return gone
	}
	log := p.state.Log
	// Before the epochs are checked, because a consumer that is told of the loss gives up its position.
	if log.IsNearGapEnd(p.fetchOffset) {
		if !blocking {
			return logstore.ErrWouldBlock
		}
		if err := log.WidenGap(p.fetchOffset); err != nil {
			return err
		}
	}
	// Watermarks are loaded before the read: what moves later is seen by the check after parking.
	// In this order the last stable offset is never above the high watermark.
	p.lastStableOffset, p.highWatermark, p.logStartOffset = log.LastStableOffset(), log.HighWatermark(), log.LogStartOffset()
	p.bound = p.highWatermark
	if o.committed {
		p.bound = p.lastStableOffset
	}
	if err := checkLeaderEpoch(log, max(p.currentLeaderEpoch, -1)); err != nil {
		return err
	}
	if p.lastFetchedEpoch >= 0 {
		diverged, err := p.diverges(log, blocking)
		if err != nil && p.awaitDownload(o.broker, err) {
			return nil
		}
		if diverged || err != nil {
			return err
		}
	}
	if p.fetchOffset >= p.bound || p.fetchOffset < p.logStartOffset {
		if !log.Reader().InRange(p.fetchOffset) {
			return logstore.ErrOffsetOutOfRange
		}
		if max(p.fetchOffset, p.logStartOffset) >= p.bound { // nothing to read, without a look at the segments
			return log.Err() // offline: not a partition without news
		}
	}
	if maxBytes == 0 && !first && !log.Reader().IsRemote(p.fetchOffset) {
		return nil // a remote offset is read all the same, which tells the cache that its block is still wanted
	}
	var err error
	switch {
	case o.committed:
		p.abortedFrom = len(o.aborted)
		p.slice, o.aborted, err = log.Reader().ReadWithAborted(logstore.ReadRequest{
			Offset:      p.fetchOffset,
			MaxBytes:    maxBytes,
			MinOneBatch: first,
			NoWait:      !blocking,
		}, o.aborted)
		p.abortedTo = len(o.aborted)
		p.lastStableOffset = max(p.lastStableOffset, p.slice.VisibleEnd)
	case blocking:
		p.slice, err = log.Reader().Read(logstore.ReadRequest{
			Offset:      p.fetchOffset,
			MaxBytes:    maxBytes,
			MinOneBatch: first,
			Isolation:   logstore.ReadUncommitted,
		})
	default:
		p.slice, err = log.Reader().Read(logstore.ReadRequest{
			Offset:      p.fetchOffset,
			MaxBytes:    maxBytes,
			MinOneBatch: first,
			Isolation:   logstore.ReadUncommitted,
			NoWait:      true,
		})
	}
	// The read may have seen later watermarks. Records past the reported ones would give the consumer a negative lag.
	p.highWatermark = max(p.highWatermark, p.slice.VisibleEnd)
	if err != nil && p.awaitDownload(o.broker, err) {
		return nil
	}
	return err
}

// diverges compares the epoch that the client fetched last with the log's
// history (KIP-595): the client has records that this log never had, or lost.
func (p *fetchPartition) diverges(log *logstore.Partition, blocking bool) (bool, error) {
	epoch, end := endOffsetForEpoch(log, p.lastFetchedEpoch)
	if epoch < 0 || end < 0 || p.fetchOffset < p.logStartOffset {
		return false, logstore.ErrOffsetOutOfRange
	}
	if end < p.fetchOffset {
		var err error
		end, err = log.Mirrored().EndOfGap(end, !blocking)
		if err != nil || p.fetchOffset <= end { // the gap may hide whole epochs, too
			return false, err
		}
	}
	if epoch < p.lastFetchedEpoch || end < p.fetchOffset {
		p.divergingEpoch, p.divergingEnd = epoch, end
		return true, nil
	}
	return false, nil
}

func (o *fetchOperation) releaseSlices() {
	for i := range o.partitions {
		if s := &o.partitions[i].slice; s.Len > 0 {
			s.Release()
			*s = logstore.Slice{}
		}
	}
}

// link makes the operation reachable by whoever can wake it. False: the
// connection has gone, and so has the operation.
func (o *fetchOperation) link() bool {
	o.planWait()
	if !connectionOf(o.request).fetches.Add(&o.parked) {
		o.drop()
		return false
	}
	o.linked = true
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.refused == nil {
			p.state.Fetches.Add(&p.waiter, &o.parked)
		}
	}
	o.broker.data.purgatory.Deadlines.Of(o.request.Loop).Add(&o.deadline, o.maxWait)
	for i := range o.partitions {
		// What moved between the read and the link, nobody has signalled.
		if p := &o.partitions[i]; p.refused == nil && p.moved(o) {
			p.waiter.Dirty.Store(true)
			o.parked.Signal(purgatory.Dirty)
		}
	}
	if o.broker.data.purgatory.Stopping() {
		o.parked.Signal(purgatory.Forced)
	}
	return true
}

// moved says whether more is visible than the last read saw, its download has
// ended, or the partition was removed.
func (p *fetchPartition) moved(o *fetchOperation) bool {
	return p.state.Removed.Load() || p.visibleEnd(o) != p.bound || p.downloadEnded()
}

func (p *fetchPartition) visibleEnd(o *fetchOperation) int64 {
	if o.committed {
		return p.state.Log.LastStableOffset()
	}
	return p.state.Log.HighWatermark()
}

func (o *fetchOperation) unlink() {
	if !o.linked {
		return
	}
	for i := range o.partitions {
		o.partitions[i].waiter.Remove()
	}
	o.broker.data.purgatory.Deadlines.Of(o.request.Loop).Cancel(&o.deadline)
	o.parked.LeaveConnection()
	o.linked = false
}

// wake passes on an operation that a signal has found parked; the caller owns it.
func (o *fetchOperation) wake() { connectionOf(o.request).Continue(&o.woken, o.lone) }

// run goes on with an operation that was parked; the caller owns it.
func (o *fetchOperation) run() {
	defer o.recoverPanic(o.request.Guard(), o.broker)
	o.settle()
}

// recoverPanic is deferred by whoever continues the operation. Passing it on is always the owner's
// last step, so after a panic the caller still owns it, unless it has ended. It is not recycled.
func (o *fetchOperation) recoverPanic(guard codec.Guard, b *Broker) {
	cause := recover()
	if cause == nil {
		return
	}
	err := guard.Recovered(b.Logger, cause)
	if guard.Ended() {
		return
	}
	o.unlink()
	o.releaseSlices()
	o.releaseCopies()
	o.reply.Discard()
	b.data.purgatory.Memory.Release(o.parkedBytes)
	o.request.Fail(err)
}

// settle acts on the signals until the operation is answered or parked.
func (o *fetchOperation) settle() {
	for {
		signals := o.parked.Take()
		switch {
		case signals&purgatory.Cancelled != 0:
			o.drop()
			return
		case signals&purgatory.Forced != 0:
			o.maxWait = 0
			o.complete()
			return
		case signals&purgatory.Dirty != 0 && o.enough():
			o.complete()
			return
		}
		if o.parked.Park() {
			return
		}
	}
}

// enough looks at the partitions that moved only. It reads them without keeping
// anything, since what is counted is not what is sent: Kafka counts each
// partition up to its own bound (DelayedFetch.tryComplete).
func (o *fetchOperation) enough() bool {
	urgent := false
	for i := range o.partitions {
		p := &o.partitions[i]
		if !p.waiter.Dirty.Load() || !p.waiter.Dirty.Swap(false) {
			continue
		}
		if o.minBytes <= 1 && p.state.Removed.Load() {
			return true
		}
		p.reset()
		err := p.read(o, int(max(p.maxBytes, 0)), true, false)
		o.aborted = o.aborted[:0]
		if err != nil || p.divergingEpoch >= 0 {
			// Errors are told at once; what is not in memory is found out by the cold workers.
			urgent = true
			continue
		}
		available := p.counts(o, int(p.maxBytes), true)
		o.available, p.available = o.available+available-p.available, available
		if p.slice.Len > 0 {
			p.slice.Release()
			p.slice = logstore.Slice{}
		}
	}
	return urgent || o.available >= o.minBytes
}

// complete reads again and answers. It stays linked until the answer stands, so
// that a read that turns out too small (a segment ended, records were deleted)
// can be parked again.
func (o *fetchOperation) complete() { o.start() }

// Expire implements delay.Expirer.
func (o *fetchOperation) Expire() bool { return o.parked.Signal(purgatory.Forced) }

// Expired implements delay.Expirer.
func (o *fetchOperation) Expired() { o.wake() }

// drop ends an operation that nobody waits for.
func (o *fetchOperation) drop() {
	o.unlink()
	o.releaseSlices()
	o.request.Sink.Drop()
	o.finish()
}

// finish gives request and operation back. The sink has been told.
func (o *fetchOperation) finish() {
	o.request.Finish()
	o.broker.data.purgatory.Memory.Release(o.parkedBytes)
	o.parkedBytes, o.names = 0, o.names[:0]
	o.releaseCopies()
	for i := range o.partitions {
		p := &o.partitions[i]
		p.topicName, p.state, p.refused, p.download = nil, nil, nil, nil
		p.waiter.Dirty.Store(false)
	}
	o.partitions, o.aborted, o.readable = o.partitions[:0], o.aborted[:0], 0
	o.named.end()
	if cap(o.aborted) > fetchPartitionsKept {
		o.aborted = nil
	}
	o.request, o.broker, o.session, o.makesSession, o.wasHeld = nil, nil, nil, false, false
	if cap(o.partitions) <= fetchPartitionsKept {
		fetchPoolOf(cap(o.partitions)).Put(o)
	}
}
