package storetest_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"

	"kaas/internal/testkit/storetest"
	"kaas/internal/testkit/testutil"
	"kaas/kube/filestore"
	"kaas/meta"
)

// laggingStore answers each Get and List with what the previous call should have returned, like a
// cache that is behind.
type laggingStore struct {
	meta.ResourceStore
	start string // the revision of the empty store

	mu      sync.Mutex
	objects map[[2]string]meta.Object
	lists   map[meta.Kind]list
}

type list struct {
	objects  []meta.Object
	revision string
}

func (s *laggingStore) Get(ctx context.Context, kind meta.Kind, name string) (meta.Object, error) {
	current, err := s.ResourceStore.Get(ctx, kind, name)
	if ctx.Err() != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key := [2]string{string(kind), name}
	previous := s.objects[key]
	if s.objects[key] = current; previous == nil {
		return nil, meta.ErrNotFound
	}
	return previous, nil
}

func (s *laggingStore) List(ctx context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	objects, revision, err := s.ResourceStore.List(ctx, kind)
	if err != nil {
		return nil, "", err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	previous, ok := s.lists[kind]
	if s.lists[kind] = (list{objects, revision}); !ok {
		return nil, s.start, nil
	}
	return previous.objects, previous.revision, nil
}

// The suite must not come to depend on reads that see a write at once.
func TestSuiteAllowsLaggingReads(t *testing.T) {
	t.Parallel()
	storetest.Run(t, func(t *testing.T) meta.ResourceStore {
		files, err := filestore.Open(filestore.Options{Dir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), NoNotify: true})
		testutil.Must(t, err)
		t.Cleanup(func() { testutil.Must(t, files.Close()) })
		_, start, err := files.List(t.Context(), meta.KindTopic)
		testutil.Must(t, err)
		return &laggingStore{ResourceStore: files, start: start, objects: map[[2]string]meta.Object{}, lists: map[meta.Kind]list{}}
	})
}
