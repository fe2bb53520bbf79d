package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"

	"kaas/auth"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/kube/cache"
	"kaas/kube/prefixes"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/meta/lineage"
	"kaas/obs"
)

// errInitialUsers refuses KAFKA_CLIENT_USERS, which would put the keys of a password into a spec.
var errInitialUsers = errors.New("KAFKA_CLIENT_USERS is not supported in cluster mode: " +
	"unset it, and create a KafkaUser whose spec.authentication.password names a Secret")

// clusterMode takes its resources from the Kubernetes API, where the operator writes their status.
type clusterMode struct {
	config *config.Broker
	client Kubernetes
	// restarted is Options.Restarted.
	restarted bool
	// testStore replaces the store over client.
	testStore cache.RemoteStore
	// testExpected is what Server.testLeases remember.
	testExpected lineage.Cluster

	// incarnation is set by prepareStore. It has the pool, the assignment log and this broker's id in it.
	incarnation *incarnation
	topics      clusterTopics
	// prefixes is set by prepareStore, before it touches the volume.
	prefixes *prefixes.Rule
}

func (m *clusterMode) logDirs() (dirs []string, inMemory bool) { return m.config.LogDirs, false }

func (m *clusterMode) openResources(ctx context.Context, s *Server) (_ resourceSetup, err error) {
	if len(m.config.InitialUsers) > 0 {
		return resourceSetup{}, errInitialUsers
	}
	store, err := m.openStore(s)
	if err != nil {
		return resourceSetup{}, err
	}
	setup, err := m.topics.open(ctx, s, topicsOptions{
		pool: m.incarnation.pool, self: m.incarnation.Incarnation, upstream: store, namespace: m.client.Namespace(), changed: s.wantedTopicsChanged,
		prefixes: m.prefixes, checkWrite: m.checkWrite,
	})
	setup.wantedTopics, setup.networkStarted = &m.topics, func() { m.startBackground(s, store) }
	return setup, err
}

func (m *clusterMode) openStore(s *Server) (cache.RemoteStore, error) {
	if m.testStore != nil {
		return m.testStore, nil
	}
	store, err := m.client.OpenResources(s.registry)
	if err != nil {
		return nil, err
	}
	s.onStop("the resource store", func(context.Context) error { store.Close(); return nil })
	return store, nil
}

func (m *clusterMode) startBackground(s *Server, store cache.RemoteStore) {
	stop := store.ReportRefusedSchemas(s.appliesManifests)
	s.onStop("the status of refused schemas", func(context.Context) error { stop(); return nil })
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { createInternalTopics(ctx, s) })
	s.onStop("the creation of internal topics", func(context.Context) error { cancel(); running.Wait(); return nil })
}

// createInternalTopics does not leave them to their first use, when the API server or the operator
// may be away.
func createInternalTopics(ctx context.Context, s *Server) {
	warnings := obs.Limited{Every: limits.ResourceCacheWarningInterval}
	for {
		err := s.broker.CreateInternalResources(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		warnings.Warn(s.logger, "the internal topics cannot be created; groups and transactions wait for them", "error", err)
		if !clock.Sleep(ctx, limits.ResourceCacheRetry) {
			return
		}
	}
}

func (*clusterMode) runsReconcilers() bool { return false }

func (m *clusterMode) openUsers(ctx context.Context, options auth.DirectoryOptions) (*auth.Directory, error) {
	options.Keys = m.client.UserKeys(filepath.Join(m.incarnation.CacheDir, scramKeysName))
	users, err := auth.StartDirectory(ctx, options)
	if err != nil {
		return nil, fmt.Errorf("users: %w", err)
	}
	return users, nil
}

func (m *clusterMode) readyAttributes() []any {
	return []any{slog.String("namespace", m.client.Namespace()), slog.String("cluster", m.config.KubernetesCluster())}
}

// applyConfigStatus puts in effect what the status of configuration resources says.
func (s *Server) applyConfigStatus(kind meta.Kind, objects []meta.Object) {
	if kind == meta.KindBrokerConfig {
		var layers [2]map[string]string
		for i, id := range []*int32{nil, &s.config.NodeID} {
			if holder := meta.BrokerConfigFor(objects, id); holder != nil {
				layers[i] = holder.Status.Config
			}
		}
		if err := s.config.SetDynamic(layers[0], layers[1]); err != nil {
			s.logger.Warn("part of the dynamic broker configuration cannot be applied", slog.Any("error", err))
		}
		return
	}
	byName := map[string][]meta.Object{}
	for _, object := range objects {
		name := object.(*meta.KafkaConfig).KafkaName()
		byName[name] = append(byName[name], object)
	}
	configs := meta.NamedConfigs{}
	for name, claims := range byName {
		if values := meta.ConfigFor(claims, name).Status.Config; len(values) > 0 {
			configs[name] = values
		}
	}
	if kind == meta.KindQuota {
		s.applyQuotas(configs)
		return
	}
	s.images.SetConfigs(kind, configs)
}
