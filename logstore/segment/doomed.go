package segment

import "sync"

// Doomed are the list's references of segments that were taken out of it, which are dropped after file.delete.delay.ms.
type Doomed struct {
	mu  sync.Mutex
	all []doomed // by due time, nearly; owner: mu
}

type doomed struct {
	dueMs    int64
	segments []*Segment
}

// Add takes the references over.
func (d *Doomed) Add(dueMs int64, segments []*Segment) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, doomed{dueMs, segments})
}

// Release drops the references whose delay is over at nowMs and returns when the next is due, 0 for never.
func (d *Doomed) Release(nowMs int64) (nextMs int64) {
	d.mu.Lock()
	defer d.mu.Unlock() // after the references: a second caller relies on their being dropped
	kept := d.all[:0]
	for _, x := range d.all {
		if x.dueMs <= nowMs {
			for _, g := range x.segments {
				g.Release()
			}
			continue
		}
		if nextMs == 0 || x.dueMs < nextMs {
			nextMs = x.dueMs
		}
		kept = append(kept, x)
	}
	clear(d.all[len(kept):])
	d.all = kept
	return nextMs
}
