package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"kaas/internal/clock"
	"kaas/internal/parallel"
	"kaas/logstore/checkpoint"
)

// maintainInterval is the time between two looks at the mirrored partitions.
const maintainInterval = time.Second

// maintain does the work that takes syncs and no source. It sleeps while no partition is read-only.
func (c *Copier) maintain(ctx context.Context) {
	var rest clock.PassDelay
	var interval time.Duration
	for await(ctx, c.wakeLocal, interval) && clock.Sleep(ctx, rest.Left()) {
		partitions := c.refresh()
		group := parallel.NewGroup(workers)
		for _, p := range partitions {
			p.countOpenTransactions()
			if task := c.dueTask(p); task != nil && ctx.Err() == nil {
				group.Go(func() { p.run(task) })
			} else if p.progress().local != (trouble{}) {
				p.update(func(k *progress) { k.local = trouble{} })
			}
		}
		group.Wait()
		rest.Begin(len(partitions))
		interval = 0
		if slices.ContainsFunc(partitions, func(p *partition) bool { return p.log.ReadOnly() }) {
			interval = maintainInterval
		}
	}
}

func (p *partition) countOpenTransactions() {
	count := 0
	if p.log.ReadOnly() && p.log.LastStableOffset() < p.log.HighWatermark() {
		count = len(p.log.Producers().OpenTransactions())
	}
	p.update(func(k *progress) { k.openTransactions = count })
}

// dueTask returns what has to be done with a partition's log, or nil.
func (c *Copier) dueTask(p *partition) func() error {
	m := p.log.Mirror().File
	switch {
	case m == nil || m.Phase == checkpoint.MirrorPromoted:
		return nil
	case p.promote.Load() || m.Phase == checkpoint.MirrorPromoting:
		return func() error { return c.promote(p) }
	case p.halted.Load() != nil:
		return nil
	case m.Stopped == "" && p.log.ScrubFoundDamage():
		return p.stopDamaged
	}
	note := p.dueNote(m)
	switch {
	case !p.startIsBehind():
		return note
	case note == nil:
		return p.followStart
	}
	return func() error { return errors.Join(p.followStart(), note()) }
}

func (p *partition) run(task func() error) {
	defer p.haltOnPanic()
	p.work.Lock()
	defer p.work.Unlock()
	var t trouble
	if err := task(); err != nil {
		t = waiting("%v", err)
	}
	p.update(func(k *progress) {
		if t != k.local && t.reason != "" {
			p.logger.Warn("a mirrored partition cannot be updated; retrying", "error", t.reason)
		}
		k.local = t
	})
}

// stopDamaged keeps a copy with a corrupt batch from passing for complete, also after a restart.
func (p *partition) stopDamaged() error {
	t := p.stopForGood("the scrub has found a damaged segment in the copy; kaas doctor names it")
	p.logChange(trouble{}, t)
	return nil
}

// deletedTo is the offset below which the source has deleted its records on purpose.
func (p *partition) deletedTo() int64 {
	return max(p.progress().deletedTo, p.log.Mirror().File.SkippedTo)
}

func (p *partition) startIsBehind() bool {
	m := p.log.Mirror().File
	return m.Following() && m.Stopped == "" &&
		min(p.deletedTo(), p.log.HighWatermark()) > p.log.LogStartOffset()
}

func (p *partition) followStart() error {
	if !p.startIsBehind() {
		return nil
	}
	return p.log.Mirrored().FollowStart(p.deletedTo())
}

func (c *Copier) promote(p *partition) error {
	if err := p.followStart(); err != nil {
		return err
	}
	defer c.o.EpochsRaised() // a promotion that fails may have raised it too
	promote := p.log.Mirrored().ForcePromotion
	if p.planned.Load() {
		promote = p.log.Mirrored().Promote
	}
	if err := promote(); err != nil {
		return err
	}
	parallel.Signal(c.wakeWatcher) // it finds what the source has beyond the promotion
	m := p.log.Mirror().File
	p.logger.Info("mirrored partition promoted", "offset", m.PromotedAt, "abortedTransactions", len(m.Aborted))
	return nil
}
