package limits

import "time"

const (
	// KubernetesRequestTimeout bounds one request to the API server. It is above the 10 s that an
	// admission webhook gets by default, and below the 30 s that Kafka's clients wait.
	KubernetesRequestTimeout = 15 * time.Second
	// KubernetesParallelWrites is how many writes of one batch are in flight. It hides the latency
	// of etcd's syncs and stays within the seats that the API server gives a service account.
	KubernetesParallelWrites = 16
	// KubernetesConflictRetries bounds the attempts of a write whose object keeps changing.
	KubernetesConflictRetries = 8
	// KubernetesListPage is the number of objects in one response to a list. It bounds the JSON
	// that is in memory at once.
	KubernetesListPage = 500
	// KubernetesMinBackoff is the wait before the first new list after a watch has ended.
	KubernetesMinBackoff = 50 * time.Millisecond
	// KubernetesMaxBackoff is the longest wait between failed lists, and so the time in which a
	// restored API server, CRD or Role is noticed.
	KubernetesMaxBackoff = 2 * time.Second
	// KubernetesHistoryEvents is how many changes of one kind are kept for watchers. A watcher
	// that falls further behind lists again, from memory.
	KubernetesHistoryEvents = 16384
	// KubernetesHistoryBytes bounds the same changes by the size of their JSON.
	KubernetesHistoryBytes = 16 << 20

	// AdminStoreWait is how long an admin request without a timeout of its own waits for the API
	// server before it gets REQUEST_TIMED_OUT. Kafka's clients give up after 30 s.
	AdminStoreWait = 25 * time.Second
	// AdminStoreMinWait is the least time that an admin request gives the API server, however short
	// its timeout is.
	AdminStoreMinWait = 900 * time.Millisecond
	// AdminStoreParkAfter is how long a call of the API server may keep an admin worker.
	AdminStoreParkAfter = 50 * time.Millisecond
	// AdminStoreGets is how many topics an admin request reads one by one. For more it lists them.
	AdminStoreGets = 8
	// AdminRemoteConflictRetries is AdminConflictRetries for the API server.
	AdminRemoteConflictRetries = 100
	// AdminConflictBackoff is the step by which the random pause between conflicting writes to the
	// API server grows.
	AdminConflictBackoff = 10 * time.Millisecond
)
