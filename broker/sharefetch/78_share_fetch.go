package sharefetch

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/broker/fetchreply"
	"kaas/broker/purgatory"
	"kaas/broker/served"
	"kaas/codec"
	"kaas/coord/share"
	"kaas/internal/clock"
)

// ShareFetch (key 78), v1 to v2.
//
//	v2   acquire mode (KIP-1206); renewal of locks, without a fetch (KIP-1222)
//
// It acknowledges records and acquires others from the partitions of its share session. Records leave as
// in a Fetch, cut to the batches that were acquired. A fetch without records is parked at its share
// partitions, until one has records for it, its deadline passes, or its session gets another request.

const (
	fetchKey = 78
	// recordLimitMode is the acquire mode that never exceeds max_records.
	recordLimitMode = 1
	// quotaFetchMs is how much of its quota one ShareFetch may take. A throttled connection cannot
	// acknowledge, so locks would expire, and franz-go gives up its share session after 5 s.
	quotaFetchMs = 1_000
	// itemBytes is the memory that a request is charged for each partition of its session.
	itemBytes = 512
)

// FetchAPI returns ShareFetch. Its handler does not block.
func (s *Server) FetchAPI() codec.API {
	return codec.API{
		Key: fetchKey, Name: "ShareFetch", MinVersion: 1, MaxVersion: 2, Class: codec.TwoPhase,
		Note:   "long-poll, share sessions, both acquire modes, acknowledgements and renewals",
		Handle: s.handleFetch, Refuse: refuseAtLimit,
	}
}

func (s *Server) handleFetch(request *codec.Request) {
	var m kmsg.ShareFetchRequest
	if err := request.Decode(&m); err != nil {
		request.Fail(err)
		return
	}
	o := s.begin(request, m.GroupID, m.MemberID, m.ShareSessionEpoch)
	if o == nil {
		return
	}
	named, acknowledges := surveyPartitions(&m)
	partitions := max(s.sessions.Size(o.key), named)
	copyBytes, reserved := o.conn.CopyMemory().Reserve(request, int64(partitions)*itemBytes)
	if !reserved {
		return // it waits for memory and is handled again
	}
	change := sessionChange(&m, named)
	change.Interrupt = o.interrupt
	if acknowledges {
		o.readAcks(&m, named)
	}
	o.readLimits(&m, copyBytes)
	o.deadline.Owner = o
	o.cold.Run = o.runCold
	if o.renews && m.MaxBytes|m.MinBytes|m.MaxRecords|m.MaxWaitMillis != 0 {
		refuse(request, kerr.InvalidRequest,
			"A request that renews locks must set MaxBytes, MinBytes, MaxRecords and MaxWaitMs to 0.")
		return
	}
	if o.epoch == share.OpenSessionEpoch && len(o.acks) > 0 {
		refuse(request, kerr.InvalidRequest, "The first request of a share session cannot acknowledge records.")
		return
	}
	if !o.applySession(&change) {
		return
	}
	if o.renews || o.epoch == share.CloseSessionEpoch {
		o.acknowledge(o.closeOrRespond)
		return
	}
	o.acknowledge(func() { o.offLoopIfWide(o.beginFetch) })
}

// surveyPartitions allocates nothing, so that the memory of a wide request can be reserved first.
func surveyPartitions(m *kmsg.ShareFetchRequest) (named int, acknowledges bool) {
	for _, topic := range m.Topics {
		named += len(topic.Partitions)
		for i := range topic.Partitions {
			acknowledges = acknowledges || len(topic.Partitions[i].AcknowledgementBatches) > 0
		}
	}
	return named, acknowledges
}

func (o *operation) readAcks(m *kmsg.ShareFetchRequest, named int) {
	o.acks = make([]item, 0, named)
	for _, topic := range m.Topics {
		for _, partition := range topic.Partitions {
			var p item
			p.TopicID, p.Index = topic.TopicID, partition.Partition
			for _, a := range partition.AcknowledgementBatches {
				ack := share.Ack{First: a.FirstOffset, Last: a.LastOffset, Types: a.AcknowledgeTypes}
				p.acks = append(p.acks, ack)
			}
			o.acks = append(o.acks, p)
		}
	}
}

func sessionChange(m *kmsg.ShareFetchRequest, named int) share.SessionRequest {
	change := share.SessionRequest{Add: make([]share.TopicPartition, 0, named)}
	for _, topic := range m.Topics {
		for _, partition := range topic.Partitions {
			change.Add = append(change.Add, share.TopicPartition{TopicID: topic.TopicID, Index: partition.Partition})
		}
	}
	for _, topic := range m.ForgottenTopicsData {
		for _, index := range topic.Partitions {
			change.Forget = append(change.Forget, share.TopicPartition{TopicID: topic.TopicID, Index: index})
		}
	}
	return change
}

// readLimits takes what the request asks for, within the broker's limits, the quota and copyBytes.
func (o *operation) readLimits(m *kmsg.ShareFetchRequest, copyBytes int) {
	o.renews = m.IsRenewAck
	o.wants = share.Fetch{
		OnlyCopies:  o.request.Session.ClientSoftwareName == codec.CommandsClientName,
		Member:      o.key.Member,
		MaxRecords:  m.MaxRecords,
		BatchSize:   m.BatchSize,
		RecordLimit: m.ShareAcquireMode == recordLimitMode,
	}
	quotaBytes := o.conn.Quota().FetchBytesIn(quotaFetchMs)
	o.maxBytes = min(int(min(m.MaxBytes, o.server.Config.FetchMaxBytes, quotaBytes)), copyBytes)
	if o.server.Logs.OnNetwork() {
		o.maxBytes = min(o.maxBytes, fetchreply.CopyLimitBytes(o.request))
	}
	o.minBytes = min(int(m.MinBytes), o.maxBytes)
	o.maxWait = clock.FromMillis(m.MaxWaitMillis)
}

// beginFetch starts with another partition at each epoch, so that each gets its turn.
func (o *operation) beginFetch() {
	defer o.recoverPanic(o.request, o.request.Guard())
	o.fetches = make([]item, len(o.entries))
	for i := range o.fetches {
		o.fetches[i].SessionEntry = o.entries[(i+int(o.epoch))%len(o.entries)]
	}
	o.resolve(o.fetches)
	o.urgent = o.isFull() ||
		!slices.ContainsFunc(o.fetches, func(p item) bool { return p.code == nil }) ||
		slices.ContainsFunc(o.fetches, func(p item) bool { return p.code == kerr.NotLeaderForPartition })
	if !o.awaitedMove && o.conn.FollowsEarlyAck(o.request) && o.awaitOwnWrites() {
		return
	}
	o.run()
}

// awaitOwnWrites continues the fetch when the records that its connection has produced are visible.
// It returns false if they are already.
func (o *operation) awaitOwnWrites() bool {
	partitions := make([]*served.Partition, len(o.fetches))
	for i := range o.fetches {
		partitions[i] = o.fetches[i].partition
	}
	return o.server.Host.WhenVisible(partitions, o.continueCold)
}

// isFull reports whether the response may take no more records.
func (o *operation) isFull() bool { return o.wants.MaxRecords <= 0 || o.maxBytes <= 0 }

// run continues a fetch that the caller owns, without blocking.
func (o *operation) run() {
	if o.isWide() {
		o.continueCold()
		return
	}
	o.settle(false)
}

func (o *operation) continueCold() { o.server.ColdWorkers.Push(&o.cold) }
func (o *operation) runCold()      { o.settle(true) }

// settle tries to acquire records until the fetch is answered, parked or handed to a cold worker.
// blocking says that it runs on one.
func (o *operation) settle(blocking bool) {
	defer o.recoverPanic(o.request, o.request.Guard())
	s := o.server
	for {
		due := o.parked.Take()&purgatory.Forced != 0 || o.linked && s.Purgatory.Stopping()
		if cold := o.collect(blocking, due || o.urgent || o.maxWait <= 0); cold {
			o.continueCold()
			return
		}
		switch {
		case due || o.satisfied():
			o.unlink()
			if !o.awaitMove() {
				o.confirmAndRespond()
			}
			return
		case !o.linked && !o.reserveParking():
			o.conn.Mute(s.Purgatory.Memory.Pause(len(o.fetches), o.maxWait))
			o.urgent = true
		case !o.linked:
			o.link() // and collect again, because nobody has signalled what happened before
		case o.readsAgain:
			o.continueCold()
			return
		default:
			o.request.Order.End()
			if o.parked.Park() {
				return
			}
		}
	}
}

// satisfied reports whether the response leaves after the last collect.
func (o *operation) satisfied() bool {
	return o.recordBytes > 0 || o.urgent || o.maxWait <= 0 || o.abandoned() ||
		o.minBytes <= 0 && slices.ContainsFunc(o.fetches, func(p item) bool { return p.examined })
}

// abandoned reports whether nobody could acknowledge the records that the fetch acquires.
func (o *operation) abandoned() bool {
	return o.session.Ended() || o.conn.Closed() || o.server.Purgatory.Stopping()
}

// reserveParking moves the fetch from the memory for responses to that for parked fetches.
func (o *operation) reserveParking() bool {
	if o.parkedBytes > 0 { // it was parked before a move
		return true
	}
	bytes := purgatory.RequestBytes + int64(len(o.fetches)+cap(o.acks))*itemBytes
	if !o.server.Purgatory.Memory.Take(bytes) {
		return false
	}
	o.parkedBytes = bytes
	for i := range o.acks {
		o.acks[i].acks = nil // only their results are still needed
	}
	o.request.ReleaseFrame()
	o.request.ReleaseAnswer()
	return true
}

func (o *operation) link() {
	o.linked = true
	for i := range o.fetches {
		if p := &o.fetches[i]; p.share != nil {
			p.waiter = p.share.addWaiter(o)
		}
	}
	o.server.Purgatory.Deadlines.Of(o.request.Loop).Add(&o.deadline, o.maxWait)
}

func (o *operation) unlink() {
	if !o.linked {
		return
	}
	o.linked = false
	for i := range o.fetches {
		o.fetches[i].unlink()
	}
	o.server.Purgatory.Deadlines.Of(o.request.Loop).Cancel(&o.deadline)
}

func (p *item) unlink() {
	if p.waiter != nil {
		p.share.removeWaiter(p.waiter)
		p.waiter = nil
	}
}

// interrupt ends the wait. It has no effect on a fetch that has ended, because that is never parked again.
func (o *operation) interrupt() {
	if o.Expire() {
		o.run()
	}
}

// Expire implements delay.Expirer.
func (o *operation) Expire() bool { return o.parked.Signal(purgatory.Forced) }

// Expired implements delay.Expirer.
func (o *operation) Expired() { o.run() }

// awaitMove takes over a fetch without records that would refuse a moving partition, and begins it
// again after the move. It does so only once.
func (o *operation) awaitMove() bool {
	if o.awaitedMove || o.recordBytes > 0 || !o.refusesMovingPartition() {
		return false
	}
	o.awaitedMove = true
	go func() {
		o.server.Catalog.AwaitMove(o.refusesMovingPartition)
		o.beginFetch()
	}()
	return true
}

func (o *operation) refusesMovingPartition() bool {
	view := o.server.Catalog.View()
	return view.HasMoves() && slices.ContainsFunc(o.fetches, func(p item) bool {
		return p.code == kerr.NotLeaderForPartition && view.IsMoving(p.name())
	})
}

// confirmAndRespond responds once it is certain that this broker still led when it acquired the records.
// Acquiring writes nothing, so a deposed leader would otherwise deliver records that its successor has
// seen accepted.
func (o *operation) confirmAndRespond() {
	if o.recordBytes == 0 {
		o.respond()
		return
	}
	o.server.Logs.ConfirmFence(func(err error) {
		defer o.recoverPanic(o.request, o.request.Guard())
		for i := range o.fetches {
			p := &o.fetches[i]
			if len(p.acquired) == 0 {
				continue
			}
			if err != nil {
				p.code = kerr.NotLeaderForPartition
			} else {
				p.code = o.server.Catalog.NoLongerServed(p.partition)
			}
			if p.code != nil {
				o.recordBytes -= p.slice.Len
				p.releaseRecords()
			}
		}
		o.respond()
	})
}
