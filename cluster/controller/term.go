package controller

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/clock"
	"kaas/internal/parallel"
	"kaas/obs"
)

const (
	// controllerRetry is the controller's wait after a failed append.
	controllerRetry = 250 * time.Millisecond
	// controllerCleanUpInterval is the pause between two clean-ups of dead brokers' directories.
	controllerCleanUpInterval = 5 * time.Second
	// controllerSizesInterval is how often the controller reads the brokers' reports of partition sizes.
	controllerSizesInterval = 30 * time.Second
	// balanceInterval is the shortest time between two rounds of balancing.
	balanceInterval = time.Second
)

var errSuperseded = errors.New("the assignment log names a newer controller")

// term is one period of holding the controller's Lease. Only run's goroutine uses its plain fields.
type term struct {
	*Controller
	// epoch is 0 until the log names this controller.
	epoch  int32
	phases phaseClock
	sizes  atomic.Pointer[sharedvolume.Sizes]
	// replan wakes the loop for a reason that is neither in the log nor in a Lease.
	replan chan struct{}

	// planned and verdicts are the inputs of the last plan.
	planned  int64
	verdicts map[assignment.IncarnationID]verdict
	// last is the plan that the next one continues, if sizes and overdue brokers are still these.
	last        *plan
	lastSizes   *sharedvolume.Sizes
	lastOverdue map[assignment.IncarnationID]bool
	// balanced is set if the last plan found nothing to balance. No round begins before nextBalance.
	balanced    bool
	nextBalance time.Time
}

// lead returns when ctx ends or the log names a newer controller.
func (c *Controller) lead(ctx context.Context) {
	t := &term{Controller: c, phases: phaseClock{}, replan: make(chan struct{}, 1)}
	t.sizes.Store(new(sharedvolume.Sizes))
	ctx, cancel := context.WithCancel(ctx)
	c.elected.Store(true)
	if c.Elected != nil {
		c.Elected()
	}
	// These may wait for the volume or the API server, which must not delay a failover.
	var background sync.WaitGroup
	background.Go(func() { t.cleanUp(ctx) })
	background.Go(func() { t.readSizes(ctx) })
	background.Go(func() { t.report(ctx) })
	background.Go(func() { t.logOutages(ctx) })
	t.run(ctx)
	cancel()
	c.elected.Store(false)
	if c.active.Swap(false) {
		c.Logger.Info("this broker is not the controller any more", "controllerEpoch", t.epoch)
	}
	background.Wait()
}

func (t *term) run(ctx context.Context) {
	warnings := obs.Limited{Every: time.Minute}
	var rest clock.PassDelay
	for force := true; clock.Sleep(ctx, rest.Left()); {
		leases, state, now := t.Leases.Changed(), t.Log.Current(), time.Now()
		var timer <-chan time.Time
		var err error
		if force || state.Version > t.planned || !t.balanced && !now.Before(t.nextBalance) ||
			!maps.Equal(t.verdicts, t.phases.verdicts(state, t.Leases, now)) {
			err = t.step(ctx)
			rest.Begin(len(state.Topics))
		}
		switch force = err != nil; {
		case errors.Is(err, errSuperseded) || ctx.Err() != nil:
			return
		case err != nil:
			warnings.Warn(t.Logger, "the controller cannot append to the assignment log; retrying", "error", err)
			timer = time.After(controllerRetry)
		case !t.balanced:
			timer = time.After(time.Until(t.nextBalance))
		}
		select {
		case <-leases:
		case <-t.Log.Changed(max(state.Version, t.planned)):
		case <-t.topicsChanged:
			force = true
		case <-t.replan:
			force = true
		case <-timer:
		case <-ctx.Done():
		}
	}
}

// outcome is what one plan has decided.
type outcome struct {
	verdicts             map[assignment.IncarnationID]verdict
	changed              []assignment.Incarnation
	retargeted, balanced int
}

// step appends one plan.
func (t *term) step(ctx context.Context) error {
	balance := !t.DisableBalancing && !time.Now().Before(t.nextBalance)
	defer t.warnIfSlow()()
	var out outcome
	// The state that Update returns may have changes that came after the plan, and need another.
	var state *assignment.State
	_, err := t.Log.Update(ctx, func(c *assignment.Change) error {
		if t.epoch == 0 {
			c.Controller, c.ControllerEpoch = t.NodeID, c.ControllerEpoch+1
		} else if c.ControllerEpoch != t.epoch {
			return errSuperseded
		}
		// The Leases are judged here, since the append may have waited for the volume.
		out = outcome{verdicts: t.phases.verdicts(c.State, t.Leases, time.Now())}
		var overdue map[assignment.IncarnationID]bool
		out.changed, overdue = applyVerdicts(c, out.verdicts)
		p := t.planFor(c, overdue)
		out.retargeted = p.retarget(overdue)
		p.place(t.Topics.WantedTopics(), t.Pool.Home().Name)
		if balance {
			out.balanced = p.balance()
		}
		state = c.Result()
		return nil
	})
	if err != nil {
		return err
	}
	if t.epoch == 0 {
		t.epoch = state.ControllerEpoch
		t.active.Store(true)
		t.Logger.Info("this broker is the controller", "controllerEpoch", t.epoch)
	}
	t.planned, t.verdicts, t.balanced = state.Version, out.verdicts, t.DisableBalancing || balance && out.balanced == 0
	if balance {
		t.nextBalance = time.Now().Add(balanceInterval)
	}
	t.record(state, out)
	return nil
}

func (t *term) planFor(c *assignment.Change, overdue map[assignment.IncarnationID]bool) *plan {
	sizes := t.sizes.Load()
	if t.last == nil || sizes != t.lastSizes || !maps.Equal(overdue, t.lastOverdue) || !t.last.follow(c) {
		t.last, t.lastSizes, t.lastOverdue = newPlan(c, *sizes), sizes, overdue
	}
	return t.last
}

func (t *term) record(state *assignment.State, out outcome) {
	for _, was := range out.changed {
		logger := t.Logger.With(slog.Any("nodeId", was.NodeID), slog.Any("incarnation", was.ID))
		renewed := t.Leases.Status(was.ID).Renewed
		switch {
		case !state.IsDead(was.ID):
			logger.Info("a broker has joined the cluster")
		case was.Phase == assignment.Stopped:
			logger.Info("a stopped broker is declared dead; other brokers take over what it holds")
		case renewed.IsZero():
			t.failovers.Inc()
			t.FailedOver(was.NodeID)
			logger.Warn("a broker is declared dead: no renewal of its Lease was seen within the grace period")
		default:
			t.failovers.Inc()
			t.FailedOver(was.NodeID)
			detection := time.Since(renewed)
			t.detection.Update(detection.Seconds())
			logger.Warn("a broker is declared dead: its Lease has expired", "detectionMs", detection.Milliseconds())
		}
	}
	if out.retargeted > 0 {
		t.failoverMoves.Add(out.retargeted)
		t.Logger.Info("partitions of brokers that are not running get other leaders", "partitions", out.retargeted)
	}
	if out.balanced > 0 {
		t.balanceMoves.Add(out.balanced)
		t.Logger.Info("moving partitions to balance the brokers", "partitions", out.balanced)
	}
}

func (t *term) cleanUp(ctx context.Context) {
	warnings := obs.Limited{Every: time.Minute}
	for clock.Sleep(ctx, controllerCleanUpInterval) {
		if err := t.Pool.CleanUp(ctx); err != nil && ctx.Err() == nil {
			warnings.Warn(t.Logger, "cannot clean up the directories of dead brokers; retrying", "error", err)
		}
	}
}

// readSizes merges the brokers' reports. Both ends of a recent move may report a partition.
func (t *term) readSizes(ctx context.Context) {
	warnings := obs.Limited{Every: time.Minute}
	for !t.DisableBalancing && clock.Sleep(ctx, controllerSizesInterval) {
		state, sizes := t.Log.Current(), sharedvolume.Sizes{}
		live := state.Live()
		if len(live) < 2 {
			continue
		}
		for _, incarnation := range live {
			report, err := t.Pool.ReadSizes(incarnation.ID)
			if err != nil {
				warnings.Warn(t.Logger, "cannot read a broker's partition sizes; keeping its last ones", "nodeId", incarnation.NodeID, "error", err)
			}
			mergeSizes(sizes, report, state, func(p assignment.Partition) bool { return p.Holder == incarnation.ID })
		}
		// A partition that its new holder has not reported yet keeps its size, or it would look empty.
		mergeSizes(sizes, *t.sizes.Load(), state, func(assignment.Partition) bool { return true })
		t.sizes.Store(&sizes)
		parallel.Signal(t.replan)
	}
}

// mergeSizes adds the sizes of the partitions that the state has, that accept takes and that into lacks.
func mergeSizes(into, from sharedvolume.Sizes, state *assignment.State, accept func(assignment.Partition) bool) {
	for id, partitions := range from {
		for index, bytes := range partitions {
			_, known := into[id][index]
			if p, exists := state.Partition(id, index); known || !exists || !accept(p) {
				continue
			}
			if into[id] == nil {
				into[id] = map[int32]int64{}
			}
			into[id][index] = bytes
		}
	}
}
