package group

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/share"
	"kaas/internal/testkit/testutil"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestShareSimulation has members and an administrator use one share group, while its log commits late,
// the share coordinator is slow or fails, responses get lost and the broker crashes. It checks that
//
//   - a partition has state when a member is given it, and keeps its progress while the group has members;
//   - every request is answered once, and a confirmed deletion leaves no state;
//   - the loaded group equals the live one;
//   - once the faults end, all subscribed partitions are assigned.
func TestShareSimulation(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	assigned, deleted := 0, 0
	for seed := range uint64(testutil.Size(150, 10_000)) {
		w := &shareWorld{script: newScript(t), seed: seed, random: rand.New(rand.NewPCG(seed, 1)), counts: map[string]int{"t": 2, "u": 1}, progress: map[share.Key]int64{}}
		w.run()
		assigned, deleted = assigned+w.assignments, deleted+w.deletions
	}
	if assigned < 1000 || deleted < 50 {
		t.Errorf("only %d partitions were assigned and %d deletions confirmed", assigned, deleted)
	}
}

type shareClient struct {
	epoch   int32
	topics  []string
	has     assignor.Partitions
	waiting bool
}

type shareWorld struct {
	*script
	seed    uint64
	random  *rand.Rand
	counts  map[string]int
	clients [4]shareClient
	// progress is the start offset that members have written, since the last request that may discard it.
	progress               map[share.Key]int64
	admins                 int // requests that are not answered
	assignments, deletions int
}

func (w *shareWorld) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("seed %d: %s", w.seed, fmt.Sprintf(format, args...))
}

func (w *shareWorld) run() {
	w.config.PlanInTurn = -int(w.seed % 2)
	w.load()
	w.publish()
	for range 300 {
		w.step()
		if err := checkMachine(w.steps.Machine); err != nil {
			w.fail("%v", err)
		}
	}
	w.log.Commit()
	for range 12 {
		w.drain()
		w.nowMs += 5_000
		for i := range w.clients {
			w.beat(i, false, false)
		}
	}
	w.drain()
	w.checkEnd()
}

func (w *shareWorld) publish() {
	w.image = testImage(map[string]string{"t": fmt.Sprint(w.counts["t"]), "u": fmt.Sprint(w.counts["u"])})
}

func (w *shareWorld) step() {
	r := w.random
	switch n := r.IntN(100); {
	case n < 35:
		w.beat(r.IntN(len(w.clients)), false, r.IntN(8) == 0)
	case n < 38:
		w.beat(r.IntN(len(w.clients)), true, false)
	case n < 42:
		for i := range w.clients {
			w.beat(i, true, false)
		}
		w.administer()
	case n < 44:
		w.administer()
	case n < 70:
		for i := r.IntN(8); i > 0 && len(w.store.calls) > 0; i-- {
			switch call := w.store.next(); r.IntN(20) {
			case 0:
				call.done(kerr.CoordinatorNotAvailable)
			case 1: // applied, but the response is lost
				call.apply(func(*kerr.Error) { call.done(kerr.CoordinatorNotAvailable) })
			default:
				call.apply(call.done)
			}
		}
		w.turn(w.store.takePosted()...)
	case n < 73:
		w.log.Hold()
	case n < 85:
		w.log.Commit()
		w.turn()
	case n < 88:
		w.crash(words{named: map[string]string{"keep": fmt.Sprint(r.IntN(w.log.Uncommitted() + 1))}})
	case n < 90:
		w.counts[[]string{"t", "u"}[r.IntN(2)]]++
		w.publish()
	default:
		w.advance(words{args: []string{[]string{"500", "1000", "1000", "5000", "31000"}[r.IntN(5)]}})
	}
}

func (w *shareWorld) drain() {
	w.turn(w.store.takePosted()...)
	w.runStore(words{})
}

func (w *shareWorld) beat(i int, leaves, lost bool) {
	c := &w.clients[i]
	if c.waiting {
		return
	}
	if c.topics == nil || w.random.IntN(40) == 0 && lost {
		c.topics = [][]string{{"t"}, {"t", "u"}, {"u"}}[w.random.IntN(3)]
	}
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: fmt.Sprint("m", i), MemberEpoch: c.epoch, SubscribedTopicNames: c.topics}
	if leaves {
		req.MemberEpoch = epochLeave
	}
	c.waiting = true
	w.turn(func(m *Machine, t *coord.Turn) {
		m.ShareHeartbeat(t, Client{}, req, func(r *kmsg.ShareGroupHeartbeatResponse) {
			if !c.waiting {
				w.fail("a heartbeat is answered twice")
			}
			switch c.waiting = false; {
			case lost || r.ErrorCode == kerr.NotCoordinator.Code:
			case leaves || r.ErrorCode != 0:
				c.epoch, c.has = epochJoin, nil
			default:
				c.epoch, c.has = r.MemberEpoch, shareAssignment(r)
				w.consume(c.has)
			}
		})
	})
}

// consume makes progress in the partitions, after it has checked that the earlier progress is still there.
func (w *shareWorld) consume(has assignor.Partitions) {
	if w.admins > 0 || slices.ContainsFunc(w.store.calls, func(c slowCall) bool { return c.text == "delete" || w.altered(c) }) {
		return // a change by the administrator is on its way
	}
	for id, partitions := range has {
		for _, p := range partitions {
			key := share.Key{Group: "g", TopicID: id, Partition: p}
			state := w.store.state(key)
			if state == nil || state.StartOffset < w.progress[key] && w.progress[key] > 0 {
				w.fail("%c/%d is assigned with the state %+v after progress to %d", id[0], p, state, w.progress[key])
			}
			state.StartOffset = max(state.StartOffset, 0) + 1
			w.store.Write(key, *state, func(*kerr.Error) { w.progress[key] = state.StartOffset })
			w.assignments++
		}
	}
}

const alteredOffset = 777

func (w *shareWorld) altered(c slowCall) bool {
	return len(c.text) > 3 && c.text[len(c.text)-3:] == fmt.Sprint(alteredOffset)
}

func (w *shareWorld) administer() {
	answered := false
	done := func(code int16, deletedTopics string) {
		if answered {
			w.fail("a request is answered twice")
		}
		answered = true
		w.admins--
		if code != codeNonEmptyGroup || deletedTopics == "tu" {
			clear(w.progress)
		}
		// With a held log the answer is late, and new members may have initialized the partitions again.
		if s, ok := lookup[*shareGroup](w.steps.Machine, "g"); code != 0 || ok && len(s.topics) > 0 && w.admins+len(s.members) > 0 {
			return
		}
		for _, name := range deletedTopics {
			for p := range int32(w.counts[string(name)]) {
				if state := w.store.state(share.Key{Group: "g", TopicID: [16]byte{byte(name)}, Partition: p}); state != nil {
					w.fail("%c/%d was deleted and has the state %+v", name, p, state)
				}
			}
			w.deletions++
		}
	}
	w.admins++
	w.turn(func(m *Machine, t *coord.Turn) {
		switch w.random.IntN(3) {
		case 0:
			m.DeleteGroup(t, "g", func(code int16) { done(code, "tu") })
		case 1:
			req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}}
			m.DeleteShareOffsets(t, req, func(r *kmsg.DeleteShareGroupOffsetsResponse) {
				if r.ErrorCode == 0 {
					r.ErrorCode = r.Topics[0].ErrorCode
				}
				done(r.ErrorCode, "t")
			})
		default:
			req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: alteredOffset}}}}}
			m.AlterShareOffsets(t, req, func(r *kmsg.AlterShareGroupOffsetsResponse) { done(r.ErrorCode, "") })
		}
	})
}

func (w *shareWorld) checkEnd() {
	if w.admins != 0 {
		w.fail("%d requests are not answered", w.admins)
	}
	for name, count := range w.counts {
		wanted, covered := false, map[int32]bool{}
		for _, c := range w.clients {
			wanted = wanted || slices.Contains(c.topics, name)
			for _, p := range c.has[[16]byte{name[0]}] {
				covered[p] = true
			}
			if c.has.Count() == 0 {
				w.fail("a member is idle: %+v", c)
			}
		}
		if wanted && len(covered) != count {
			w.fail("of the %d partitions of %s, only %v are assigned", count, name, covered)
		}
	}
	durable := func() any {
		s, _ := lookup[*shareGroup](w.steps.Machine, "g")
		all := []any{s.epochs, s.names, s.targets, s.topics}
		for _, id := range s.memberIDs() {
			all = append(all, id, s.members[id].ShareMember, s.members[id].ShareCurrent)
		}
		return all
	}
	live := durable()
	if w.crash(words{}); !reflect.DeepEqual(live, durable()) {
		w.fail("live %+v, loaded %+v", live, durable())
	}
}
