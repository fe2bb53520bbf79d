package controller

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
)

func TestContinuedPlanDecidesLikeANewOne(t *testing.T) {
	t.Parallel()
	errConflict := errors.New("another writer was first")
	for seed := range uint64(10) {
		s, random := simulate(t, 2), rand.New(rand.NewPCG(seed, 0))
		var continuing term
		continuing.sizes.Store(&s.sizes)
		for step := range 120 {
			s.disturb(random, step)
			balance, conflict := random.IntN(3) == 0, random.IntN(5) == 0
			overdue := map[assignment.IncarnationID]bool{assignment.IncarnationID(3 + step/20): true}
			decide := func(p *plan) {
				p.retarget(overdue)
				p.place(s.wanted, "home")
				if balance {
					p.balance()
				}
			}
			want := assignment.NewChange(s.log.Current())
			decide(newPlan(want, s.sizes))
			_, err := s.log.Update(t.Context(), func(c *assignment.Change) error {
				decide(continuing.planFor(c, overdue))
				if !reflect.DeepEqual(c.Topics, want.Topics) {
					t.Fatalf("seed %d, step %d: the plans differ", seed, step)
				}
				if conflict {
					return errConflict
				}
				return nil
			})
			if !conflict {
				testutil.Must(t, err)
			}
		}
	}
}

// disturb makes one of the changes that happen between two plans.
func (s *simulation) disturb(random *rand.Rand, step int) {
	phases := []assignment.Phase{assignment.Dead, assignment.Starting, assignment.Running, assignment.Stopping}
	switch live, n := s.log.Current().Live(), random.IntN(20); {
	case n == 0:
		s.join(step+2, "", "home", "other")
	case n == 1 && len(live) > 1:
		s.setPhase(live[random.IntN(len(live))].NodeID, phases[random.IntN(len(phases))])
	case n < 8 || len(s.wanted) == 0:
		s.want(1 + random.IntN(8))
	case n < 10:
		s.wanted[random.IntN(len(s.wanted))].Partitions++
	case n < 14:
		s.change(func(c *assignment.Change) {
			topic := c.EditTopic(s.wanted[random.IntN(len(s.wanted))].ID)
			switch {
			case topic == nil:
			case n == 10:
				topic.Phase = assignment.Trashed
			case n == 11:
				c.RemoveTopic(topic.ID)
			default:
				topic.Partitions[0].Target = 1000
			}
		})
	default:
		s.carryOut()
	}
}

func TestContinuedPlanCountsOnlyChangedTopics(t *testing.T) {
	t.Parallel()
	s := simulate(t, 3)
	for range 300 {
		s.want(2)
	}
	s.settle()
	p := s.load()
	s.want(2)
	s.plan(false)
	if !p.follow(assignment.NewChange(s.log.Current())) || len(p.unchecked) != 1 || len(p.byID) != 301 {
		t.Errorf("%d of %d topics were counted again", len(p.unchecked), len(p.byID))
	}
}
