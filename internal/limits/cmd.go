package limits

import "time"

// Bounds of cmd/kaas and server.
const (
	// StopTimeout is the time limit of a clean shutdown, including the last commit.
	//
	// It is below the 30 s that Kubernetes waits.
	StopTimeout = 25 * time.Second

	// DrainTimeout is how long a shutdown waits for responses in progress.
	//
	// Long polls are answered earlier. Clients that do not read lose their responses.
	DrainTimeout = 3 * time.Second

	// ForcedExitTimeout is the time after which the process exits even if the shutdown has not
	// finished.
	ForcedExitTimeout = StopTimeout + 3*time.Second

	// StopStepTimeout bounds the parts of a stop that wait for files of the user's:
	// what hangs there must not keep the log store from its last commit.
	StopStepTimeout = 3 * time.Second

	// HeapPercent is the part of a container's memory limit that is set as GOMEMLIMIT.
	//
	// The rest is for what the kernel also counts: sockets, and the pages of files that are written or
	// sent.
	HeapPercent = 75

	// MaxPartitionsPerBroker is the maximum number of partitions of all topics together.
	//
	// A partition costs about two file descriptors while it is written, and always a few kilobytes of
	// memory.
	MaxPartitionsPerBroker = 200_000

	// MetricsTopics is the maximum number of topics that have their own series in /metrics.
	//
	// With more, one scrape would dominate the monitoring system's storage.
	MetricsTopics = 1000
)
