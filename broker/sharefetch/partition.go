package sharefetch

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/purgatory"
	"kaas/broker/served"
	"kaas/coord/share"
	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/internal/delay"
	"kaas/logstore"
	"kaas/meta/config"
)

// sharePartition runs the state machine of one share group for one partition, under one leader epoch.
// It carries the machine's writes to the state store, times its locks and wakes its fetches. Under mu
// it never calls the state store, reads records or runs a fetch.
type sharePartition struct {
	server      *Server
	key         share.Key
	partition   *served.Partition
	leaderEpoch int32
	// waiting is the length of waiters. No wake is lost, for the reason given in purgatory.PartitionList.
	waiting atomic.Int32
	// dropped is set under mu when it leaves the table. It acquires and acknowledges nothing afterwards.
	dropped atomic.Bool

	mu sync.Mutex
	// machine is nil until the state is loaded.
	// +checklocks:mu
	machine *share.Partition
	// machineBytes and offsets are its part of the server's usage.
	// +checklocks:mu
	machineBytes, offsets int64
	// failure is the error for the fetches that wait when it is dropped. With nil they load it again.
	// +checklocks:mu
	failure *kerr.Error
	// isolation is the group's share.isolation.level.
	// +checklocks:mu
	isolation logstore.Isolation
	// waiters has the parked *operation values, the longest waiting first.
	// +checklocks:mu
	waiters list.List
	// reader is the fetch that reads for it on a cold worker. Others wait, or they would read the same records.
	// +checklocks:mu
	reader *operation
	// missedWake says that something has happened since reader began.
	// +checklocks:mu
	missedWake bool
	// recordBytes and batchBytes are the sizes of the average record and the first batch of the last read.
	// +checklocks:mu
	recordBytes, batchBytes int64
	// writes is the number of writes in flight.
	// +checklocks:mu
	writes int
	// letters are the dead letters that are not written yet. A goroutine runs while there are any.
	// +checklocks:mu
	letters []share.DeadLetter
	// +checklocks:mu
	timer *time.Timer
	// timerMs is when the timer fires, or 0 if it is not set.
	// +checklocks:mu
	timerMs int64
	// usedMs is when a request last used it.
	// +checklocks:mu
	usedMs int64
	// retiring drops it as soon as nothing is in progress.
	// +checklocks:mu
	retiring bool
}

func machineConfig(c *config.ShareDelivery) share.GroupConfig {
	return share.GroupConfig{
		LockDurationMs:     int64(c.RecordLockDurationMs),
		DeliveryCountLimit: int16(c.DeliveryCountLimit),
		MaxRecordLocks:     int(c.PartitionMaxRecordLocks),
		RenewEnabled:       c.RenewEnable,
		DeadLetters:        c.DeadLetterTopic != "",
	}
}

func isolationOf(c *config.ShareDelivery) logstore.Isolation {
	if c.ReadCommitted {
		return logstore.ReadCommitted
	}
	return logstore.ReadUncommitted
}

// use prepares the machine for a request. It returns false while loading and after the drop.
//
// +checklocks:sp.mu
func (sp *sharePartition) use(c *config.ShareDelivery) bool {
	if sp.machine == nil || sp.dropped.Load() {
		return false
	}
	sp.machine.Config = machineConfig(c)
	sp.machine.Config.MaxOffsets = sp.maxOffsets()
	sp.isolation = isolationOf(c)
	sp.usedMs = sp.server.nowMs()
	sp.retiring = false
	return true
}

// apply changes the machine and counts its memory. After a panic it drops the share partition, which
// the next fetch loads again. It returns false if the share partition is dropped.
//
// +checklocks:sp.mu
func (sp *sharePartition) apply(change func(*share.Partition)) bool {
	if sp.dropped.Load() {
		return false
	}
	if sp.runRecovering(sp.machine, change) != nil {
		sp.markDropped(kerr.OffsetNotAvailable)
		go sp.wake(changed) // fetches must not run under mu
		return false
	}
	sp.countMemory()
	return true
}

// runRecovering logs a panic of change, and returns it as an error.
func (sp *sharePartition) runRecovering(m *share.Partition, change func(*share.Partition)) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = contain.Request.Recovered(sp.server.Logger, cause,
				"group", sp.key.Group, "topic", sp.partition.TopicName, "partition", sp.key.Partition)
		}
	}()
	contain.Point("share partition", sp.key.Group)
	change(m)
	return nil
}

// errNoLocks is Kafka's error for acknowledgements of a share partition that is not in memory.
var errNoLocks = &share.PartitionError{
	Code:    kerr.UnknownTopicOrPartition.Code,
	Message: "This broker has no locks of the group on the partition. The records will be delivered again.",
}

// acknowledge calls done once the acknowledgements are committed or refused.
func (sp *sharePartition) acknowledge(member string, c *config.ShareDelivery, acks []share.Ack, done func(*share.PartitionError)) {
	sp.mu.Lock()
	if !sp.use(c) {
		sp.mu.Unlock()
		done(errNoLocks)
		return
	}
	var id share.WriteID
	err, nowMs := errNoLocks, sp.usedMs
	sp.apply(func(m *share.Partition) { id, err = m.Acknowledge(member, acks, nowMs) })
	if id == 0 {
		sp.flushAndUnlock(nil)
		done(err)
		return
	}
	sp.flushAndUnlock(done)
}

// release makes the records of a member available, and calls done when that is committed or has failed.
// After a failure the locks expire.
func (sp *sharePartition) release(member string, done func()) {
	sp.mu.Lock()
	var id share.WriteID
	if sp.machine != nil {
		sp.apply(func(m *share.Partition) { id = m.ReleaseMember(member) })
	}
	if id == 0 {
		sp.mu.Unlock()
		done()
		return
	}
	sp.flushAndUnlock(func(*share.PartitionError) { done() })
}

// moveLogStart gives up the records that retention or DeleteRecords has removed.
func (sp *sharePartition) moveLogStart() {
	sp.mu.Lock()
	sp.apply(func(m *share.Partition) { m.MoveLogStart(sp.partition.Log.LogStartOffset()) })
	sp.flushAndUnlock(nil)
}

// flushAndUnlock does what the machine asks for after a change: it starts the write to the state store
// and that of dead letters, sets the timer, and wakes fetches. done gets the outcome of the write. It
// must be nil if the change has made none.
//
// +checklocksrelease:sp.mu
func (sp *sharePartition) flushAndUnlock(done func(*share.PartitionError)) {
	var id share.WriteID
	var change share.State
	var letters []share.DeadLetter
	alive := sp.apply(func(m *share.Partition) {
		id, change = m.TakeWrite()
		letters = m.TakeDeadLetters()
	})
	if !alive {
		sp.mu.Unlock()
		if done != nil {
			done(errNoLocks)
		}
		return
	}
	if id != 0 {
		sp.writes++
	}
	if len(letters) > 0 && len(sp.letters) == 0 {
		go sp.writeDeadLetters() // it begins by taking mu
	}
	sp.letters = append(sp.letters, letters...)
	if sp.retiring && sp.quiet() {
		sp.dropAndUnlock(nil)
		return
	}
	sp.setTimer()
	sp.mu.Unlock()
	if id != 0 {
		sp.server.states.Write(sp.key, change, func(err *kerr.Error) { sp.written(id, err, done) })
	}
	sp.wake(changed)
}

// written tells the machine, and then done if that is set, the outcome of a write.
func (sp *sharePartition) written(id share.WriteID, err *kerr.Error, done func(*share.PartitionError)) {
	var answer *share.PartitionError
	stale := false
	if err != nil {
		answer, stale = share.StoreError(err)
		sp.server.counters.failedWrites.Add(1)
	}
	sp.mu.Lock()
	sp.writes--
	sp.apply(func(m *share.Partition) { m.Written(id, err == nil) })
	if stale {
		sp.dropAndUnlock(nil)
	} else {
		sp.flushAndUnlock(nil)
	}
	if done != nil {
		done(answer)
	}
}

// quiet reports whether it can leave the memory. A load after a drop must see every write.
//
// +checklocks:sp.mu
func (sp *sharePartition) quiet() bool {
	return sp.writes == 0 && len(sp.letters) == 0 && sp.waiters.Len() == 0 && sp.reader == nil
}

// setTimer sets the timer for the first lock that expires, or else for the idle time. It never delays
// a timer that is set. One that fires too early is set again.
//
// +checklocks:sp.mu
func (sp *sharePartition) setTimer() {
	atMs, locked := sp.machine.Deadline()
	if sp.timerMs != 0 && (!locked || sp.timerMs <= atMs) {
		return
	}
	nowMs := sp.server.nowMs()
	if !locked {
		atMs = nowMs + sp.server.idleTime.Milliseconds()
	}
	sp.timerMs = atMs
	wait := clock.FromMillis(atMs - nowMs)
	if sp.timer == nil {
		sp.timer = time.AfterFunc(wait, sp.onTimer)
	} else {
		sp.timer.Reset(wait)
	}
}

// onTimer ends the locks that have expired, and retires an idle share partition.
func (sp *sharePartition) onTimer() {
	s := sp.server
	settings := s.groupConfig(sp.key.Group)
	sp.mu.Lock()
	nowMs := s.nowMs()
	sp.timerMs = 0
	sp.machine.Config = machineConfig(&settings)
	sp.apply(func(m *share.Partition) { s.counters.expired.Add(m.Expire(nowMs)) })
	if _, locked := sp.machine.Deadline(); !locked && nowMs-sp.usedMs >= s.idleTime.Milliseconds() {
		sp.retiring = true
	}
	sp.flushAndUnlock(nil)
}

// retire drops it once nothing is in progress, unless a request comes first.
func (sp *sharePartition) retire() {
	sp.mu.Lock()
	if sp.machine == nil || sp.server.sessions.HasGroup(sp.key.Group) { // a new member may hold locks by now
		sp.mu.Unlock()
		return
	}
	sp.retiring = true
	sp.flushAndUnlock(nil)
}

// drop takes it out of the table, and its locks end with it. See the field failure.
func (sp *sharePartition) drop(failure *kerr.Error) {
	sp.mu.Lock()
	sp.dropAndUnlock(failure)
}

// +checklocksrelease:sp.mu
func (sp *sharePartition) dropAndUnlock(failure *kerr.Error) {
	sp.markDropped(failure)
	sp.mu.Unlock()
	sp.wake(changed)
}

// +checklocks:sp.mu
func (sp *sharePartition) markDropped(failure *kerr.Error) {
	if sp.dropped.Load() {
		return
	}
	s := sp.server
	sp.failure = failure
	s.table.remove(sp.key)
	sp.partition.Unwatch(sp)
	s.charge(-baseBytes(sp.key.Group) - sp.machineBytes)
	s.usage.offsets.Add(-sp.offsets)
	s.usage.partitions.Add(-1)
	sp.dropped.Store(true)
	if sp.timer != nil {
		sp.timer.Stop()
	}
}

// LogChanged implements served.Watcher.
func (sp *sharePartition) LogChanged() { sp.wake(changed) }

// PartitionRemoved implements served.Watcher.
func (sp *sharePartition) PartitionRemoved() { sp.drop(nil) }

// wakeReason says why the parked fetches of a share partition are looked at.
type wakeReason uint8

const (
	// changed means that the log or the machine has changed, or that the share partition was dropped.
	changed wakeReason = iota
	// readerDone means that the fetch which kept the others away has finished.
	readerDone
	// stateLoaded wakes all fetches, because those with min_bytes 0 wait only for the load.
	stateLoaded
)

// wake runs parked fetches in turn while there is something for them. So one new batch wakes one
// consumer, and not all. A fetch that stays parked goes to the back.
func (sp *sharePartition) wake(reason wakeReason) {
	sp.wakeNext(reason, int(sp.waiting.Load()), true)
}

// wakeNext looks at no more than so many fetches. It hands the first parked one to its event loop,
// which wakes the next when that fetch has taken its records.
func (sp *sharePartition) wakeNext(reason wakeReason, fetches int, first bool) {
	for left := fetches - 1; left >= 0; left-- {
		o := sp.nextWaiter(reason)
		if o == nil {
			return
		}
		if o.parked.Signal(purgatory.Dirty) {
			o.conn.Continue(&delay.Job{Run: func() {
				o.run()
				sp.wakeNext(reason, left, false)
			}}, first)
			return
		}
	}
}

// nextWaiter returns the fetch whose turn it is, or nil if none should run.
func (sp *sharePartition) nextWaiter(reason wakeReason) *operation {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if reason != readerDone && sp.reader != nil {
		sp.missedWake = true
	}
	first := sp.waiters.Front()
	if first == nil || reason != stateLoaded && !sp.hasResult() {
		return nil
	}
	sp.waiters.MoveToBack(first)
	return first.Value.(*operation)
}

// hasResult reports whether a fetch would find records or an error.
//
// +checklocks:sp.mu
func (sp *sharePartition) hasResult() bool {
	if sp.dropped.Load() || sp.partition.Log.Err() != nil {
		return true
	}
	if sp.machine == nil || sp.reader != nil {
		return false
	}
	offset, ok := sp.machine.NextOffset()
	return ok && offset < served.VisibleEnd(sp.partition.Log, sp.isolation)
}

func (sp *sharePartition) addWaiter(o *operation) *list.Element {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.waiting.Add(1)
	return sp.waiters.PushBack(o)
}

func (sp *sharePartition) removeWaiter(e *list.Element) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.waiting.Add(-1)
	sp.waiters.Remove(e)
}

func (sp *sharePartition) warn(message string, attributes ...any) {
	names := []any{"group", sp.key.Group, "topic", sp.partition.TopicName, "partition", sp.key.Partition}
	sp.server.Faults.Warn(sp.server.Logger, message, append(names, attributes...)...)
}
