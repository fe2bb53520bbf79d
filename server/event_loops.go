package server

import (
	"os"
	"runtime"

	"kaas/internal/budget"
)

const (
	// An event loop has buffers and descriptors of its own. These bounds keep them below a tenth of
	// the memory and of the open files, also where a small container sees all CPUs of a large machine.
	memoryBytesPerEventLoop = 16 << 20
	openFilesPerEventLoop   = 128
	// embeddedCPUs is what a broker inside a test assumes, because a test may run many of them.
	embeddedCPUs = 3
)

// eventLoopLimits are the bounds on the number of event loops. Those that are 0 do not apply.
type eventLoopLimits struct {
	configured  int // by num.network.threads and num.io.threads
	cpus        int
	userProcs   int // the variable GOMAXPROCS
	memoryBytes int64
	openFiles   int
}

func (s *Server) eventLoopLimits() eventLoopLimits {
	l := eventLoopLimits{
		configured:  int(s.config.NumNetworkThreads),
		memoryBytes: s.memory.LimitBytes,
		openFiles:   int(budget.ProcessDescriptors()),
	}
	if userMaxProcs(os.Getenv("GOMAXPROCS")) {
		l.userProcs = runtime.GOMAXPROCS(0)
	}
	if !s.embedded {
		l.cpus = reserveSpareProcs()
		return l
	}
	l.cpus = usableCPUs()
	if l.configured == 0 {
		l.cpus = min(l.cpus, embeddedCPUs)
	}
	return l
}

// count returns the number of event loops, and names the bound that decided it.
//
// An event loop waits only for its sockets, so more loops than CPUs would just take turns. A user who
// sets GOMAXPROCS overrides the number of CPUs in both directions. Above the real number, the spare
// Ps are kept free.
func (l eventLoopLimits) count() (loops int, limitedBy string) {
	loops, limitedBy = l.cpus, "CPUs"
	if l.userProcs > 0 && (l.userProcs < l.cpus || l.userProcs-spareProcs > l.cpus) {
		loops = max(min(l.userProcs, l.cpus), l.userProcs-spareProcs)
		limitedBy = "GOMAXPROCS"
	}
	lower := func(bound int, name string) {
		if bound < loops {
			loops, limitedBy = max(bound, 1), name
		}
	}
	if l.configured > 0 {
		lower(l.configured, "num.network.threads and num.io.threads")
	}
	if l.memoryBytes > 0 {
		lower(int(l.memoryBytes/memoryBytesPerEventLoop), "memory limit")
	}
	if l.openFiles > 0 {
		lower(l.openFiles/openFilesPerEventLoop, "open file limit")
	}
	return loops, limitedBy
}
