package broker

import (
	"kaas/internal/cluster/assignment"
	"kaas/internal/cluster/peer"
)

// Cluster is what a broker knows of the cluster in cluster mode.
type Cluster struct {
	// Log says which broker holds which partition.
	Log assignment.Log
	// Self is this broker's incarnation.
	Self assignment.IncarnationID
	// Peers carries requests to other brokers.
	Peers *peer.Node
	// Liveness may be nil. A broker then counts as alive until Log says otherwise.
	Liveness Liveness
}

// Liveness knows of a broker's failure before the assignment does, which may wait for the volume.
// Its methods must not block.
type Liveness interface {
	// HasFailed reports whether a broker is due to be declared dead. That can become false again.
	HasFailed(*assignment.Incarnation) bool
	// Changed returns a channel that is closed when HasFailed may have another result.
	Changed() <-chan struct{}
}

// failedBrokers returns the brokers that a state takes for alive although they have failed.
func (c *Cluster) failedBrokers(state *assignment.State) map[assignment.IncarnationID]bool {
	failed := map[assignment.IncarnationID]bool{}
	for id, incarnation := range state.Incarnations {
		if c.Liveness != nil && c.Liveness.HasFailed(incarnation) {
			failed[id] = true
		}
	}
	return failed
}
