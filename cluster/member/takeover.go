package member

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"kaas/cluster/assignment"
	"kaas/logstore"
)

func (m *Member) needsTakeover(state *assignment.State, p partition) bool {
	if p.Target != m.NodeID || p.phase != assignment.Active || !state.IsDead(p.Holder) {
		return false
	}
	self := state.Incarnations[m.Self]
	return self != nil && (self.Phase == assignment.Starting || self.Phase == assignment.Running)
}

// source is the log directory of a dead holder on one volume. It is read once for all partitions.
type source struct {
	// read says that dir or err is set.
	read atomic.Bool
	dir  *logstore.SealedDir
	err  error
}

type sourceKey struct {
	holder assignment.IncarnationID
	volume string
}

func (p partition) sourceKey() sourceKey { return sourceKey{p.Holder, p.Volume} }

// takeover is what the steps of a takeover pass on.
type takeover struct {
	source *source
	staged logstore.Staged
	found  bool
}

// admitTakeover lets the first partition of a source read it. The others take no worker until
// then, because the files of a dead node can hang for as long as its client holds their locks.
func (m *Member) admitTakeover(j *job) bool {
	s, known := m.sources[j.sourceKey()]
	if !known {
		s = &source{}
		m.sources[j.sourceKey()] = s
	}
	j.takeover.source = s
	return !known || s.read.Load()
}

// forgetSources frees the journals for which no partition waits. A retry then reads them again.
func (m *Member) forgetSources(due []partition) {
	wanted := map[sourceKey]bool{}
	for _, p := range due {
		wanted[p.sourceKey()] = true
	}
	maps.DeleteFunc(m.sources, func(k sourceKey, s *source) bool { return s.read.Load() && !wanted[k] })
}

// takeOver stages a partition of a dead holder in this incarnation's incoming/.
func (m *Member) takeOver(ctx context.Context, j *job) error {
	s := j.takeover.source
	if !s.read.Load() {
		s.dir, s.err = m.readSealed(j.partition)
		s.read.Store(true)
		m.takeovers.rescan()
	}
	if s.err != nil {
		return s.err
	}
	staged, err := m.stage(ctx, j.partition, s.dir)
	j.takeover = takeover{staged: staged, found: err == nil}
	switch {
	case !errors.Is(err, logstore.ErrNoCopy):
		return err
	case j.Created:
		return fmt.Errorf("%w; restore its directory into that of incarnation %d, or delete the topic", err, j.Holder)
	}
	return nil // the holder died before it created the directory
}

// recordTakeovers makes this incarnation the Holder. The queue of opens then adopts the partitions.
func (m *Member) recordTakeovers(ctx context.Context, batch []*job) {
	var taken []*job
	state, err := m.update(ctx, func(c *assignment.Change) {
		taken = taken[:0]
		for _, j := range batch {
			now, ok := unchanged(c.State, j.partition)
			if j.err == nil && ok && m.needsTakeover(c.State, now) && now.Created == j.Created {
				edited := edit(c, j.partition)
				edited.Holder, edited.Epoch = m.Self, j.Epoch+1
				edited.MoveTo, edited.Created = 0, j.takeover.found
				taken = append(taken, j)
			}
		}
	})
	if err != nil || len(taken) == 0 {
		failJobs(batch, err)
		return
	}
	var linked, copied int64
	var from []int32
	var took time.Duration
	for _, j := range taken {
		from = appendNode(from, state, j.Holder)
		linked += j.takeover.staged.LinkedBytes
		copied += j.takeover.staged.CopiedBytes
		took = max(took, time.Since(j.began))
	}
	m.TookOver(from, len(taken))
	m.metrics.takeovers.Add(len(taken))
	m.metrics.copiedBytes.AddInt64(copied)
	m.metrics.takeoverSeconds.Update(took.Seconds())
	m.Logger.Info("took over partitions of a dead broker", "partitions", len(taken), "first", taken[0].String(),
		"tookMs", took.Milliseconds(), "linkedBytes", linked, "copiedBytes", copied)
}

func (m *Member) readSealed(p partition) (*logstore.SealedDir, error) {
	dir, err := m.dir(p, p.Holder)
	if err != nil {
		return nil, err
	}
	// After the seal the holder acknowledges nothing, so what is read then is complete.
	if err := m.Volumes.Seal(p.Holder); err != nil {
		return nil, err
	}
	return m.Store.OpenSealed(dir)
}

func (m *Member) stage(ctx context.Context, p partition, source *logstore.SealedDir) (logstore.Staged, error) {
	dir, err := m.dir(p, m.Self)
	successor := ""
	if err == nil && p.MoveTo != 0 {
		successor, err = m.dir(p, p.MoveTo)
	}
	if err != nil {
		return logstore.Staged{}, err
	}
	return m.Store.Stage(ctx, dir, p.lead(p.Epoch+1), source, successor)
}
