package bench

import (
	"math"
	"slices"
)

// Calls whose number depends on timing, and that have the name of others, are counted under the name of the broker's metric of them.
const wakesMetric = "kaas_network_wakes_total" // a write and a read each

// waitingCalls are the calls by which threads wait for one another and for work.
// Their number depends on the scheduler: they have a row of their own, with
// room.
var waitingCalls = []string{wakesMetric, "futex", "nanosleep", "sched_yield", "poll", "ppoll", "epoll_pwait", "epoll_wait", "epoll_pwait2", "tgkill", "getpid", "gettid",
	"rt_sigreturn", "rt_sigprocmask", "restart_syscall", "madvise", "clone", "clone3", "sigaltstack", "clock_nanosleep", "sched_getaffinity", "exit"}

// How often threads wait is of two kinds: 12,000 times a GB when the loops keep each other busy, 27,000 when they let each other
// rest, and the same build shows both within a minute. So a row may be worse by more than lies between them.
const (
	waitsPerRequest = 12
	waitsPerGB      = 25_000
)

// rareCallInterval is what a call is that comes less than once for so many requests: it belongs to a timer, to a file or to a connection. Its
// number depends on how long the run took, so it is not in the exact row.
const rareCallInterval = 5

// callsPerRequest are those of a count by request: the calls that come with requests, exactly, those that come now and then, and waits.
func callsPerRequest(name string, calls map[string]int64, times float64) []guardRow {
	const unit = "calls/request"
	work := guardRow{Row: "syscalls, " + name, Unit: unit, Absolute: 0.1}
	beside := guardRow{Row: "syscalls now and then, " + name, Unit: unit, Absolute: 0.3}
	wait := guardRow{Row: "syscalls to wait, " + name, Unit: unit, Relative: 1, Absolute: waitsPerRequest}
	for call, n := range calls {
		each := float64(n) / times
		switch {
		case slices.Contains(waitingCalls, call):
			addCalls(&wait, call, each)
		case each < 1.0/rareCallInterval:
			addCalls(&beside, call, each)
		default:
			addCalls(&work, call, each)
		}
	}
	return []guardRow{work, beside, wait}
}

// addCalls adds a call to a row.
func addCalls(r *guardRow, call string, each float64) {
	if r.Value += each; each >= 0.005 {
		if r.Detail == nil {
			r.Detail = map[string]float64{}
		}
		r.Detail[call] = math.Round(each*1000) / 1000
	}
}

// callsPerGB are those of a count by gigabyte, which depends on how requests meet.
func callsPerGB(name string, calls map[string]int64, gigabytes float64) []guardRow {
	work := guardRow{Row: "syscalls, " + name, Unit: "calls/GB", Relative: 0.3}
	wait := guardRow{Row: "syscalls to wait, " + name, Unit: "calls/GB", Relative: 1, Absolute: waitsPerGB}
	for call, n := range calls {
		if slices.Contains(waitingCalls, call) {
			addCalls(&wait, call, float64(n)/gigabytes)
		} else {
			addCalls(&work, call, float64(n)/gigabytes)
		}
	}
	return []guardRow{work, wait}
}
