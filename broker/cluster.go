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
}
