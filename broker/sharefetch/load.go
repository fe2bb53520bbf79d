package sharefetch

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/coord/share"
	"kaas/internal/limits"
)

// load reads the stored state. The read also fences the writes of earlier leaders. Every path ends in
// loaded or in drop.
func (sp *sharePartition) load() {
	s := sp.server
	s.states.Read(sp.key, sp.leaderEpoch, func(stored share.State, err *kerr.Error) {
		end := sp.partition.Log.LogEndOffset()
		switch {
		case err != nil:
			sp.loadFailed(err)
		case stored.StartOffset == share.NoOffset:
			sp.resetOffset(stored)
		case share.Rewound(stored, end):
			sp.rewind(stored, end)
		case !s.mayLoad(len(stored.Batches)):
			sp.drop(s.refuseForMemory(sp.key.Group, sp.partition))
		default:
			sp.loaded(stored)
		}
	})
}

// rewind moves a group back that has consumed records which the log has lost since.
func (sp *sharePartition) rewind(stored share.State, end int64) {
	s := sp.server
	s.Logs.ConfirmFence(func(err error) { // the log of a deposed leader is short, too
		if err != nil || s.Catalog.NoLongerServed(sp.partition) != nil {
			sp.drop(kerr.NotLeaderForPartition)
			return
		}
		sp.warn("a share group has consumed beyond the end of the log, and continues at the end",
			"start_offset", stored.StartOffset, "log_end_offset", end)
		s.states.Initialize(sp.key, stored.StateEpoch, end, func(err *kerr.Error) {
			if err != nil {
				sp.loadFailed(err)
			} else {
				sp.drop(nil) // the waiting fetches load it again
			}
		})
	})
}

// resetOffset applies share.auto.offset.reset to a group that has no start offset.
func (sp *sharePartition) resetOffset(stored share.State) {
	s, log := sp.server, sp.partition.Log
	strategy := s.groupConfig(sp.key.Group).OffsetReset
	if strategy.Earliest {
		sp.startAt(stored, log.LogStartOffset())
		return
	}
	if !strategy.ByDuration {
		sp.startAt(stored, log.HighWatermark())
		return
	}
	sinceMs := max(s.Clock().Add(-strategy.Age).UnixMilli(), 0)
	started := s.Host.OffsetForTime(log, sinceMs, func(offset int64, err error) {
		if err != nil {
			sp.warn("the start offset of a share group could not be looked up by time", "error", err)
			sp.drop(kerr.OffsetNotAvailable)
			return
		}
		sp.startAt(stored, offset)
	})
	if !started {
		sp.drop(kerr.OffsetNotAvailable)
	}
}

// startAt stores the start offset before any record is delivered. Otherwise a restart would choose a
// later one, and skip records that are not acknowledged.
func (sp *sharePartition) startAt(stored share.State, offset int64) {
	stored.StartOffset, stored.CompleteCount, stored.Batches = offset, 0, nil
	sp.server.states.Write(sp.key, stored, func(err *kerr.Error) {
		if err != nil {
			sp.loadFailed(err)
		} else {
			sp.loaded(stored)
		}
	})
}

func (sp *sharePartition) loadFailed(err *kerr.Error) {
	answer, _ := share.StoreError(err) // stale or not, it is dropped
	code := kerr.TypedErrorForCode(answer.Code)
	if code == kerr.CoordinatorNotAvailable {
		code = kerr.OffsetNotAvailable // the Java consumer throws on the former, and retries this
	}
	if code != kerr.NotLeaderForPartition {
		sp.warn("a share partition could not be loaded", "error", answer.Message)
	}
	sp.drop(code)
}

// loaded makes the machine and wakes the fetches.
func (sp *sharePartition) loaded(stored share.State) {
	s := sp.server
	settings := s.groupConfig(sp.key.Group)
	sp.mu.Lock()
	if sp.dropped.Load() {
		sp.mu.Unlock()
		return
	}
	var repairID share.WriteID
	var repair share.State
	sp.machine = new(share.Partition)
	alive := sp.apply(func(m *share.Partition) {
		*m = *share.NewPartition(machineConfig(&settings), stored, sp.partition.Log.LogEndOffset())
		repairID, repair = m.TakeWrite()
	})
	if !alive {
		sp.mu.Unlock()
		return
	}
	sp.isolation = isolationOf(&settings)
	sp.usedMs = s.nowMs()
	sp.partition.Watch(sp)
	s.counters.loads.Add(1)
	if repairID != 0 {
		sp.writes++
	}
	sp.flushAndUnlock(nil)
	if repairID != 0 {
		sp.writeRepair(repairID, repair)
	}
	sp.wake(stateLoaded)
	if sp.partition.Removed.Load() { // the partition may have been removed before Watch
		sp.drop(nil)
	}
}

// writeRepair repeats the write that frees offsets beyond the log's end until it is committed. Nobody
// else would, and a later load would skip the records that have taken those offsets.
func (sp *sharePartition) writeRepair(id share.WriteID, repair share.State) {
	s := sp.server
	s.states.Write(sp.key, repair, func(err *kerr.Error) {
		if err != kerr.CoordinatorNotAvailable || sp.dropped.Load() || s.Purgatory.Stopping() {
			sp.written(id, err, nil)
			return
		}
		s.counters.failedWrites.Add(1)
		time.AfterFunc(limits.ShareStateRetryMax, func() { sp.writeRepair(id, repair) })
	})
}
