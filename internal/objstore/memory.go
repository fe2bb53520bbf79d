package objstore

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
)

// Op is a kind of request.
type Op string

// The requests of a Store.
const (
	OpPut    Op = "put"
	OpGet    Op = "get"
	OpList   Op = "list"
	OpDelete Op = "delete"
)

// Memory is a Store for tests. Its zero value is empty.
type Memory struct {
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
func (m *Memory) Clone() *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Memory{Clock: m.Clock, objects: maps.Clone(m.objects)}
}

func (m *Memory) String() string { return "s3://memory" }

// Put implements Store.
func (m *Memory) Put(ctx context.Context, key string, body io.ReaderAt, sizeBytes int64) error {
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

// Get implements Store.
func (m *Memory) Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o, found := m.objects[key]
	if sizeBytes == Whole {
		sizeBytes = max(int64(len(o.content))-at, 0)
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case !found:
		return nil, fmt.Errorf("%s/%s: %w", m, key, ErrNotFound)
	case at+sizeBytes > int64(len(o.content)):
		return nil, fmt.Errorf("%s/%s: %w", m, key, ErrShort)
	}
	return io.NopCloser(bytes.NewReader(o.content[at : at+sizeBytes])), nil
}

// List implements Store.
func (m *Memory) List(ctx context.Context, prefix, after string) (found []Object, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, o := range m.objects {
		if strings.HasPrefix(key, prefix) && key > after {
			found = append(found, Object{key, int64(len(o.content)), o.modified})
		}
	}
	slices.SortFunc(found, func(a, b Object) int { return cmp.Compare(a.Key, b.Key) })
	return found, context.Cause(ctx)
}

// Delete implements Store.
func (m *Memory) Delete(ctx context.Context, keys []string) error {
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
