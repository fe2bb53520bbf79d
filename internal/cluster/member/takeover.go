package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kaas/internal/cluster/assignment"
	"kaas/logstore"
)

func (m *Member) needsTakeover(state *assignment.State, p partition) bool {
	if p.Target != m.NodeID || p.phase != assignment.Active || !state.IsDead(p.Holder) {
		return false
	}
	self := state.Incarnations[m.Self]
	return self != nil && (self.Phase == assignment.Starting || self.Phase == assignment.Running)
}

// takeOver stages partitions of dead holders in this incarnation's incoming/ and makes it their Holder.
// The queue of opens then adopts them.
func (m *Member) takeOver(ctx context.Context, batch []partition) []error {
	began := time.Now()
	sources, unreadable := m.readSealed(batch)
	staged, found := make([]logstore.Staged, len(batch)), make([]bool, len(batch))
	errs := inParallel(batch, func(i int, p partition) (err error) {
		if unreadable[i] != nil {
			return unreadable[i]
		}
		staged[i], err = m.stage(ctx, p, sources[i])
		found[i] = err == nil
		switch {
		case !errors.Is(err, logstore.ErrNoCopy):
			return err
		case p.Created:
			return fmt.Errorf("%w; restore its directory into that of incarnation %d, or delete the topic", err, p.Holder)
		}
		return nil // the holder died before it created the directory
	})

	var taken []int
	state, err := m.update(ctx, func(c *assignment.Change) {
		taken = taken[:0]
		for i, p := range batch {
			if now, ok := unchanged(c.State, p); errs[i] == nil && ok && m.needsTakeover(c.State, now) && now.Created == p.Created {
				edited := edit(c, p)
				edited.Holder, edited.Epoch, edited.MoveTo, edited.Created = m.Self, p.Epoch+1, 0, found[i]
				taken = append(taken, i)
			}
		}
	})
	if err != nil || len(taken) == 0 {
		return failRest(errs, err)
	}
	var linked, copied int64
	var from []int32
	for _, i := range taken {
		from = appendNode(from, state, batch[i].Holder)
		linked, copied = linked+staged[i].LinkedBytes, copied+staged[i].CopiedBytes
	}
	m.TookOver(from, len(taken))
	m.metrics.takeovers.Add(len(taken))
	m.metrics.copiedBytes.AddInt64(copied)
	m.metrics.takeoverSeconds.UpdateDuration(began)
	m.Logger.Info("took over partitions of a dead broker", "partitions", len(taken), "first", batch[taken[0]].String(),
		"tookMs", time.Since(began).Milliseconds(), "linkedBytes", linked, "copiedBytes", copied)
	return errs
}

// readSealed returns the dead log directory of each partition, or the reason why it cannot be read.
func (m *Member) readSealed(batch []partition) ([]*logstore.SealedDir, []error) {
	sources, errs := make([]*logstore.SealedDir, len(batch)), make([]error, len(batch))
	failed := map[string]error{}
	for i, p := range batch {
		dir, err := m.dir(p, p.Holder)
		if err == nil && m.sealed[dir] == nil && failed[dir] == nil {
			// After the seal the holder acknowledges nothing, so what is read then is complete.
			if failed[dir] = m.Volumes.Seal(p.Holder); failed[dir] == nil {
				m.sealed[dir], failed[dir] = m.Store.OpenSealed(dir)
			}
		}
		if err == nil {
			err = failed[dir]
		}
		sources[i], errs[i] = m.sealed[dir], err
	}
	return sources, errs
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
