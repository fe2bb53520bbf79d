package server

import (
	"context"
	"log/slog"

	"kaas/auth"
	"kaas/auth/expiry"
	"kaas/cluster/assignment"
	"kaas/internal/objstore"
	"kaas/kube/cache"
	"kaas/meta/config"
	"kaas/meta/lineage"
	"kaas/obs"
)

// Each service in this file needs a large SDK. The program passes them in, because whatever this
// package imports is linked into every test that uses kaastest.

// Kubernetes is what a broker in cluster mode needs of the API server.
type Kubernetes interface {
	Namespace() string
	// OpenResources opens the store of custom resources, and registers the client's metrics.
	OpenResources(*obs.Registry) (cache.RemoteStore, error)
	// Certificates returns a function that lists those of the client.
	Certificates() func() []expiry.Certificate
	// UserKeys reads the SCRAM keys that the operator derives, and keeps a copy in file.
	UserKeys(file string) auth.DerivedKeys
	// ExpectedCluster returns what the Leases remember of the cluster's volumes.
	ExpectedCluster(context.Context) (lineage.Cluster, error)
	// ForgetCommand returns the command with which a user deletes those Leases.
	ForgetCommand() string
	// VetEmptyVolume returns a function that fails while the topics show that the cluster has run
	// before, and the user has not given its volume up. stop releases what vet holds.
	VetEmptyVolume() (vet func(context.Context) error, stop func(), _ error)
	// AwaitNodeID returns when no other process runs with this broker's node.id.
	AwaitNodeID(ctx context.Context, log assignment.Log, waiting func(reason string)) error
	// StartLease does not wait for the API server.
	StartLease(assignment.LeaseOptions) assignment.Lease
}

// BucketOpener returns the store at a URL, for a process with that much memory. It makes no request.
type BucketOpener func(url objstore.URL, memoryLimitBytes int64) objstore.Store

// Profiler applies the profiling.* keys to the process. The labels go on the profiles it pushes.
type Profiler func(cfg *config.Broker, labels map[string]string, logger *slog.Logger) (stop func(), err error)
