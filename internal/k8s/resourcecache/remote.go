package resourcecache

import "kaas/meta"

// RemoteStore is the store over an API server, with what a cache of it needs.
type RemoteStore interface {
	meta.ResourceStore
	// EndWatchesAtGaps makes each Deleted event a deletion that the API server has reported.
	EndWatchesAtGaps()
	// Predates is the function for Options.Predates.
	Predates(meta.Object) bool
	Close() error
}
