package limits

import "time"

const (
	// ResourceCacheBytes is the largest cache file that a start reads. 10,000 topics take about 10 MB.
	ResourceCacheBytes = 2 << 30
	// ResourceCacheSlackBytes is the disk space that the cache file reserves for tombstones, and its growth
	// that never causes a rewrite.
	ResourceCacheSlackBytes = 1 << 20
	// ResourceCacheRetry is the longest wait before a failed list or write is repeated.
	ResourceCacheRetry = 2 * time.Second
	// ResourceCacheListTimeout ends a list that the API server does not answer, so that it is reported.
	ResourceCacheListTimeout = 30 * time.Second
	// ResourceCacheStartWait is how long a start with a cache waits for the API server before it opens its
	// listeners. Within it, a user that was revoked while the broker was down never gets in.
	ResourceCacheStartWait = 2 * time.Second
	// ResourceCacheDepartureAge is how long the cache at least remembers why a topic is gone. The observer
	// asks some time after the event.
	ResourceCacheDepartureAge = time.Minute
	// LostResourceWait is how long a topic whose resource Kubernetes has lost waits for its manifest. Then
	// the broker creates the resource, which before that could be in the way of a restore.
	LostResourceWait = 10 * time.Minute
	// LostTeardownAge is how long the deletion of a namespace or CRD may take, from its first topic on, so that
	// none of its topics expires from the trash.
	LostTeardownAge = time.Hour
	// LostConfigAge is how long before the loss of all topic resources a KafkaBrokerConfig may have been
	// deleted and still counts as lost with them.
	LostConfigAge = 24 * time.Hour
	// ResourceCacheWarningInterval keeps a long outage from filling the log.
	ResourceCacheWarningInterval = 30 * time.Second
)
