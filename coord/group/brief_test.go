package group

import (
	"testing"

	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestHeartbeatIsBriefOnlyIfItConcernsItsMemberAlone(t *testing.T) {
	t.Parallel()
	protocols := map[string]struct {
		join  func(w *budgetWorld) int16
		brief func(m *Machine, turn *coord.Turn, epoch int32) bool
		state func(m *Machine) *epochs
	}{
		typeConsumer: {
			func(w *budgetWorld) int16 { return w.consume("g", "a", "", "t") },
			func(m *Machine, turn *coord.Turn, epoch int32) bool {
				return m.IsBriefConsumerHeartbeat(turn, &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberEpoch: epoch})
			},
			func(m *Machine) *epochs { return &m.groups["g"].membership.(*consumerGroup).epochs },
		},
		typeShare: {
			func(w *budgetWorld) int16 { return w.joinShare("g", "a", "t") },
			func(m *Machine, turn *coord.Turn, epoch int32) bool {
				return m.IsBriefShareHeartbeat(turn, &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberEpoch: epoch})
			},
			func(m *Machine) *epochs { return &m.groups["g"].membership.(*shareGroup).epochs },
		},
		typeStreams: {
			func(w *budgetWorld) int16 { return w.joinStreams("g", "a") },
			func(m *Machine, turn *coord.Turn, epoch int32) bool {
				return m.IsBriefStreamsHeartbeat(turn, &kmsg.StreamsGroupHeartbeatRequest{
					Group: "g", MemberID: "a", MemberEpoch: epoch, RebalanceTimeoutMillis: -1,
				})
			},
			func(m *Machine) *epochs { return &m.groups["g"].membership.(*streamsGroup).epochs },
		},
	}
	for name, p := range protocols {
		w := newBudgetWorld(t, 1<<30)
		want := func(situation string, epoch int32, brief bool) {
			w.run(func(m *Machine, turn *coord.Turn) {
				if p.brief(m, turn, epoch) != brief {
					t.Errorf("%s, %s: brief is %t", name, situation, !brief)
				}
			})
		}
		want("no group", 1, false)
		for range 3 {
			w.pass(5_000)
			w.want(p.join(w), 0)
		}
		want("a stable group", 1, true)
		want("a join", epochJoin, false)
		want("a leave", epochLeave, false)

		w.pass(5_000)
		p.state(w.steps.Machine).epoch++
		want("an assignment is due", 1, false)
		p.state(w.steps.Machine).epoch--

		w.config.Image = nil
		want("other topics", 1, false)
	}
}
