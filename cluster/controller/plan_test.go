package controller

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// simulation is a cluster whose brokers do at once what the Targets say.
type simulation struct {
	testing.TB
	log    assignment.Log
	wanted []WantedTopic
	sizes  sharedvolume.Sizes
}

func simulate(t testing.TB, brokers int) *simulation {
	s := &simulation{TB: t, log: assignment.NewMemory("c"), sizes: sharedvolume.Sizes{}}
	for node := range brokers {
		s.join(node, "", "home")
	}
	return s
}

func (s *simulation) change(edit func(*assignment.Change)) {
	s.Helper()
	_, err := s.log.Update(s.Context(), func(c *assignment.Change) error { edit(c); return nil })
	testutil.Must(s, err)
}

func (s *simulation) join(node int, rack string, volumes ...string) {
	s.change(func(c *assignment.Change) {
		c.AddIncarnation(assignment.Incarnation{NodeID: int32(node), Phase: assignment.Running, Rack: rack, Volumes: volumes})
	})
}

func (s *simulation) setPhase(node int32, phase assignment.Phase) {
	s.change(func(c *assignment.Change) { c.EditIncarnation(c.OfNode(node).ID).Phase = phase })
}

func (s *simulation) want(partitions int, volumes ...string) meta.UUID {
	var id meta.UUID
	binary.BigEndian.PutUint64(id[:], uint64(len(s.wanted)+1)*0x9e3779b97f4a7c15)
	s.wanted = append(s.wanted, WantedTopic{ID: id, Name: fmt.Sprint("topic-", len(s.wanted)), Partitions: int32(partitions), Volumes: volumes})
	return id
}

// plan returns the number of new Targets.
func (s *simulation) plan(balance bool) (moves int) {
	s.change(func(c *assignment.Change) {
		p := newPlan(c, s.sizes)
		moves = p.retarget(nil)
		if p.place(s.wanted, "home"); balance {
			moves += p.balance()
		}
	})
	return moves
}

func (s *simulation) carryOut() {
	s.change(func(c *assignment.Change) {
		nodes := newPlan(c, nil).nodes
		for id, t := range c.Topics {
			for i, p := range t.Partitions {
				if to := nodes[p.Target]; p.Holder != 0 && to != nil && (to.ID != p.Holder || !p.Created) {
					p.Holder, p.Created, p.Epoch = to.ID, true, p.Epoch+1
					c.EditTopic(id).Partitions[i] = p
				}
			}
		}
	})
}

// settle plans and moves until nothing is left to do, and returns the number of moves.
func (s *simulation) settle() (total int) {
	s.Helper()
	s.plan(false)
	for range 200 {
		s.carryOut()
		moves := s.plan(true)
		if total += moves; moves == 0 {
			return total
		}
	}
	s.Fatal("balancing does not end")
	return 0
}

func (s *simulation) targets(id meta.UUID) (targets []int32) {
	for _, p := range s.log.Current().Topics[id].Partitions {
		targets = append(targets, p.Target)
	}
	return targets
}

func (s *simulation) load() *plan { return newPlan(assignment.NewChange(s.log.Current()), s.sizes) }

func (s *simulation) expectEven() {
	s.Helper()
	p := s.load()
	var totals []int32
	for _, b := range p.brokers {
		totals = append(totals, int32(b.partitions))
	}
	if slices.Max(totals)-slices.Min(totals) > 1 {
		s.Errorf("partitions by broker: %v", totals)
	}
	for _, t := range p.topics {
		if slices.Max(t.byBroker)-slices.Min(t.byBroker) > 1 {
			s.Errorf("%s by broker: %v", t.Name, t.byBroker)
		}
	}
}

func TestBalanceThroughRandomChanges(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		s, random := simulate(t, 2), rand.New(rand.NewPCG(seed, 0))
		for step := range 25 {
			switch live := s.log.Current().Live(); random.IntN(4) {
			case 0:
				s.join(step+2, fmt.Sprint(step%3), "home")
			case 1:
				if len(live) > 1 {
					s.setPhase(live[random.IntN(len(live))].NodeID, assignment.Dead)
				}
			default:
				id := s.want(1 + random.IntN(40))
				s.sizes[id] = map[int32]int64{0: random.Int64N(100 << 30), 1: random.Int64N(100 << 30)}
			}
			s.settle()
			if s.expectEven(); t.Failed() {
				t.Fatalf("seed %d, step %d", seed, step)
			}
		}
	}
}

func TestNewBrokerGetsOnlyItsShareAtALimitedRate(t *testing.T) {
	t.Parallel()
	s := simulate(t, 3)
	for range 50 {
		s.want(12)
	}
	if moves := s.settle(); moves != 0 {
		t.Errorf("%d moves after the placement", moves)
	}
	s.join(3, "", "home")
	first, second := s.plan(true), s.plan(true)
	if first != balanceMovesPerBroker || second != 0 {
		t.Errorf("%d moves, and %d more while those are under way", first, second)
	}
	if moves := first + s.settle(); moves != 150 {
		t.Errorf("%d moves in all", moves)
	}
	s.expectEven()
}

func TestFailoverMovesOnlyWhatItMustAndTheBrokerGetsItBack(t *testing.T) {
	t.Parallel()
	s := simulate(t, 3)
	id := s.want(300)
	s.settle()
	before := s.targets(id)
	s.setPhase(1, assignment.Dead)
	if moves := s.plan(true); moves != 100 {
		t.Errorf("%d moves", moves)
	}
	s.settle()
	s.join(1, "", "home")
	s.settle()
	if after := s.targets(id); !slices.Equal(before, after) {
		t.Errorf("before: %v\nafter: %v", before, after)
	}
}

func TestRestartedBrokerKeepsItsPartitionsUntilItIsOverdue(t *testing.T) {
	t.Parallel()
	s := simulate(t, 2)
	s.want(10)
	s.settle()
	s.setPhase(1, assignment.Dead)
	s.join(1, "", "home")
	s.setPhase(1, assignment.Starting)
	if moves := s.plan(true); moves != 0 {
		t.Errorf("%d moves", moves)
	}
	if moves := s.load().retarget(map[assignment.IncarnationID]bool{3: true}); moves != 5 {
		t.Errorf("%d moves when it is overdue", moves)
	}
}

func TestDrain(t *testing.T) {
	t.Parallel()
	s := simulate(t, 2)
	id := s.want(200)
	s.settle()
	before := s.targets(id)
	s.change(func(c *assignment.Change) { Drain(c, 1) })
	if got := s.targets(id); slices.Contains(got, 0) || s.log.Current().Incarnations[1].Phase != assignment.Stopping {
		t.Errorf("%v", got)
	}
	s.change(func(c *assignment.Change) { Drain(c, 2) })
	if got := s.targets(id); !slices.Equal(got, before) {
		t.Errorf("with nobody left, partitions do not stay with their holders: %v", got)
	}
}

func TestPinnedPartitionsStayAndReturn(t *testing.T) {
	t.Parallel()
	s := simulate(t, 1)
	id := s.want(4)
	s.settle()
	s.change(func(c *assignment.Change) {
		for i := range 4 {
			c.EditTopic(id).Partitions[i].Pinned = true
		}
	})
	s.join(1, "", "home")
	for _, step := range []struct {
		do   func()
		want int32
	}{{func() {}, 0}, {func() { s.setPhase(0, assignment.Dead) }, 1}, {func() { s.join(0, "", "home") }, 0}} {
		step.do()
		s.settle()
		if got := s.targets(id); !slices.Equal(got, slices.Repeat([]int32{step.want}, 4)) {
			t.Errorf("%v, want all on %d", got, step.want)
		}
	}
}

func TestTopicsSpreadOverRacks(t *testing.T) {
	t.Parallel()
	s := simulate(t, 0)
	for node := range 6 {
		s.join(node, fmt.Sprint(node/2), "home")
	}
	for range 10 {
		s.want(3)
	}
	s.settle()
	for _, topic := range s.load().topics {
		if !slices.Equal(topic.byRack, []int32{1, 1, 1}) {
			t.Errorf("%s by rack: %v", topic.Name, topic.byRack)
		}
	}
}

func TestBytesAreBalancedWithHysteresis(t *testing.T) {
	t.Parallel()
	s := simulate(t, 2)
	id := s.want(8)
	s.settle()
	onFirst := func(bytes, others int64) {
		s.sizes[id] = map[int32]int64{}
		for i, target := range s.targets(id) {
			if s.sizes[id][int32(i)] = others; target == 0 {
				s.sizes[id][int32(i)] = bytes
			}
		}
	}
	for _, small := range [][2]int64{{100 << 20, 0}, {120 << 30, 80 << 30}} {
		if onFirst(small[0], small[1]); s.settle() != 0 {
			t.Errorf("partitions of %v bytes were moved", small)
		}
	}
	onFirst(100<<30, 1<<30)
	if moves, brokers := s.settle(), s.load().brokers; moves != 4 || brokers[0].bytes != brokers[1].bytes {
		t.Errorf("%d moves to %d and %d bytes", moves, brokers[0].bytes, brokers[1].bytes)
	}
}

func TestVolumes(t *testing.T) {
	t.Parallel()
	s := simulate(t, 0)
	s.join(0, "", "home", "second")
	s.join(1, "", "home", "second")
	anywhere, fast := s.want(4), s.want(2, "fast")
	expect := func(id meta.UUID, want map[string]int32) {
		t.Helper()
		s.settle()
		if got := summarize(s.log.Current(), s.wanted, "home").Topics[id.String()]; !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	expect(anywhere, map[string]int32{"home": 2, "second": 2})
	expect(fast, map[string]int32{"": 2})
	s.join(2, "", "home", "fast")
	expect(fast, map[string]int32{"fast": 2})
	s.setPhase(2, assignment.Dead)
	s.settle()
	if got := s.targets(fast); !slices.Equal(got, []int32{2, 2}) {
		t.Errorf("partitions were sent to brokers without their volume: %v", got)
	}
}

func TestRemovedTopicsAreLeftAlone(t *testing.T) {
	t.Parallel()
	s := simulate(t, 2)
	old, successor := s.want(2), s.want(2)
	s.wanted[1].Name = s.wanted[0].Name
	if s.settle(); s.log.Current().Topics[successor] != nil {
		t.Error("two active topics have one name")
	}
	s.change(func(c *assignment.Change) { c.EditTopic(old).Phase = assignment.Trashed })
	trashed := s.log.Current().Topics[old]
	s.wanted[0].Partitions = 3
	s.setPhase(1, assignment.Dead)
	if s.settle(); s.log.Current().Topics[old] != trashed || len(s.targets(successor)) != 2 {
		t.Errorf("%+v", s.log.Current().Topics[old])
	}
}
