package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/broker/internal/purgatory"
	"kaas/codec"
	"kaas/internal/base/limits"
	"kaas/internal/base/millis"
	"kaas/internal/share/sharepartition"
	"kaas/internal/share/sharesession"
)

const (
	// quotaShareFetchMs is how much of its quota one ShareFetch may take. A throttled connection cannot
	// acknowledge, so locks would expire, and franz-go gives up its share session after 5 s.
	quotaShareFetchMs = 1_000
	// shareFetchPartitionBytes is the memory that a request is charged for each partition of its session.
	shareFetchPartitionBytes = 512
)

// ShareFetch (key 78), v1 to v2.
//
//	v2   acquire mode (KIP-1206); renewal of locks, without a fetch (KIP-1222)
//
// It acknowledges records and acquires others from the partitions of its share session. Records leave as
// in a Fetch, cut to the batches that were acquired. A fetch without records is parked at its share
// partitions, until one has records for it, its deadline passes, or its session gets another request.

const (
	shareFetchKey    = 78
	shareRecordLimit = 1 // the acquire mode that never exceeds max_records
)

func (b *Broker) shareFetchAPI() codec.API {
	return codec.API{Key: shareFetchKey, Name: "ShareFetch", MinVersion: 1, MaxVersion: 2, Class: codec.TwoPhase,
		Note:   "long-poll, share sessions, both acquire modes, acknowledgements and renewals",
		Handle: b.offLoopWhenLarge(b.handleShareFetch), Refuse: refuseShareAtLimit}
}

func (b *Broker) handleShareFetch(request *codec.Request) {
	var m kmsg.ShareFetchRequest
	if err := request.Decode(&m); err != nil {
		request.Fail(err)
		return
	}
	o := b.beginShare(request, m.GroupID, m.MemberID, m.ShareSessionEpoch)
	if o == nil {
		return
	}
	o.renews, o.maxWait = m.IsRenewAck, millis.Duration(m.MaxWaitMillis)
	o.wants = sharepartition.Fetch{Member: o.key.Member, MaxRecords: m.MaxRecords, BatchSize: m.BatchSize, RecordLimit: m.ShareAcquireMode == shareRecordLimit}
	o.maxBytes = int(min(m.MaxBytes, b.Config.FetchMaxBytes, o.conn.quota.FetchBytesIn(quotaShareFetchMs)))
	if b.data.copiesRecords {
		o.maxBytes = min(o.maxBytes, limits.NetworkFetchBytes)
	}
	o.deadline.Owner, o.parked.Continue.Run, o.cold.Run = o, o.run, o.runCold
	change := o.readPartitions(&m)
	partitions := max(b.data.shares.sessions.Size(o.key), len(change.Add))
	copyBytes, reserved := b.reserveFetch(request, int64(partitions)*shareFetchPartitionBytes)
	if !reserved {
		return
	}
	o.maxBytes = min(o.maxBytes, copyBytes)
	o.minBytes = min(int(m.MinBytes), o.maxBytes)
	switch {
	case o.renews && m.MaxBytes|m.MinBytes|m.MaxRecords|m.MaxWaitMillis != 0:
		refuseShare(request, kerr.InvalidRequest, "A request that renews locks must set MaxBytes, MinBytes, MaxRecords and MaxWaitMs to 0.")
	case o.epoch == sharesession.OpenEpoch && len(o.acks) > 0:
		refuseShare(request, kerr.InvalidRequest, "The first request of a share session cannot acknowledge records.")
	case !o.applySession(&change):
	case o.renews || o.epoch == sharesession.CloseEpoch:
		o.acknowledge(o.closeOrRespond)
	default:
		o.acknowledge(func() { o.offLoopIf(o.isWide(), o.beginFetch) })
	}
}

// readPartitions fills o.acks, and returns the change to the session.
func (o *shareOperation) readPartitions(m *kmsg.ShareFetchRequest) sharesession.Request {
	change := sharesession.Request{Interrupt: o.interrupt}
	acknowledges := false
	for _, topic := range m.Topics {
		for _, partition := range topic.Partitions {
			var p shareItem
			p.TopicID, p.Index = topic.TopicID, partition.Partition
			for _, a := range partition.AcknowledgementBatches {
				p.acks, acknowledges = append(p.acks, sharepartition.Ack{First: a.FirstOffset, Last: a.LastOffset, Types: a.AcknowledgeTypes}), true
			}
			o.acks, change.Add = append(o.acks, p), append(change.Add, p.Partition)
		}
	}
	if !acknowledges {
		o.acks = nil
	}
	for _, topic := range m.ForgottenTopicsData {
		for _, index := range topic.Partitions {
			change.Forget = append(change.Forget, sharesession.Partition{TopicID: topic.TopicID, Index: index})
		}
	}
	return change
}

func (o *shareOperation) isWide() bool { return len(o.entries) > fetchInlinePartitions }

// beginFetch starts with another partition at each epoch, so that each gets its turn.
func (o *shareOperation) beginFetch() {
	defer o.recoverPanic(o.request, o.request.Guard())
	o.fetches = make([]shareItem, len(o.entries))
	for i := range o.fetches {
		o.fetches[i].Entry = o.entries[(i+int(o.epoch))%len(o.entries)]
	}
	o.resolve(o.fetches)
	o.urgent = o.wants.MaxRecords <= 0 || o.maxBytes <= 0 ||
		!slices.ContainsFunc(o.fetches, func(p shareItem) bool { return p.code == nil }) ||
		slices.ContainsFunc(o.fetches, func(p shareItem) bool { return p.code == kerr.NotLeaderForPartition })
	if !o.wasHeld && followsEarlyAck(o.request) {
		o.runWhenVisible()
		return
	}
	o.run()
}

// run continues a fetch that the caller owns, without blocking.
func (o *shareOperation) run() {
	if o.isWide() {
		o.broker.data.cold.Push(&o.cold)
		return
	}
	o.settle(false)
}

func (o *shareOperation) runCold() { o.settle(true) }

// settle tries to acquire records until the fetch is answered, parked or handed to a cold worker.
func (o *shareOperation) settle(blocking bool) {
	defer o.recoverPanic(o.request, o.request.Guard())
	data := &o.broker.data
	for {
		due := o.parked.Take()&purgatory.Forced != 0 || o.linked && data.purgatory.Stopping()
		if o.collect(blocking, due || o.urgent || o.maxWait <= 0) {
			data.cold.Push(&o.cold)
			return
		}
		switch {
		case due || o.satisfied():
			o.unlink()
			if !o.holdForMove() {
				o.confirm()
			}
			return
		case !o.linked && !o.reserveParking():
			o.conn.Mute(data.purgatory.Memory.Pause(len(o.fetches), o.maxWait))
			o.urgent = true
		case !o.linked:
			o.link() // and look again: nobody has signalled what happened before
		case o.readsAgain:
			data.cold.Push(&o.cold)
			return
		default:
			o.request.Order.End()
			if o.parked.Park() {
				return
			}
		}
	}
}

func (o *shareOperation) satisfied() bool {
	return o.recordBytes > 0 || o.urgent || o.maxWait <= 0 || o.abandoned() ||
		o.minBytes <= 0 && slices.ContainsFunc(o.fetches, func(p shareItem) bool { return p.looked })
}

// abandoned reports whether nobody could acknowledge the records that the fetch acquires.
func (o *shareOperation) abandoned() bool {
	return o.session.Ended() || o.conn.closed.Load() || o.broker.data.purgatory.Stopping()
}

// reserveParking moves the fetch from the memory for responses to that for parked fetches.
func (o *shareOperation) reserveParking() bool {
	if o.parkedBytes > 0 { // it was parked before a move
		return true
	}
	bytes := purgatory.RequestBytes + int64(len(o.fetches)+cap(o.acks))*shareFetchPartitionBytes
	if !o.broker.data.purgatory.Memory.Take(bytes) {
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

// recoverPanic is like that of fetchOperation. The locks end with the connection's session.
func (o *shareOperation) recoverPanic(request *codec.Request, guard codec.Guard) {
	cause := recover()
	if cause == nil {
		return
	}
	err := guard.Recovered(o.broker.Logger, cause)
	if guard.Ended() {
		return
	}
	o.unlink()
	o.unreserveAll()
	for i := range o.fetches {
		o.fetches[i].releaseRecords()
	}
	o.reply.Discard()
	o.broker.data.purgatory.Memory.Release(o.parkedBytes)
	request.Fail(err)
}

func (o *shareOperation) link() {
	o.linked = true
	for i := range o.fetches {
		if p := &o.fetches[i]; p.share != nil {
			p.waiter = p.share.addWaiter(o)
		}
	}
	o.broker.data.purgatory.Deadlines.Add(&o.deadline, o.maxWait)
}

func (o *shareOperation) unlink() {
	if !o.linked {
		return
	}
	o.linked = false
	for i := range o.fetches {
		o.fetches[i].unlink()
	}
	o.broker.data.purgatory.Deadlines.Cancel(&o.deadline)
}

func (p *shareItem) unlink() {
	if p.waiter != nil {
		p.share.removeWaiter(p.waiter)
		p.waiter = nil
	}
}

// interrupt ends the wait. It has no effect on a fetch that has ended, because that is never parked again.
func (o *shareOperation) interrupt() {
	if o.Expire() {
		o.run()
	}
}

// Expire implements delay.Expirer.
func (o *shareOperation) Expire() bool { return o.parked.Signal(purgatory.Forced) }

// Expired implements delay.Expirer.
func (o *shareOperation) Expired() { o.run() }

// holdForMove starts a fetch without records again after the move of a partition that it would refuse, once.
func (o *shareOperation) holdForMove() bool {
	moving := func() bool {
		v := o.broker.catalog.View()
		return v.HasMoves() && slices.ContainsFunc(o.fetches, func(p shareItem) bool { return p.code == kerr.NotLeaderForPartition && v.IsMoving(p.name()) })
	}
	if o.wasHeld || o.recordBytes > 0 || !moving() {
		return false
	}
	o.wasHeld = true
	go func() {
		o.broker.catalog.AwaitMove(moving)
		o.beginFetch()
	}()
	return true
}

// confirm responds once it is certain that this broker still led when it acquired the records. Acquiring
// writes nothing, so a deposed leader would otherwise deliver records that its successor has seen accepted.
func (o *shareOperation) confirm() {
	if o.recordBytes == 0 {
		o.respond()
		return
	}
	o.broker.Store.ConfirmFence(func(err error) {
		defer o.recoverPanic(o.request, o.request.Guard())
		for i := range o.fetches {
			p := &o.fetches[i]
			if len(p.acquired) == 0 {
				continue
			}
			if err != nil {
				p.code = kerr.NotLeaderForPartition
			} else {
				p.code = o.broker.catalog.NoLongerServed(p.state)
			}
			if p.code != nil {
				o.recordBytes -= p.slice.Len
				p.releaseRecords()
			}
		}
		o.respond()
	})
}
