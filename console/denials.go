package console

import (
	"slices"
	"strings"
	"sync"
	"time"

	"kaas/auth"
)

// consoleDenials is the number of different denials that a broker remembers.
const consoleDenials = 100

// Denials remembers the latest denied authorization checks. The zero value is ready for use.
type Denials struct {
	mu sync.Mutex
	// recent has the latest denial last.
	// +checklocks:mu
	recent []denial
}

type denial struct {
	auth.Denial
	Last  time.Time
	Count int64
	// Broker is set by the broker that builds the page.
	Broker int32 `json:"-"`
}

// Add may be called on an event loop. Repeats are counted, so a client that retries does not push
// out the other entries.
func (r *Denials) Add(d auth.Denial) {
	texts := [...]*string{&d.Principal, &d.Host, &d.Name}
	for _, text := range texts {
		*text = (*text)[:min(len(*text), consoleNameBytes)]
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var entry denial
	if at := slices.IndexFunc(r.recent, func(old denial) bool { return old.Denial == d }); at >= 0 {
		entry = r.recent[at]
		r.recent = slices.Delete(r.recent, at, at+1)
	} else {
		for _, text := range texts {
			*text = strings.Clone(*text) // it may point into the request's buffer
		}
		entry.Denial = d
		if len(r.recent) == consoleDenials {
			r.recent = slices.Delete(r.recent, 0, 1)
		}
	}
	entry.Last = time.Now()
	entry.Count++
	r.recent = append(r.recent, entry)
}

func (r *Denials) list() []denial {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.recent)
}
