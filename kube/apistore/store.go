package apistore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"kaas/kube/client"
	"kaas/kube/prefixes"
	"kaas/meta"
	"kaas/meta/config"
)

// Options configure a Store.
type Options struct {
	Client *client.Client
	// Config gives the keys kubernetes.* and admin.argocd.*.
	Config *config.Broker
	Logger *slog.Logger
}

// Store implements meta.ResourceStore.
type Store struct {
	meta.NoHistory // a broker's cache keeps the history

	api    rest.Interface
	config *config.Broker
	logger *slog.Logger
	scope  scope

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu sync.Mutex
	// +checklocks:mu
	caches map[meta.Kind]*kindCache
	// +checklocks:mu
	endWatchesAtGaps bool
}

var (
	_ meta.ResourceStore = (*Store)(nil)

	errClosed = fmt.Errorf("%w: it is closed", meta.ErrUnavailable)
)

// Open returns a store without contacting the API server.
func Open(o Options) (*Store, error) {
	rule, err := prefixes.New(o.Config, o.Client.Namespace)
	if err != nil {
		return nil, err
	}
	// The dynamic client is not used: it would build a tree of maps for every object.
	api, err := rest.UnversionedRESTClientForConfigAndClient(dynamic.ConfigFor(o.Client.Config), o.Client.HTTP)
	if err != nil {
		return nil, fmt.Errorf("cannot set up the Kubernetes resource store: %w", err)
	}
	s := &Store{
		api: api, config: o.Config, logger: o.Logger,
		scope: scope{cluster: o.Config.KubernetesClusterName, namespace: o.Client.Namespace, others: o.Config.KubernetesWatchNamespaces, rule: rule},
	}
	s.init()
	return s, nil
}

func (s *Store) init() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.caches = make(map[meta.Kind]*kindCache)
	s.ctx, s.cancel = context.WithCancel(context.Background())
}

// Close ends the reflectors and all watches. It always returns nil.
func (s *Store) Close() error {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
	return nil
}

// cacheOf returns the cache of a kind, and starts it on first use.
func (s *Store) cacheOf(kind meta.Kind) (*kindCache, error) {
	if plural(kind) == "" {
		return nil, fmt.Errorf("kind %q: %w", kind, meta.ErrInvalid)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, errClosed
	}
	c := s.caches[kind]
	if c == nil {
		c = newKindCache(kind, s.scope.namespacesOf(kind))
		c.endWatchesAtGaps = s.endWatchesAtGaps
		c.rule = backlogRule{ownNamespace: s.scope.namespace, everyACLRestricts: s.config.AllowEveryoneIfNoACLFound}
		s.caches[kind] = c
		for _, namespace := range s.scope.namespacesOf(kind) {
			s.running.Go((&source{store: s, cache: c, kind: kind, namespace: namespace}).run)
		}
	}
	return c, nil
}

// startedCache returns nil if nobody has listed or watched the kind.
func (s *Store) startedCache(kind meta.Kind) *kindCache {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.caches[kind]
}

// Get implements meta.ResourceStore. It asks the API server.
func (s *Store) Get(ctx context.Context, kind meta.Kind, name string) (meta.Object, error) {
	at, err := s.existing(kind, name)
	if err != nil {
		return nil, err
	}
	return s.get(ctx, at)
}

func (s *Store) get(ctx context.Context, at location) (meta.Object, error) {
	var cached meta.Object // read first: an object that is cached later may be newer than the response
	c := s.startedCache(at.kind)
	if c != nil {
		cached = c.lookup(s.scope.storeName(at.namespace, at.name))
	}
	found, err := s.do(ctx, at, s.api.Get().AbsPath(at.path()))
	if errors.Is(err, meta.ErrNotFound) || err == nil && !found.ours {
		if cached != nil {
			c.expectGone(cached.Meta())
		}
		return nil, fmt.Errorf("%s: %w", at, meta.ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	return found.object, nil
}

// List implements meta.ResourceStore. A caller that acts on the absence of an object uses ListSeen.
func (s *Store) List(ctx context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	objects, _, revision, err := s.ListSeen(ctx, kind)
	return objects, revision, err
}

func (s *Store) currentCache(ctx context.Context, kind meta.Kind) (*kindCache, error) {
	c, err := s.cacheOf(kind)
	if err != nil {
		return nil, err
	}
	return c, c.awaitCurrent(ctx, s.ctx.Done())
}

// Locate returns the namespace and name in Kubernetes of an object that came from the store.
func (s *Store) Locate(object meta.Object) (namespace, name string) {
	return s.scope.split(object.Meta().Name)
}
