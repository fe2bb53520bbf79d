// Package membucket has a bucket in memory, for tests.
package membucket

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"kaas/internal/objstore"
)

// Store is an objstore.Store. Its zero value is empty.
type Store struct {
	// Clock gives the objects their times; nil means time.Now. Set it before the first call.
	Clock func() time.Time

	mu sync.Mutex
	// +checklocks:mu
	objects map[string]memoryObject
}

type memoryObject struct {
	content  []byte
	modified time.Time
}

// Clone returns a store with the objects that m has now.
func (m *Store) Clone() *Store {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Store{Clock: m.Clock, objects: maps.Clone(m.objects)}
}

func (m *Store) String() string { return "s3://memory" }

// Put implements objstore.Store.
func (m *Store) Put(ctx context.Context, key string, body io.ReaderAt, sizeBytes int64) error {
	o := memoryObject{make([]byte, sizeBytes), time.Now()}
	if _, err := io.ReadFull(io.NewSectionReader(body, 0, sizeBytes), o.content); err != nil || ctx.Err() != nil {
		return cmp.Or(err, context.Cause(ctx))
	}
	if m.Clock != nil {
		o.modified = m.Clock()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.objects == nil {
		m.objects = map[string]memoryObject{}
	}
	m.objects[key] = o
	return nil
}

// Get implements objstore.Store.
func (m *Store) Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o, found := m.objects[key]
	if sizeBytes == objstore.Whole {
		sizeBytes = max(int64(len(o.content))-at, 0)
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case !found:
		return nil, fmt.Errorf("%s/%s: %w", m, key, objstore.ErrNotFound)
	case at+sizeBytes > int64(len(o.content)):
		return nil, fmt.Errorf("%s/%s: %w", m, key, objstore.ErrShort)
	}
	return io.NopCloser(bytes.NewReader(o.content[at : at+sizeBytes])), nil
}

// List implements objstore.Store.
func (m *Store) List(ctx context.Context, prefix, after string) (found []objstore.Object, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, o := range m.objects {
		if strings.HasPrefix(key, prefix) && key > after {
			found = append(found, objstore.Object{Key: key, SizeBytes: int64(len(o.content)), Modified: o.modified})
		}
	}
	slices.SortFunc(found, func(a, b objstore.Object) int { return cmp.Compare(a.Key, b.Key) })
	return found, context.Cause(ctx)
}

// Delete implements objstore.Store.
func (m *Store) Delete(ctx context.Context, keys []string) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range keys {
		delete(m.objects, key)
	}
	return nil
}
