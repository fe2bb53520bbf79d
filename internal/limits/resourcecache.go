package limits

import "time"

const (
	// ResourceCacheRetry is the longest wait before a failed list or write is repeated.
	ResourceCacheRetry = 2 * time.Second
	// ResourceCacheDepartureAge is how long the cache at least remembers why a topic is gone. The observer
	// asks some time after the event.
	ResourceCacheDepartureAge = time.Minute
	// ResourceCacheWarningInterval keeps a long outage from filling the log.
	ResourceCacheWarningInterval = 30 * time.Second
)
