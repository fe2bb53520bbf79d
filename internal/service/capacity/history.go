package capacity

import (
	"slices"

	"kaas/internal/base/limits"
	"kaas/meta"
)

// historyTextBytes bounds the text of the versions in a History. Adding 10,000 ACLs to a user, one
// at a time, makes 10,000 versions of up to a megabyte.
const historyTextBytes = 4 << 20

// History has the latest changes of resources for watchers. One that needs an older change lists again.
type History struct {
	// Events are never overwritten, so a part of the slice stays valid after Add.
	Events    []meta.Event
	textBytes int
}

// Add appends an event and returns how many old ones it has dropped.
func (h *History) Add(event meta.Event) (dropped int) {
	// Half at once, so that many changes share the cost of the copy.
	for len(h.Events) >= limits.ResourceWatchHistory || h.textBytes > historyTextBytes {
		half := (len(h.Events) + 1) / 2
		for _, old := range h.Events[:half] {
			h.textBytes -= contentOf(old.Object).textBytes
		}
		h.Events = slices.Clone(h.Events[half:])
		dropped += half
	}
	h.Events = append(h.Events, event)
	h.textBytes += contentOf(event.Object).textBytes
	return dropped
}
