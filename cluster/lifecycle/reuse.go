package lifecycle

import "kaas/cluster/assignment"

// Destroyed reports whether a deleted topic's records and offsets are gone, so that a new topic
// can have its id.
func Destroyed(t *assignment.Topic) bool { return t.Removal != nil && destroyed(t) }
