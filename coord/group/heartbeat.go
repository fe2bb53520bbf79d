package group

import (
	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Heartbeat keeps a member's session and tells it of a rebalance. It writes
// nothing and its answer waits for nothing.
func (m *Machine) Heartbeat(t *coord.Turn, req *kmsg.HeartbeatRequest) (code int16) {
	if req.Group == "" {
		return codeInvalidGroupID
	}
	g := m.groups[req.Group]
	if g == nil {
		return codeUnknownMemberID
	}
	return g.membership.heartbeat(m, t, req)
}

func (g *classicGroup) heartbeat(m *Machine, t *coord.Turn, req *kmsg.HeartbeatRequest) int16 {
	if code := g.validateIn(req.Generation, req.MemberID, req.InstanceID); code != 0 {
		return code
	}
	m.touch(t, g.members[req.MemberID])
	if g.state == statePreparingRebalance {
		return codeRebalanceInProgress
	}
	// Also while CompletingRebalance: a member may heartbeat between join and sync.
	return 0
}
