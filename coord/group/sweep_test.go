package group

import (
	"slices"
	"testing"

	"kaas/coord"
	"kaas/internal/testkit/testutil"
)

func TestDeletedTopicVisitsOnlyItsGroups(t *testing.T) {
	w := newBudgetWorld(t, 1<<30)
	for i := range 300 {
		w.want(w.commit(jobID(i), 0, 1, 0), 0)
	}
	w.want(w.joinShare("share", "m", "t"), 0)
	deleted := map[string][16]byte{"t": w.config.Image().Topic("t").ID}
	w.run(func(m *Machine, turn *coord.Turn) {
		m.TopicsDeleted(turn, deleted)
		if s, _ := lookup[*shareGroup](m, "share"); len(s.topics) > 0 {
			t.Errorf("the share group still has %v", s.topics)
		}
		if n := testing.AllocsPerRun(5, func() { m.TopicsDeleted(turn, deleted) }); n > 10 {
			t.Errorf("a topic that no group uses takes %v allocations", n)
		}
	})
}

func TestTopicUsersFollowTheGroups(t *testing.T) {
	t.Parallel()
	w := newBudgetWorld(t, 1<<30)
	expect := func(topic string, want ...string) {
		t.Helper()
		var got []string
		for g := range w.steps.Machine.users.Values(topic) {
			got = append(got, g.id)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("%s has the users %v, want %v", topic, got, want)
		}
	}
	end := func(producerID int64, commit bool) {
		w.run(func(m *Machine, turn *coord.Turn) {
			m.EndTransaction(turn, producerID, 0, 0, commit, false, func(err error) { testutil.Must(t, err) })
		})
	}
	w.want(w.commit("both", 0, 3, 0), 0)
	w.want(w.commitPending("both", 1), 0)
	w.want(w.commitPending("aborted", 1), 0)
	w.want(w.commitPending("committed", 2), 0)
	w.want(w.commitPending("open", 3), 0)
	w.want(w.joinShare("share", "m", "t"), 0)
	expect("wide", "aborted", "both", "committed", "open")
	end(1, false)
	end(2, true)
	for range 2 {
		expect("wide", "both", "committed", "open")
		expect("t", "share")
		w.load(1 << 30)
	}
	w.run(func(m *Machine, turn *coord.Turn) {
		m.TopicsDeleted(turn, map[string][16]byte{"wide": w.config.Image().Topic("wide").ID})
	})
	expect("wide")
	w.endSessions()
	w.run(func(m *Machine, turn *coord.Turn) { m.DeleteGroup(turn, "share", func(code int16) { w.want(code, 0) }) })
	expect("t")
}

func TestDeletingAGroupAllocatesLittleForEachOffset(t *testing.T) {
	w := newBudgetWorld(t, 1<<30)
	const runs, offsets = 10, 200
	for i := range runs + 1 {
		w.want(w.commit(jobID(i), 0, offsets, 0), 0)
	}
	w.run(func(m *Machine, turn *coord.Turn) {
		ids := m.sortedIDs()
		n := testing.AllocsPerRun(runs, func() {
			m.DeleteGroup(turn, ids[0], func(code int16) { w.want(code, 0) })
			ids = ids[1:]
		})
		if n > offsets/10 {
			t.Errorf("a group of %d offsets takes %v allocations", offsets, n)
		}
	})
}
