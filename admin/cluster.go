package admin

import "kaas/internal/cluster/assignment"

// Cluster is what the handlers know of the cluster in cluster mode.
type Cluster struct {
	// Log says which broker holds which partition.
	Log assignment.Log
	// Self is this broker's incarnation.
	Self assignment.IncarnationID
}
