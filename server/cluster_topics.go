package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"kaas/admin/change"
	"kaas/cluster/assignment"
	"kaas/cluster/controller"
	"kaas/cluster/lifecycle"
	"kaas/cluster/sharedvolume"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/cache"
	"kaas/kube/filestore"
	"kaas/kube/prefixes"
	"kaas/logstore/layout"
	"kaas/meta"
)

// resourceCacheStartWait is how long a start with a cache waits for the API server before it opens its
// listeners. Within it, a user that was revoked while the broker was down never gets in.
const resourceCacheStartWait = 2 * time.Second

const scramKeysName = "scram-keys.json"

// clusterTopics are the resource cache and the removal of topics. The zero value is a
// controller.Topics that wants nothing until open has run.
type clusterTopics struct {
	cache atomic.Pointer[cache.Cache]
	// hint explains the start to somebody whose pod sets MY_POD_NAME for another purpose.
	hint string
}

// topicsOptions are what clusterTopics needs of cluster mode.
type topicsOptions struct {
	pool       *sharedvolume.Pool
	self       *sharedvolume.Incarnation
	upstream   cache.RemoteStore
	namespace  string
	prefixes   *prefixes.Rule
	checkWrite func(meta.Object) error
	// changed is told that WantedTopics has a new result. It must not block.
	changed func()
}

// open sets all fields of the result but networkStarted. The log store is open.
func (t *clusterTopics) open(ctx context.Context, s *Server, o topicsOptions) (resourceSetup, error) {
	home := o.pool.Home().Path
	inheritCache(s, o)
	t.noteStandaloneData(s, filepath.Join(home, layout.ResourcesName), o.self.CacheDir)
	removals := lifecycle.New(lifecycle.Options{
		Log: o.pool.Log(), Self: o.self.ID, NodeID: s.config.NodeID, Store: s.store, Pool: o.pool,
		Trash:       lifecycle.TrashDir(home),
		RetentionMs: s.config.TopicTrashRetentionMs, Logger: s.logger, Clock: time.Now,
	})
	if err := removals.ImportTrash(ctx); err != nil {
		return resourceSetup{}, fmt.Errorf("the trash of standalone mode: %w", err)
	}
	vetRemoval := func(topic *meta.KafkaTopic) error { return change.VetRemoval(s.config, &s.policies, topic) }
	o.upstream.EndWatchesAtGaps()
	cache, err := cache.Open(cache.Options{
		Upstream: o.upstream, Volume: removals, Logger: s.logger, Clock: time.Now,
		FS: vfs.OS, Dir: o.self.CacheDir, Namespace: o.namespace, Cluster: s.config.KubernetesClusterName, NodeID: s.config.NodeID,
		VetRemoval: vetRemoval, ApplyConfigs: s.applyConfigStatus, DefaultsChanged: s.brokerConfigChanged,
		TopicsChanged:     func() { removals.TopicsChanged(); o.changed() },
		StandaloneConfigs: func() ([]*meta.KafkaBrokerConfig, error) { return standaloneBrokerConfigs(home) },

		InternalTopicsMayGrow: s.config.ControllerUnstableAllowInternalCoordinatorPartitionIncrease,
		ListSeen:              o.upstream.ListSeen,
		Predates:              o.upstream.Predates,
		LostTopics:            removals.LostTopics,
		KeptTopics:            removals.KeptTopics,
		Survivor:              o.upstream.Survivor,
		SaveMissing:           newMissingSaver(home, o.self.CacheDir, s.logger).save,
		IsController:          func() bool { return o.pool.Log().Current().Controller == s.config.NodeID },
		Prefixes:              o.prefixes,
		NameOf: func(id meta.UUID) string {
			if topic := o.pool.Log().Current().Topics[id]; topic != nil {
				return topic.Name
			}
			return ""
		},
	})
	if err != nil {
		return resourceSetup{}, err
	}
	s.onStop("the resource cache", bounded(limits.StopStepTimeout, cache.Close))
	s.health.Probe("kubernetes", func() string { return t.withHint(cache.Waiting()) })
	if err := cache.Fill(ctx); err != nil {
		return resourceSetup{}, err
	}
	t.cache.Store(cache)
	o.changed()
	follow := func(ctx context.Context) {
		removals.Start(cache, s.broker.Removals())
		s.onStop("the removal of topics", bounded(limits.StopStepTimeout, func() error { removals.Stop(); return nil }))
		ctx, cancel := context.WithTimeout(ctx, resourceCacheStartWait)
		defer cancel()
		cache.Follow(ctx)
	}
	return resourceSetup{
		resources: cache, cache: cache, adminResources: cache.Live(),
		backend: change.Kubernetes{
			Storage: change.Storage{Store: cache.Live(), Trash: removals, CheckWrite: o.checkWrite}, OwnNamespace: o.namespace,
		},
		vetRemoval: vetRemoval, brokerStarted: follow, explainUnclaimed: t.withHint,
	}, nil
}

// WantedTopics implements controller.Topics. Before its first list the cache may have topics that
// were deleted long ago.
func (t *clusterTopics) WantedTopics() (wanted []controller.WantedTopic) {
	cache := t.cache.Load()
	if cache == nil || !cache.Confirmed() {
		return nil
	}
	topics := cache.Topics()
	wanted = slices.Grow(wanted, len(topics))
	for _, topic := range topics {
		status := &topic.Status
		wanted = append(wanted, controller.WantedTopic{ID: status.TopicID, Name: status.TopicName, Partitions: status.PartitionCount, Volumes: status.Storage.Volumes})
	}
	return wanted
}

// inheritCache lets a new incarnation start without the API server. It copies the cache of its
// node's last incarnation, which may have removals that are not in the log yet, or else another's.
func inheritCache(s *Server, o topicsOptions) {
	if o.self.Resumed || cache.Exists(vfs.OS, o.self.CacheDir) {
		return
	}
	rank := func(i *assignment.Incarnation) int {
		switch {
		case i.NodeID == s.config.NodeID:
			return 0
		case i.Live():
			return 1
		}
		return 2
	}
	others := slices.SortedFunc(maps.Values(o.pool.Log().Current().Incarnations), func(a, b *assignment.Incarnation) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.ID, a.ID))
	})
	for _, other := range others {
		dir, _ := o.pool.Dir("", other.ID)
		from := filepath.Join(dir, layout.KubernetesName)
		copied, err := cache.Inherit(vfs.OS, o.self.CacheDir, from, scramKeysName)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.logger.Warn("the resource cache of another incarnation cannot be copied", "dir", from, "error", err)
		}
		if copied {
			return
		}
	}
}

func (t *clusterTopics) noteStandaloneData(s *Server, manifests, cacheDir string) {
	if _, err := os.Stat(manifests); err != nil {
		return
	}
	t.hint = fmt.Sprintf("This directory was used in standalone mode, and cluster mode does not read %s. "+
		"Apply those manifests to move in. To stay standalone, add --standalone or unset MY_POD_NAME", manifests)
	if !cache.Exists(vfs.OS, cacheDir) {
		s.logger.Warn("starting in cluster mode; records without a KafkaTopic are kept and not served", slog.String("note", t.hint))
	}
}

func (t *clusterTopics) withHint(reason string) string {
	if reason == "" || t.hint == "" {
		return reason
	}
	return reason + ". " + t.hint
}

// exportTrash keeps the trash of a cluster whose volumes are about to return to standalone mode. If
// they stay a cluster's, its controller removes the files again.
func exportTrash(logDirs []string, logger *slog.Logger) error {
	pool, err := sharedvolume.Attach(logDirs, logger)
	if err != nil { // a migration that a crash has interrupted has done this already
		logger.Warn("the cluster's trash cannot be read; partitions without an entry are kept", "error", err)
	}
	if pool == nil {
		return nil
	}
	return errors.Join(lifecycle.ExportTrash(pool.Log().Current(), lifecycle.TrashDir(pool.Home().Path)), pool.Close())
}

// standaloneBrokerConfigs returns the broker configurations that were last in effect in standalone mode.
func standaloneBrokerConfigs(home string) (configs []*meta.KafkaBrokerConfig, err error) {
	for _, name := range []string{layout.ResourcesName, layout.LocalResourcesName} {
		found, readErr := filestore.LastBrokerConfigs(filepath.Join(home, name))
		configs, err = append(configs, found...), errors.Join(err, readErr)
	}
	return configs, err
}
