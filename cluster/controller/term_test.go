package controller

import (
	"context"
	"testing"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/testkit/testutil"
	"kaas/obs"
)

type emptyPool struct{}

func (emptyPool) Home() sharedvolume.Volume     { return sharedvolume.Volume{Name: "home"} }
func (emptyPool) CleanUp(context.Context) error { return nil }
func (emptyPool) ReadSizes(assignment.IncarnationID) (sharedvolume.Sizes, error) {
	return nil, nil
}

func (s *simulation) WantedTopics() []WantedTopic { return s.wanted }

// oneTerm elects the controller once, and never wakes it.
type oneTerm struct {
	startedLeases
	ended chan struct{}
}

func (l oneTerm) Lead(ctx context.Context, term func(context.Context)) error {
	term(ctx)
	close(l.ended)
	return nil
}

func (oneTerm) Changed() <-chan struct{}                            { return nil }
func (oneTerm) Publish(context.Context, assignment.Placement) error { return nil }

// followedLog puts another writer's change right behind one Update, whose caller gets the state with
// both. A FileLog does that with the requests of a batch.
type followedLog struct {
	assignment.Log
	before int // the Updates that pass first
	change func(*assignment.Change)
}

func (l *followedLog) Update(ctx context.Context, change func(*assignment.Change) error) (*assignment.State, error) {
	state, err := l.Log.Update(ctx, change)
	if l.before--; err != nil || l.before != -1 {
		return state, err
	}
	return l.Log.Update(ctx, func(c *assignment.Change) error { l.change(c); return nil })
}

func (s *simulation) startController(log assignment.Log) (_ *Controller, ended <-chan struct{}) {
	leases := oneTerm{ended: make(chan struct{})}
	c := Start(Options{Log: log, Leases: leases, Pool: emptyPool{}, Topics: s, Logger: obs.Discard(), DisableBalancing: true})
	s.Cleanup(c.Stop)
	return c, leases.ended
}

func TestChangeBehindAPlanIsPlanned(t *testing.T) {
	t.Parallel()
	// The first plan of a term changes the log, and the second does not.
	for before, name := range []string{"the plan is appended", "the plan is empty"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := simulate(t, 1)
			id := s.want(2)
			s.settle()
			s.change(func(c *assignment.Change) { c.EditTopic(id).Phase = assignment.Trashed })
			s.wanted[0].Partitions = 3
			restore := func(c *assignment.Change) { c.EditTopic(id).Phase = assignment.Active }
			controller, _ := s.startController(&followedLog{s.log, before, restore})
			if before > 0 {
				controller.TopicsChanged()
			}
			testutil.Await(t, "the restored topic has its new partition", func() bool { return len(s.targets(id)) == 3 })
		})
	}
}

func TestControllerBehindTheFirstPlanEndsTheTerm(t *testing.T) {
	t.Parallel()
	s := simulate(t, 2)
	_, ended := s.startController(&followedLog{Log: s.log, change: func(c *assignment.Change) {
		c.Controller, c.ControllerEpoch = 1, c.ControllerEpoch+1
	}})
	testutil.Await(t, "the term has ended", func() bool {
		select {
		case <-ended:
			return true
		default:
			return false
		}
	})
}
