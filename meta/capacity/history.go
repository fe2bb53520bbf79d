package capacity

import (
	"slices"

	"kaas/internal/limits"
	"kaas/meta"
)

const (
	// historyBytes bounds the versions in a History. Adding 10,000 ACLs to a user, one at a time,
	// makes 10,000 versions of up to a megabyte.
	historyBytes = 2 << 20
	// versionBytes is for a version without its content. The history may take that much more for
	// each resource that exists, whose estimate covers it.
	versionBytes = 700
)

func bytesOfVersion(object meta.Object) int {
	c := contentOf(object)
	return versionBytes + c.textBytes + c.structureBytes/textCopies
}

// History has the latest changes of resources for watchers. One that needs an older change lists again.
type History struct {
	// Events are never overwritten, so a part of the slice stays valid after Add.
	Events []meta.Event
	bytes  int
}

// Add appends an event and returns how many old ones it has dropped. resources is how many exist.
func (h *History) Add(event meta.Event, resources int) (dropped int) {
	// Half at once, so that many changes share the cost of the copy.
	for len(h.Events) >= limits.ResourceWatchHistory || h.bytes > historyBytes+resources*versionBytes {
		half := (len(h.Events) + 1) / 2
		for _, old := range h.Events[:half] {
			h.bytes -= bytesOfVersion(old.Object)
		}
		h.Events = slices.Clone(h.Events[half:])
		dropped += half
	}
	h.Events = append(h.Events, event)
	h.bytes += bytesOfVersion(event.Object)
	return dropped
}
