package group

import (
	"fmt"
	"testing"

	"kaas/coord"
)

func TestListsOfAPatternAreSharedOrAdmitted(t *testing.T) {
	t.Parallel()
	w := newBudgetWorld(t, 8<<20)
	w.config.PlanInTurn = 1
	for i := range 100 {
		w.want(w.consume("same", jobID(i), ".*region", "t"), 0)
		w.want(w.consume("distinct", jobID(i), ".*region", fmt.Sprint("own-", i)), 0)
	}
	for _, limitBytes := range []int64{8 << 20, w.share.UsedBytes()} {
		w.load(limitBytes)
		m := w.steps.Machine
		members, _, fits := m.assignorMembers(m.groups["same"].consumer(), m.image())
		if !fits || &members[0].Topics[0] != &members[99].Topics[0] {
			t.Errorf("equal subscriptions share no list in %d bytes", limitBytes)
		}
		if _, _, fits = m.assignorMembers(m.groups["distinct"].consumer(), m.image()); fits != (limitBytes == 8<<20) {
			t.Errorf("100 lists fit %d bytes: %t", limitBytes, fits)
		}
	}
}

func TestStreamsAssignmentIsAdmittedBeforeItRuns(t *testing.T) {
	t.Parallel()
	w := newBudgetWorld(t, 1<<20)
	w.config.PlanInTurn = 1
	w.want(w.joinStreams("g", "m"), 0)
	s, _ := lookup[*streamsGroup](w.steps.Machine, "g")
	for _, tasks := range []int32{100_000, 1_000} {
		w.run(func(m *Machine, turn *coord.Turn) {
			s.topology.configured.Subtopologies[0].Tasks = tasks
			s.epoch++
			before := w.share.UsedBytes()
			refused := s.assignIfDue(m, turn, new(StreamsConfig))
			counted, fits := w.share.UsedBytes()-before, tasks == 1_000
			if refused != nil || s.planning != fits || (counted > 0) != fits {
				t.Errorf("%d tasks: planning %t with %d bytes; %v", tasks, s.planning, counted, refused)
			}
		})
	}
	w.deleteAll()
	w.wantEmpty()
}
