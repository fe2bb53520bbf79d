package lease

import (
	"maps"
	"slices"
	"sync"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
)

const (
	// activityInterval is the shortest time between two Events of one broker about failovers, takeovers or moves.
	//
	// What happens in between is added up.
	activityInterval = 5 * time.Second
	// activitiesPerKind is how many failovers, takeovers or moves a broker's Lease keeps for an operator that is away.
	activitiesPerKind = 3
)

// Activity is something that a broker has done lately. It does not change once it is in the Lease.
type Activity struct {
	Kind assignment.ActivityKind `json:"kind"`
	// AtMs is the Unix time at which it was entered. It tells a broker's activities of one kind apart.
	AtMs int64 `json:"atMs"`
	// Brokers are the node ids of the other brokers involved, ascending.
	Brokers    []int32 `json:"brokers,omitempty"`
	Partitions int     `json:"partitions,omitempty"`
}

// activities adds up what happens in quick succession, which bounds both the Lease and the Events.
type activities struct {
	mu sync.Mutex
	// +checklocks:mu
	pending map[assignment.ActivityKind]Activity
	// entered has the newest last.
	// +checklocks:mu
	entered map[assignment.ActivityKind][]Activity
}

// Note reports an activity with one of the next renewals. It does not block.
func (l *Lease) Note(kind assignment.ActivityKind, brokers []int32, partitions int) {
	a := &l.activities
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.pending == nil {
		a.pending, a.entered = map[assignment.ActivityKind]Activity{}, map[assignment.ActivityKind][]Activity{}
	}
	sum := a.pending[kind]
	brokers = slices.Concat(sum.Brokers, brokers)
	slices.Sort(brokers)
	a.pending[kind] = Activity{Kind: kind, Brokers: slices.Compact(brokers), Partitions: sum.Partitions + partitions}
}

// recent returns the activities for a renewal. The last one of a process holds nothing back.
func (a *activities) recent(now time.Time, last bool) (all []Activity) {
	a.mu.Lock()
	defer a.mu.Unlock()
	age := func(activity Activity) time.Duration { return now.Sub(time.UnixMilli(activity.AtMs)).Abs() }
	for kind, sum := range a.pending {
		if list := a.entered[kind]; last || len(list) == 0 || age(list[len(list)-1]) >= activityInterval {
			sum.AtMs = now.UnixMilli()
			list = append(list, sum)
			a.entered[kind] = list[max(len(list)-activitiesPerKind, 0):]
			delete(a.pending, kind)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(a.entered)) {
		a.entered[kind] = slices.DeleteFunc(a.entered[kind], func(old Activity) bool { return age(old) > limits.ActivityKept })
		all = append(all, a.entered[kind]...)
	}
	return all
}
