package lease

import (
	"slices"

	"kaas/cluster/assignment"
)

// Roster is the controller's list of incarnations. From it a broker whose mount hangs learns that
// it has been declared dead.
type Roster struct {
	// Next is the first id that has not been given out. Each lower one is dead or in Members.
	Next    assignment.IncarnationID   `json:"next"`
	Members []assignment.IncarnationID `json:"members"`
}

// rosterOf returns nil unless the node is the controller, which keeps the other Leases small.
func rosterOf(state *assignment.State, node int32) *Roster {
	if state.Controller != node {
		return nil
	}
	roster := &Roster{Next: state.NextIncarnation}
	for id := range state.Incarnations {
		if !state.IsDead(id) {
			roster.Members = append(roster.Members, id)
		}
	}
	slices.Sort(roster.Members)
	return roster
}

func (r *Roster) isDead(id assignment.IncarnationID) bool {
	return r != nil && id < r.Next && !slices.Contains(r.Members, id)
}

// DeclaredDead reports whether a controller's Lease has said that this incarnation is dead.
func (l *Lease) DeclaredDead() bool { return l.history.declaredDead.Load() }
