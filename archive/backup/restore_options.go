package backup

import (
	"context"
	"time"
)

// RestoreOptions are the part of Options that only Restore and Verify use.
type RestoreOptions struct {
	// At chooses the bucket's newest cut at or before it; zero means the newest of all.
	At time.Time
	// Copy downloads everything and writes nothing to the bucket. The result cannot archive there.
	Copy bool
	// Force claims the bucket although a cluster writes a cut every Interval.
	Force    bool
	Interval time.Duration
	// BrokerURL is the object.storage.url with which the result will start, as objstore.URL prints it. It may be empty.
	BrokerURL string
	// SkipDamaged goes on after missing and corrupt records. The caller must repair the result if Summary.Damaged is set.
	SkipDamaged bool
	// Resources may be nil.
	Resources ResourceTarget
}

// ResourceTarget is a store outside the log directories that gets the resources of a backup.
type ResourceTarget interface {
	// Check returns why the cluster with this id cannot be restored there. It changes nothing.
	Check(ctx context.Context, clusterID string) error
	// Apply can be repeated.
	Apply(ctx context.Context, m Manifests) error
}

// Manifests are the resource files of a backup.
type Manifests struct {
	// OfCluster says that kaas wrote them from a cluster's resources. A standalone broker's are the user's.
	OfCluster bool
	ByPath    map[string][]byte
	// Trash has the entries of the trash.
	Trash [][]byte
}
