package member

import (
	"context"
	"maps"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/clock"
	"kaas/logstore"
	"kaas/meta"
	"kaas/obs"
)

// sizeReportInterval is how often a broker with peers reports the sizes of its partitions.
const sizeReportInterval = 10 * time.Second

// upkeep does what nobody waits for.
func (m *Member) upkeep(ctx context.Context) {
	warnings := obs.Limited{Every: time.Minute}
	var prunedVersion int64
	var reported sharedvolume.Sizes
	var reportedAt time.Time
	for clock.Sleep(ctx, memberCheckInterval) {
		m.opens.rescan() // a log may have been set aside while its topic was in the trash
		state := m.Log.Current()
		m.forgetClosed()
		if state.Version != prunedVersion {
			if err := m.pruneIncoming(ctx); err == nil {
				prunedVersion = state.Version
			} else if ctx.Err() == nil {
				warnings.Warn(m.Logger, "cannot remove obsolete copies of partitions; retrying", "error", err)
			}
		}
		if time.Since(reportedAt) < sizeReportInterval {
			continue
		}
		reportedAt = time.Now()
		if sizes := m.sizes(); !maps.EqualFunc(sizes, reported, maps.Equal) {
			if err := m.Volumes.WriteSizes(m.Self, sizes); err == nil {
				reported = sizes
			} else {
				warnings.Warn(m.Logger, "cannot report the sizes of partitions; balancing uses older ones", "error", err)
			}
		}
	}
}

// forgetClosed drops the offers of topics that have been deleted or moved to the trash.
func (m *Member) forgetClosed() {
	m.mu.Lock()
	defer m.mu.Unlock()
	state := m.Log.Current()
	if state.IsDead(m.Self) {
		return
	}
	for k := range m.offered {
		if p, ok := lookUp(state, k); !ok || p.phase != assignment.Active && m.inStore(p) == nil {
			delete(m.offered, k)
			m.Broker.Withdraw(k.topic, k.index)
		}
	}
}

// pruneIncoming removes the copies that can never be adopted: those of a takeover or a move that another
// broker has completed, and those of deleted topics.
func (m *Member) pruneIncoming(ctx context.Context) error {
	var refreshErr error
	err := m.Store.PruneIncoming(func(topic [16]byte, index, epoch int32) bool {
		k := key{topic, index}
		if refreshErr != nil || !m.obsolete(m.Log.Current(), k, epoch) {
			return false
		}
		// A copy can be newer than the state, even of a topic that the state does not have yet.
		var state *assignment.State
		state, refreshErr = m.Log.Refresh(ctx)
		return refreshErr == nil && !state.IsDead(m.Self) && m.obsolete(state, k, epoch)
	})
	if err != nil {
		return err
	}
	return refreshErr
}

func (m *Member) obsolete(state *assignment.State, k key, epoch int32) bool {
	p, ok := lookUp(state, k)
	return !ok || p.phase == assignment.Deleted || epoch < p.Epoch || epoch == p.Epoch && p.Holder != m.Self
}

func (m *Member) sizes() sharedvolume.Sizes {
	m.mu.Lock()
	logs := make([]*logstore.Partition, 0, len(m.offered))
	for _, log := range m.offered {
		if log != nil {
			logs = append(logs, log)
		}
	}
	m.mu.Unlock()
	sizes := sharedvolume.Sizes{}
	for _, log := range logs {
		id := meta.UUID(log.TopicID)
		if sizes[id] == nil {
			sizes[id] = map[int32]int64{}
		}
		sizes[id][log.ID] = log.SizeBytes()
	}
	return sizes
}

type metrics struct {
	takeovers, copiedBytes, moves *obs.Counter
	takeoverSeconds, moveSeconds  *obs.Histogram
}

func (s *metrics) register(m *Member) {
	r := m.Metrics
	s.takeovers, s.copiedBytes = r.Counter("kaas_takeover_partitions_total"), r.Counter("kaas_takeover_copied_bytes_total")
	s.takeoverSeconds = r.Histogram("kaas_takeover_seconds")
	s.moves, s.moveSeconds = r.Counter("kaas_move_partitions_total"), r.Histogram("kaas_move_seconds")
	r.Gauge("kaas_incarnation", func() float64 { return float64(m.Self) })
	r.Gauge("kaas_partitions_failing", func() float64 { return float64(m.opens.failing.Load() + m.takeovers.failing.Load()) })
}
