package group

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/meta"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// stableStreams is a stable group whose members have endpoints, and whose tasks have a standby each.
type stableStreams struct {
	steps *coord.Steps[*Machine]
	log   *coordtest.Log
	// requests are the members' next heartbeats.
	requests []*kmsg.StreamsGroupHeartbeatRequest
}

func newStableStreams(tb testing.TB, members, tasks int) *stableStreams {
	image := testImage(map[string]string{"t": strconv.Itoa(tasks), "c": strconv.Itoa(tasks)})
	config := DefaultConfig()
	config.Image, config.Streams.StandbyReplicas, config.PlanInTurn = func() *meta.Image { return image }, 1, 1<<30
	s := &stableStreams{log: coordtest.NewLog()}
	var err error
	if s.steps, err = coord.NewSteps(NewMachine(&config), s.log, 0, 0); err != nil {
		tb.Fatal(err)
	}
	for i := range members {
		join := streamsJoinRequest("g", fmt.Sprint("member-", i), fmt.Sprint("process-", i/4), testTopology("stateful", 0))
		if i%100 == 0 { // each list of endpoints costs the test as much as it is long
			join.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: *join.ProcessID}
		}
		s.requests = append(s.requests, join)
		s.beat(tb, i, 0)
		s.requests[i] = &kmsg.StreamsGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: join.MemberID, MemberEpoch: 1, RebalanceTimeoutMillis: -1}
	}
	for i := range 2 * members {
		s.beat(tb, i%members, stableStreamsMs)
	}
	if state := s.steps.Machine.groups["g"].membership.summary().state; state != consumerStable {
		tb.Fatalf("the group is %s", state)
	}
	return s
}

const stableStreamsMs = 5_000

func (s *stableStreams) beat(tb testing.TB, i int, nowMs int64) {
	req := s.requests[i]
	err := s.steps.Turn(nowMs, nowMs, func(m *Machine, t *coord.Turn) {
		m.StreamsHeartbeat(t, Client{ID: "c", Host: "/h"}, req, func(r *kmsg.StreamsGroupHeartbeatResponse, _ []kmsg.TopicInfo) {
			if r.ErrorCode != 0 {
				tb.Fatalf("error %d", r.ErrorCode)
			}
			req.MemberEpoch, req.EndpointInformationEpoch = r.MemberEpoch, r.EndpointInformationEpoch
		})
	})
	if err != nil {
		tb.Fatal(err)
	}
}

var streamsSizes = []struct{ members, tasks int }{{100, 1_000}, {1_000, 1_000}, {100, 10_000}}

// BenchmarkStreamsHeartbeat is one heartbeat in a stable group. Ten times the members or tasks may
// cost twice as much at most.
func BenchmarkStreamsHeartbeat(b *testing.B) {
	for _, size := range streamsSizes {
		b.Run(fmt.Sprintf("members=%d/tasks=%d", size.members, size.tasks), func(b *testing.B) {
			s := newStableStreams(b, size.members, size.tasks)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				s.beat(b, i%size.members, stableStreamsMs)
			}
		})
	}
}

// A heartbeat in a stable group writes nothing, allocates the same at every size, and reads no other
// member. It is not parallel, because it counts allocations.
func TestStreamsHeartbeatDoesNotGrowWithTheGroup(t *testing.T) {
	var smallest float64
	for i, size := range streamsSizes {
		s := newStableStreams(t, size.members, size.tasks)
		g, _ := lookup[*streamsGroup](s.steps.Machine, "g")
		for id := range g.members {
			if id != s.requests[0].MemberID {
				g.members[id] = nil // a walk over the members panics
			}
		}
		before, _ := s.log.Appends()
		allocations := testing.AllocsPerRun(100, func() { s.beat(t, 0, stableStreamsMs) })
		if i == 0 {
			smallest = allocations
		}
		if after, _ := s.log.Appends(); after != before || allocations > smallest {
			t.Errorf("%+v: %d appends and %v allocations; the smallest group has %v allocations", size, after-before, allocations, smallest)
		}
	}
}

// In a rebalance nearly each heartbeat changes the list of endpoints and gets it. The test is not
// parallel, because it counts allocations.
func TestChangedEndpointDoesNotRebuildTheOthers(t *testing.T) {
	allocations := func(members int) float64 {
		s := newStableStreams(t, members, 2*members)
		g, _ := lookup[*streamsGroup](s.steps.Machine, "g")
		move := func(i int, port uint16) {
			s.requests[i].UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: port}
			s.beat(t, i, stableStreamsMs)
		}
		for i := range members {
			move(i, 1)
		}
		sent := g.endpointList()
		before, port := slices.Clone(sent), uint16(1)
		count := testing.AllocsPerRun(20, func() {
			port++
			move(0, port)
		})
		if !reflect.DeepEqual(sent, before) {
			t.Error("a list has changed after it was given to a response")
		}
		if got := g.endpointList(); len(got) != members || got[0].UserEndpoint.Port != port {
			t.Errorf("%d entries, and the first is %+v", len(got), got[0])
		}
		return count
	}
	if small, large := allocations(20), allocations(200); large > 2*small {
		t.Errorf("%v allocations with 20 members, and %v with 200", small, large)
	}
}
