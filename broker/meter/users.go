package meter

import (
	"maps"
	"slices"
	"strings"
	"time"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/obs"
)

// otherUsers is the label of connections that never logged in, and of users beyond the limit. No
// user with a series has this name.
const otherUsers = ""

type userCounts struct{ bytesIn, bytesOut, throttleNanos int64 }

func userCountsOf(a *[kinds]amount) userCounts {
	return userCounts{a[bytesIn].total, a[bytesOut].total, a[throttleNanos].total}
}

func (a userCounts) minus(b userCounts) userCounts {
	return userCounts{a.bytesIn - b.bytesIn, a.bytesOut - b.bytesOut, a.throttleNanos - b.throttleNanos}
}

// user has the series of one user. Each scrape and each end of a connection adds what is new, so
// they never fall.
type user struct {
	userCounts
	seen time.Time
}

func (r *Registry) addToUser(principal string, counts userCounts, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addToUserLocked(principal, counts, now)
}

// +checklocks:r.mu
func (r *Registry) addToUserLocked(principal string, counts userCounts, now time.Time) {
	name := strings.TrimPrefix(principal, auth.UserPrefix)
	u := r.users[name]
	switch {
	case u != nil:
	case len(r.users) > limits.MetricsUsers:
		u = r.users[otherUsers]
	default:
		u = &user{}
		r.users[name] = u
	}
	u.bytesIn += counts.bytesIn
	u.bytesOut += counts.bytesOut
	u.throttleNanos += counts.throttleNanos
	u.seen = now
}

// Collect reports the series by user.
func (r *Registry) Collect(add obs.Add) {
	users := r.userTotals(time.Now())
	for _, name := range slices.Sorted(maps.Keys(users)) {
		counts := users[name]
		add("kaas_user_received_bytes_total", float64(counts.bytesIn), name)
		add("kaas_user_sent_bytes_total", float64(counts.bytesOut), name)
		add("kaas_user_throttled_seconds_total", time.Duration(counts.throttleNanos).Seconds(), name)
	}
}

func (r *Registry) userTotals(now time.Time) map[string]userCounts {
	for _, c := range r.openConnections() {
		c.report(now)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireEnded(now)
	totals := make(map[string]userCounts, len(r.users))
	for name, u := range r.users {
		totals[name] = u.userCounts
		if name != otherUsers && now.Sub(u.seen) > limits.MetricsUserKept {
			delete(r.users, name)
		}
	}
	return totals
}
