package server

import (
	"context"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/cluster/controller"
	"kaas/cluster/trash"
	"kaas/kube/cache"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/capacity"
)

// mode is everything that differs between the ways to run a broker. Each mode has one file.
// Cluster mode also has an incarnation, on which the steps of membership.go depend.
type mode interface {
	// logDirs returns where the log store keeps partitions.
	logDirs() (dirs []string, inMemory bool)
	// prepareStore makes the directories ready for the log store, and completes its options.
	prepareStore(ctx context.Context, s *Server, options *logstore.Options) error
	// openResources opens the resource store and adds its stop steps to s. The log store is open.
	openResources(ctx context.Context, s *Server) (resourceSetup, error)
	// runsReconcilers reports whether the broker's process writes the status of resources.
	runsReconcilers() bool
	// openUsers loads the users. It is called after openResources.
	openUsers(context.Context, auth.DirectoryOptions) (*auth.Directory, error)
	// readyAttributes are added to the "ready" log line.
	readyAttributes() []any
}

// resourceSetup is a mode's resource store and the rules for creating and removing topics.
// Only resources is required.
type resourceSetup struct {
	// backend is where admin requests write.
	backend change.Backend
	// capacity is set by countResources, in every mode.
	capacity *capacity.Ledger

	resources meta.ResourceStore
	// cache is the same as resources in cluster mode, and nil in the others.
	cache *cache.Cache
	// adminResources is the remote store for admin requests, if resources is a cache of it.
	adminResources meta.ResourceStore
	// wantedTopics are the topics that the controller places. Only cluster mode sets it.
	wantedTopics controller.Topics
	// brokerStarted is called when the broker serves the topics of its first list.
	brokerStarted func(context.Context)
	// networkStarted is called when the listeners are open.
	networkStarted func()
	// explainUnclaimed adds to the reason why a broker with unclaimed data is not ready.
	explainUnclaimed func(reason string) string
	// trash keeps topics whose resource disappeared without a DeleteTopics request.
	trash *trash.Bin
	// vetRemoval returns an error if a topic must not move to the trash.
	vetRemoval func(*meta.KafkaTopic) error
	// checkAutoCreation returns an error if clients must not auto-create a topic.
	checkAutoCreation func(topic string) error
}

func chooseMode(o Options) mode {
	switch {
	case o.Config.Dev:
		return devMode{config: o.Config}
	case o.Kubernetes != nil:
		return &clusterMode{config: o.Config, client: o.Kubernetes, restarted: o.Restarted}
	}
	return &standaloneMode{config: o.Config, forced: o.ForceStandalone}
}
