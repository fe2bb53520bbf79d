package baseline

import (
	"math"
	"slices"
)

// Calls whose number depends on timing, and that have the name of others, are counted under the name of the broker's metric of them.
const (
	WindowAsks = "kaas_log_window_asks_total" // a pwrite64 each, in a base with mapped appends
	Wakes      = "kaas_network_wakes_total"   // a write and a read each
)

// waiting are the calls by which threads wait for one another and for work.
// Their number depends on the scheduler: they have a row of their own, with
// room.
var waiting = []string{WindowAsks, Wakes, "futex", "nanosleep", "sched_yield", "poll", "ppoll", "epoll_pwait", "epoll_wait", "epoll_pwait2", "tgkill", "getpid", "gettid",
	"rt_sigreturn", "rt_sigprocmask", "restart_syscall", "madvise", "clone", "clone3", "sigaltstack", "clock_nanosleep", "sched_getaffinity", "exit"}

// How often threads wait is of two kinds: 12,000 times a GB when the loops keep each other busy, 27,000 when they let each other
// rest, and the same build shows both within a minute. So a row may be worse by more than lies between them.
const (
	waitsPerRequest = 12
	waitsPerGB      = 25_000
)

// seldom is what a call is that comes less than once for so many requests: it belongs to a timer, to a file or to a connection. Its
// number depends on how long the run took, so it is not in the exact row.
const seldom = 5

// RequestRows are those of a count by request: the calls that come with requests, exactly, those that come now and then, and waits.
func RequestRows(name string, calls map[string]int64, times float64) []Row {
	const unit = "calls/request"
	work := Row{Row: "syscalls, " + name, Unit: unit, Absolute: 0.1}
	beside := Row{Row: "syscalls now and then, " + name, Unit: unit, Absolute: 0.3}
	wait := Row{Row: "syscalls to wait, " + name, Unit: unit, Relative: 1, Absolute: waitsPerRequest}
	for call, n := range calls {
		each := float64(n) / times
		switch {
		case slices.Contains(waiting, call):
			count(&wait, call, each)
		case each < 1.0/seldom:
			count(&beside, call, each)
		default:
			count(&work, call, each)
		}
	}
	return []Row{work, beside, wait}
}

// count adds a call to a row.
func count(r *Row, call string, each float64) {
	if r.Value += each; each >= 0.005 {
		if r.Detail == nil {
			r.Detail = map[string]float64{}
		}
		r.Detail[call] = math.Round(each*1000) / 1000
	}
}

// VolumeRows are those of a count by gigabyte, which depends on how requests meet.
func VolumeRows(name string, calls map[string]int64, gigabytes float64) []Row {
	work := Row{Row: "syscalls, " + name, Unit: "calls/GB", Relative: 0.3}
	wait := Row{Row: "syscalls to wait, " + name, Unit: "calls/GB", Relative: 1, Absolute: waitsPerGB}
	for call, n := range calls {
		if slices.Contains(waiting, call) {
			count(&wait, call, float64(n)/gigabytes)
		} else {
			count(&work, call, float64(n)/gigabytes)
		}
	}
	return []Row{work, wait}
}
