package broker

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/internal/purgatory"
	"kaas/broker/internal/served"
	"kaas/internal/base/contain"
	"kaas/internal/base/millis"
	"kaas/internal/share/sharepartition"
	"kaas/internal/share/sharestate"
	"kaas/meta/config"
)

// sharePartition runs the state machine of one share group for one partition, under one leader epoch. It
// carries the machine's writes to the store, times its locks and wakes its fetches. The store, the log
// and the fetches are never called under mu.
type sharePartition struct {
	table       *shareTable
	key         sharestate.Key
	state       *served.Partition
	leaderEpoch int32
	// waiting is the length of waiters. No wake is lost, for the reason at partitionPurgatory.waiting.
	waiting atomic.Int32
	// dropped is set under mu when it leaves the table. It acquires and acknowledges nothing afterwards.
	dropped atomic.Bool

	mu sync.Mutex
	// machine is nil until the state is loaded.
	// +checklocks:mu
	machine *sharepartition.Partition
	// machineBytes is what the machine is charged in the share for groups.
	// +checklocks:mu
	machineBytes int64
	// offsets is its part of shareTable.offsets.
	// +checklocks:mu
	offsets int64
	// failure is the error for the fetches that wait when it is dropped. With nil they load it again.
	// +checklocks:mu
	failure *kerr.Error
	// +checklocks:mu
	committed bool // share.isolation.level
	// waiters has the parked *shareOperation values, the longest waiting first.
	// +checklocks:mu
	waiters list.List
	// reader is the fetch that reads for it on a cold worker. Others wait, or they would read the same records.
	// +checklocks:mu
	reader *shareOperation
	// missedWake says that something has happened since reader began.
	// +checklocks:mu
	missedWake bool
	// recordBytes and batchBytes are the average record and the largest batch of the last read.
	// +checklocks:mu
	recordBytes, batchBytes int64
	// writes is the number of writes in flight.
	// +checklocks:mu
	writes int
	// letters are the dead letters that are not written yet. A goroutine runs while there are any.
	// +checklocks:mu
	letters []sharepartition.DeadLetter
	// +checklocks:mu
	timer *time.Timer
	// +checklocks:mu
	timerMs int64 // when the timer fires; 0 if it is not set
	// +checklocks:mu
	usedMs int64
	// retiring drops it as soon as nothing is under way.
	// +checklocks:mu
	retiring bool
}

func machineConfig(c *config.ShareDelivery) sharepartition.Config {
	return sharepartition.Config{LockDurationMs: int64(c.RecordLockDurationMs), DeliveryCountLimit: int16(c.DeliveryCountLimit),
		MaxRecordLocks: int(c.PartitionMaxRecordLocks), RenewEnabled: c.RenewEnable, DeadLetters: c.DeadLetterTopic != ""}
}

// use prepares the machine for a request. It is false while loading and after the drop.
//
// +checklocks:s.mu
func (s *sharePartition) use(c *config.ShareDelivery) bool {
	if s.machine == nil || s.dropped.Load() {
		return false
	}
	s.machine.Config, s.committed = machineConfig(c), c.ReadCommitted
	s.machine.Config.MaxOffsets = s.maxOffsets()
	s.usedMs, s.retiring = s.table.nowMs(), false
	return true
}

// apply changes the machine and counts its memory. After a panic it drops the share partition, which
// the next fetch loads again from the store. It is false if the share partition is dropped.
//
// +checklocks:s.mu
func (s *sharePartition) apply(change func(*sharepartition.Partition)) bool {
	if s.dropped.Load() {
		return false
	}
	if s.contained(s.machine, change) != nil {
		s.markDropped(kerr.OffsetNotAvailable)
		go s.wake() // fetches must not run under mu
		return false
	}
	s.countMemory()
	return true
}

func (s *sharePartition) contained(m *sharepartition.Partition, change func(*sharepartition.Partition)) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = contain.Request.Recovered(s.table.broker.Logger, cause,
				"group", s.key.Group, "topic", s.state.TopicName, "partition", s.key.Partition)
		}
	}()
	contain.Point("share partition", s.key.Group)
	change(m)
	return nil
}

// acknowledge calls done once the acknowledgements are committed or refused.
func (s *sharePartition) acknowledge(o *shareOperation, acks []sharepartition.Ack, done func(*sharepartition.Error)) {
	s.mu.Lock()
	if !s.use(&o.config) {
		s.mu.Unlock()
		done(errNoLocks)
		return
	}
	var id sharepartition.WriteID
	err, nowMs := errNoLocks, s.usedMs
	s.apply(func(m *sharepartition.Partition) { id, err = m.Acknowledge(o.key.Member, acks, nowMs) })
	if id == 0 {
		s.changedAndUnlock()
		done(err)
		return
	}
	s.writeAndUnlock(done)
}

// release makes the records of a member available, and calls done when that is committed or has failed.
// After a failure the locks expire.
func (s *sharePartition) release(member string, done func()) {
	s.mu.Lock()
	var id sharepartition.WriteID
	if s.machine != nil {
		s.apply(func(m *sharepartition.Partition) { id = m.ReleaseMember(member) })
	}
	if id == 0 {
		s.mu.Unlock()
		done()
		return
	}
	s.writeAndUnlock(func(*sharepartition.Error) { done() })
}

// changedAndUnlock does what the machine asks for after a change.
//
// +checklocksrelease:s.mu
func (s *sharePartition) changedAndUnlock() { s.writeAndUnlock(nil) }

// writeAndUnlock is changedAndUnlock that tells done the outcome of the write.
//
// +checklocksrelease:s.mu
func (s *sharePartition) writeAndUnlock(done func(*sharepartition.Error)) {
	var id sharepartition.WriteID
	var change sharestate.State
	var letters []sharepartition.DeadLetter
	if !s.apply(func(m *sharepartition.Partition) {
		id, change = m.TakeWrite()
		letters = m.TakeDeadLetters()
	}) {
		s.mu.Unlock()
		if done != nil {
			done(errNoLocks)
		}
		return
	}
	if id != 0 {
		s.writes++
	}
	if len(letters) > 0 {
		if s.letters = append(s.letters, letters...); len(s.letters) == len(letters) {
			go s.writeDeadLetters()
		}
	}
	if s.retiring && s.quiet() {
		s.dropAndUnlock(nil)
		return
	}
	s.setTimer()
	s.mu.Unlock()
	if id != 0 {
		s.table.store.Write(s.key, change, func(err *kerr.Error) { s.written(id, err, done) })
	}
	s.wake()
}

func (s *sharePartition) written(id sharepartition.WriteID, err *kerr.Error, done func(*sharepartition.Error)) {
	var answer *sharepartition.Error
	stale := false
	if err != nil {
		answer, stale = sharepartition.StoreError(err)
		s.table.counters.failedWrites.Add(1)
	}
	s.mu.Lock()
	s.writes--
	s.apply(func(m *sharepartition.Partition) { m.Written(id, err == nil) })
	if stale {
		s.dropAndUnlock(nil)
	} else {
		s.changedAndUnlock()
	}
	if done != nil {
		done(answer)
	}
}

// quiet reports whether it can leave the memory. A load after a drop must see every write.
//
// +checklocks:s.mu
func (s *sharePartition) quiet() bool {
	return s.writes == 0 && len(s.letters) == 0 && s.waiters.Len() == 0 && s.reader == nil
}

// setTimer only moves the timer forward. One that fires too early is set again.
//
// +checklocks:s.mu
func (s *sharePartition) setTimer() {
	atMs, locked := s.machine.Deadline()
	if s.timerMs != 0 && (!locked || s.timerMs <= atMs) {
		return
	}
	nowMs := s.table.nowMs()
	if !locked {
		atMs = nowMs + s.table.idle.Milliseconds()
	}
	s.timerMs = atMs
	if wait := millis.Duration(atMs - nowMs); s.timer == nil {
		s.timer = time.AfterFunc(wait, s.tick)
	} else {
		s.timer.Reset(wait)
	}
}

// tick ends the locks that have expired, and evicts an idle partition.
func (s *sharePartition) tick() {
	t := s.table
	settings := t.config(s.key.Group)
	s.mu.Lock()
	nowMs := t.nowMs()
	s.timerMs, s.machine.Config = 0, machineConfig(&settings)
	s.apply(func(m *sharepartition.Partition) { t.counters.expired.Add(m.Expire(nowMs)) })
	if _, locked := s.machine.Deadline(); !locked && nowMs-s.usedMs >= t.idle.Milliseconds() {
		s.retiring = true
	}
	s.changedAndUnlock()
}

// retire drops it once nothing is under way, unless a request comes first.
func (s *sharePartition) retire() {
	s.mu.Lock()
	if s.machine == nil || s.table.sessions.HasGroup(s.key.Group) { // a new member may hold locks by now
		s.mu.Unlock()
		return
	}
	s.retiring = true
	s.changedAndUnlock()
}

// drop takes it out of the table. Its locks end with it.
func (s *sharePartition) drop(failure *kerr.Error) {
	s.mu.Lock()
	s.dropAndUnlock(failure)
}

// +checklocksrelease:s.mu
func (s *sharePartition) dropAndUnlock(failure *kerr.Error) {
	s.markDropped(failure)
	s.mu.Unlock()
	s.wake()
}

// +checklocks:s.mu
func (s *sharePartition) markDropped(failure *kerr.Error) {
	if s.dropped.Load() {
		return
	}
	s.failure = failure
	s.table.remove(s)
	s.table.charge(-sharePartitionCost(s.key.Group) - s.machineBytes)
	s.table.offsets.Add(-s.offsets)
	s.table.partitions.Add(-1)
	s.dropped.Store(true)
	if s.timer != nil {
		s.timer.Stop()
	}
}

// wake runs parked fetches in turn while there is something for them, so one new batch wakes one consumer
// and not all. A fetch that stays parked goes to the back.
func (s *sharePartition) wake() { s.wakeFor(wakeNews) }

type shareWake uint8

const (
	wakeNews   shareWake = iota
	wakeTurn             // a reader has finished
	wakeLoaded           // all fetches run, because those with min_bytes 0 wait only for the load
)

func (s *sharePartition) wakeFor(reason shareWake) {
	for n, most := 0, int(s.waiting.Load()); n < most; n++ {
		s.mu.Lock()
		first := s.waiters.Front()
		s.missedWake = s.missedWake || reason != wakeTurn && s.reader != nil
		if first == nil || reason != wakeLoaded && !s.hasNews() {
			s.mu.Unlock()
			return
		}
		s.waiters.MoveToBack(first)
		s.mu.Unlock()
		if o := first.Value.(*shareOperation); o.parked.Signal(purgatory.Dirty) {
			s.table.broker.data.purgatory.Resume(&o.parked, n)
		}
	}
}

// +checklocks:s.mu
func (s *sharePartition) hasNews() bool {
	if s.dropped.Load() || s.state.Log.Err() != nil {
		return true
	}
	if s.machine == nil || s.reader != nil {
		return false
	}
	offset, ok := s.machine.NextOffset()
	return ok && offset < served.VisibleEnd(s.state.Log, shareIsolation(s.committed))
}

func (s *sharePartition) addWaiter(o *shareOperation) *list.Element {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting.Add(1)
	return s.waiters.PushBack(o)
}

func (s *sharePartition) removeWaiter(e *list.Element) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting.Add(-1)
	s.waiters.Remove(e)
}

func (s *sharePartition) warn(message string, args ...any) {
	b := s.table.broker
	b.data.faults.Warn(b.Logger, message, append([]any{"group", s.key.Group, "topic", s.state.TopicName, "partition", s.key.Partition}, args...)...)
}

func (s *sharePartition) LogChanged()       { s.wake() }
func (s *sharePartition) PartitionRemoved() { s.drop(nil) }
