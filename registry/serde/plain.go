package serde

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"sync"
	"time"

	"kaas/registry/framing"
)

const (
	// longBytes is the size of what Java's LongSerializer writes.
	longBytes = 8
	// missesPerRange is the number of unknown ids after which a range is skipped for registryRetry.
	missesPerRange = 4
)

// ErrPlain says that bytes only look as if they began with a schema's id. It is no failure.
var ErrPlain = errors.New("the bytes have no schema")

// idRange is a group of ids that are probably all real or all accidental. A registry counts its ids
// up, so numbers of another magnitude say nothing about them.
type idRange struct {
	subject string
	isLong  bool
	idBits  int
}

// misses counts recent requests for ids that the registry did not know.
type misses struct {
	mu sync.Mutex
	// +checklocks:mu
	counts map[idRange]int
	// +checklocks:mu
	since time.Time
}

func (m *misses) add(ids idRange) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.since) > registryRetry { // registryFailurePause bounds the entries until then
		m.counts = map[idRange]int{}
		m.since = time.Now()
	}
	m.counts[ids]++
}

func (m *misses) tooMany(ids idRange) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.counts[ids] >= missesPerRange && time.Since(m.since) <= registryRetry
}

// decodeDoubtful decodes what is often plain binary data: a key, or eight bytes. A long below 2^56
// begins with a zero byte, so its next four bytes look like an id.
func (r *Registry) decodeDoubtful(ctx context.Context, p Part, at address, payload []byte) (Decoded, error) {
	decoded, err := r.decodeUnlessHopeless(ctx, p, at, payload)
	if p.Role != framing.Key || len(p.Data) != longBytes || errors.Is(err, ErrUnavailable) {
		return decoded, err
	}
	// Longs from 2^24 on pass through the real ids, and a few of them fit the values' schema.
	values := Part{Topic: p.Topic, Role: framing.Value}
	if r.latestID(ctx, p) == 0 && (err != nil || r.latestID(ctx, values) == at.id) {
		return Decoded{}, ErrPlain
	}
	return decoded, err
}

func (r *Registry) decodeUnlessHopeless(ctx context.Context, p Part, at address, payload []byte) (Decoded, error) {
	ids := idRange{at.subject, len(p.Data) == longBytes, bits.Len(uint(at.id))}
	needsRequest := r.cached(at, nil) == nil
	if needsRequest && r.misses.tooMany(ids) && r.latestID(ctx, p) != at.id {
		return Decoded{}, fmt.Errorf("schema %v: it was not looked up, because the registry "+
			"did not know the similar ids before it", at)
	}
	decoded, err := r.decodeWith(ctx, p.Viewer, at, payload)
	if needsRequest && errors.Is(err, errNoSchema) {
		r.misses.add(ids)
	}
	return decoded, err
}

// latestID returns the id of the latest schema of the part's subject, or 0 if none can be read.
// The answer is cached and only a hint: a login may be allowed to read ids and not subjects.
func (r *Registry) latestID(ctx context.Context, p Part) int {
	if p.Topic == "" {
		return 0
	}
	found, err := r.schemaAt(ctx, address{subject: p.subject(), version: latest})
	if err != nil {
		return 0
	}
	return found.id
}
