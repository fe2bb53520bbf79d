// Package stores chooses the store for a URL. It links the SDKs of all clouds, so only programs
// should import it.
package stores

import (
	"kaas/archive/azurestore"
	"kaas/archive/httpstore"
	"kaas/archive/s3store"
	"kaas/internal/objstore"
)

// Open returns the store at a URL without any I/O. The first request looks for the credentials.
func Open(u objstore.URL) objstore.Store { return OpenWithin(u, 0) }

// OpenWithin is Open for a broker with a memory limit. A listing that could get it killed fails.
func OpenWithin(u objstore.URL, memoryLimitBytes int64) objstore.Store {
	limits := httpstore.DefaultLimits()
	limits.MemoryBytes = memoryLimitBytes
	if u.Service == objstore.Azure {
		limits.StallTime = azurestore.StallTime
	}
	return openLimited(u, limits)
}

func openLimited(u objstore.URL, limits httpstore.Limits) objstore.Store {
	if u.Service == objstore.Azure {
		return azurestore.Open(u, limits)
	}
	return s3store.Open(u, limits)
}
