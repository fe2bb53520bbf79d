package member

import (
	"context"
	"errors"
	"fmt"

	"kaas/cluster/assignment"
	"kaas/logstore"
)

// needsOpening leaves a partition with MoveTo to the queue of moves, so that the two never work on the
// same one.
func (m *Member) needsOpening(_ *assignment.State, p partition) bool {
	if p.Holder != m.Self || p.MoveTo != 0 || p.phase != assignment.Active {
		return false
	}
	log := m.served(p)
	return log == nil || !p.Created || log.LeaderEpoch() > p.Epoch
}

// LeaderEpochsRaised records in the assignment the epochs that mirrored logs have raised. It does
// not wait for that.
func (m *Member) LeaderEpochsRaised() { m.opens.rescan() }

// open creates or adopts a partition, and offers it to the broker.
func (m *Member) open(_ context.Context, j *job) error {
	if m.served(j.partition) != nil {
		return nil
	}
	// A move may have begun since the scan. It sets MoveTo before it withdraws the log.
	if now, ok := unchanged(m.Log.Current(), j.partition); !ok || now.MoveTo != 0 {
		return nil
	}
	log, err := m.openLog(j.partition)
	m.offer(j.key, log)
	return err
}

// recordOpened records that partitions exist.
func (m *Member) recordOpened(ctx context.Context, batch []*job) {
	record, leaving := false, false
	for _, j := range batch {
		p := j.partition
		log := m.served(p)
		record = record || log != nil && (!p.Created || log.LeaderEpoch() > p.Epoch)
		// The queue of moves passes over a partition that is not open, and its Target may have
		// changed since the job began.
		now, ok := unchanged(m.Log.Current(), p)
		leaving = leaving || log != nil && ok && now.Target != m.NodeID
	}
	if leaving {
		m.moves.rescan()
	}
	if !record {
		return
	}
	_, err := m.update(ctx, func(c *assignment.Change) {
		for _, j := range batch {
			p := j.partition
			now, ok := unchanged(c.State, p)
			if log := m.served(p); ok && log != nil && m.needsOpening(c.State, now) {
				// Records that were copied in from elsewhere can have a higher epoch, and epochs never fall.
				edited := edit(c, p)
				edited.Created, edited.Epoch = true, max(p.Epoch, log.LeaderEpoch())
			}
		}
	})
	failJobs(batch, err)
}

func (m *Member) openLog(p partition) (*logstore.Partition, error) {
	dir, err := m.dir(p, m.Self)
	if err != nil {
		return nil, err
	}
	// The store would set the other directory aside, and each topic would displace the other in turn.
	if other := m.Store.Get(p.name, p.index); other != nil && other.TopicID != p.topic {
		if topic := m.Log.Current().Topics[other.TopicID]; topic != nil && topic.Phase == assignment.Active {
			return nil, fmt.Errorf("the topic with id %s still has this name", topic.ID)
		}
	}
	// Retention and compaction wait for the observer, which knows the topic's configuration.
	config := logstore.DefaultConfig()
	config.CleanupDelete, config.CleanupCompact, config.RetentionMs, config.RetentionBytes = false, false, -1, -1
	log, err := m.Store.Adopt(dir, p.lead(p.Epoch), config)
	switch {
	case !errors.Is(err, logstore.ErrNoCopy):
	case p.Created:
		err = fmt.Errorf("%w; restore its directory into %s, or delete the topic", err, dir)
	default:
		log, err = m.Store.EnsureIn(dir, p.lead(p.Epoch), config)
	}
	if err != nil {
		return nil, err
	}
	log.ClearConfig()
	return log, nil
}
