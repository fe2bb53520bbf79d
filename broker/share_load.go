package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/base/limits"
	"kaas/internal/share/sharepartition"
	"kaas/internal/share/sharestate"
	"kaas/logstore"
)

// load reads the stored state. The read also fences the writes of earlier leaders.
func (s *sharePartition) load() {
	t, log := s.table, s.state.Log
	t.store.Read(s.key, s.leaderEpoch, func(stored sharestate.State, err *kerr.Error) {
		switch end := log.LogEndOffset(); {
		case err != nil:
			s.loadFailed(err)
		case stored.StartOffset == sharestate.NoOffset:
			s.reset(stored)
		case sharepartition.Rewound(stored, end):
			s.rewind(stored, end)
		case !t.mayLoad(len(stored.Batches)):
			s.drop(t.refuse(s.key.Group, s.state))
		default:
			s.loaded(stored)
		}
	})
}

// rewind moves a group back that has consumed records which the log has lost since.
func (s *sharePartition) rewind(stored sharestate.State, end int64) {
	s.table.broker.Store.ConfirmFence(func(err error) { // the log of a deposed leader is short, too
		if err != nil || s.table.broker.catalog.NoLongerServed(s.state) != nil {
			s.drop(kerr.NotLeaderForPartition)
			return
		}
		s.warn("a share group has consumed beyond the end of the log, and continues at the end", "start_offset", stored.StartOffset, "log_end_offset", end)
		s.table.store.Initialize(s.key, stored.StateEpoch, end, func(err *kerr.Error) {
			if err != nil {
				s.loadFailed(err)
			} else {
				s.drop(nil) // the waiting fetches load it again
			}
		})
	})
}

// reset applies share.auto.offset.reset. The offset is stored before any record is delivered, or a
// restart would choose a later one and skip records that are not acknowledged.
func (s *sharePartition) reset(stored sharestate.State) {
	t, log := s.table, s.state.Log
	begin := func(offset int64) {
		stored.StartOffset, stored.CompleteCount, stored.Batches = offset, 0, nil
		t.store.Write(s.key, stored, func(err *kerr.Error) {
			if err != nil {
				s.loadFailed(err)
			} else {
				s.loaded(stored)
			}
		})
	}
	switch strategy := t.config(s.key.Group).OffsetReset; {
	case strategy.Earliest:
		begin(log.LogStartOffset())
	case !strategy.ByDuration:
		begin(log.HighWatermark())
	case !t.broker.data.remoteLookups.admit():
		s.drop(kerr.OffsetNotAvailable)
	default:
		go func() {
			offset, err := s.offsetSince(t.broker.Clock().Add(-strategy.Age))
			if err != nil {
				s.warn("the start offset of a share group could not be looked up by time", "error", err)
				s.drop(kerr.OffsetNotAvailable)
				return
			}
			begin(offset)
		}()
	}
}

// offsetSince is the first record at or after a time, or the end of the log if there is none.
func (s *sharePartition) offsetSince(since time.Time) (int64, error) {
	b, log := s.table.broker, s.state.Log
	ctx, cancel := context.WithTimeout(b.data.remoteLookups.ctx, b.remoteLookupTimeout())
	defer cancel()
	found := kmsg.ListOffsetsResponseTopicPartition{Offset: log.HighWatermark()}
	err := b.data.remoteLookups.run(ctx, &remoteLookup{log, max(since.UnixMilli(), 0)}, logstore.ReadUncommitted, &found)
	return found.Offset, err
}

func (s *sharePartition) loadFailed(err *kerr.Error) {
	answer, _ := sharepartition.StoreError(err)
	code := kerr.TypedErrorForCode(answer.Code)
	if code == kerr.CoordinatorNotAvailable {
		code = kerr.OffsetNotAvailable // the Java consumer throws on the former, and retries this
	}
	if code != kerr.NotLeaderForPartition {
		s.warn("a share partition could not be loaded", "error", answer.Message)
	}
	s.drop(code)
}

func (s *sharePartition) loaded(stored sharestate.State) {
	t := s.table
	settings := t.config(s.key.Group)
	s.mu.Lock()
	if s.dropped.Load() {
		s.mu.Unlock()
		return
	}
	var id sharepartition.WriteID
	var repair sharestate.State
	s.machine = new(sharepartition.Partition)
	if !s.apply(func(m *sharepartition.Partition) {
		*m = *sharepartition.New(machineConfig(&settings), stored, s.state.Log.LogEndOffset())
		id, repair = m.TakeWrite()
	}) {
		s.mu.Unlock()
		return
	}
	s.committed, s.usedMs = settings.ReadCommitted, t.nowMs()
	s.state.Watch(s)
	t.counters.loads.Add(1)
	if id != 0 {
		s.writes++
	}
	s.changedAndUnlock()
	if id != 0 {
		s.writeRepair(id, repair)
	}
	s.wakeFor(wakeLoaded)
	if s.state.Removed.Load() { // the observer's hook may have run before attach
		s.drop(nil)
	}
}

// writeRepair repeats the write that frees offsets beyond the log's end until it is committed. Nobody else
// would, and a later load would skip the records that have taken those offsets.
func (s *sharePartition) writeRepair(id sharepartition.WriteID, repair sharestate.State) {
	s.table.store.Write(s.key, repair, func(err *kerr.Error) {
		if err != kerr.CoordinatorNotAvailable || s.dropped.Load() || s.table.broker.data.purgatory.Stopping() {
			s.written(id, err, nil)
			return
		}
		s.table.counters.failedWrites.Add(1)
		time.AfterFunc(limits.ShareStateRetryMax, func() { s.writeRepair(id, repair) })
	})
}
