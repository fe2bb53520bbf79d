package service

import (
	"context"
	"runtime"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"kaas/internal/base/budget"
	"kaas/internal/base/limits"
	"kaas/internal/base/sizetext"
	"kaas/internal/registry/format"
	"kaas/internal/registry/state"
)

const (
	// SmallRequestBytes is the size of a body that needs no admission. The limit of connections
	// bounds those.
	SmallRequestBytes = 32 << 10
	// requestCopies is how often a schema is in memory on its way from a body to a record.
	requestCopies = 6
	// parserBytes is about the most that the parsers' own limits let one of them keep.
	parserBytes = 64 << 20
	// versionBytes is at least what the image keeps for a version, beside its content.
	versionBytes = 2 << 10
)

// memory divides the registry's share. The image may grow until only the room for the cache and for
// requests is left. So a full registry still answers lookups and deletions.
type memory struct {
	share      *budget.Share
	cacheBytes int64
	// bodies bounds the bytes of large requests in progress.
	bodies     *semaphore.Weighted
	imageBytes atomic.Int64
}

func newMemory(share *budget.Share) *memory {
	planned := share.PlannedBytes()
	bodyBytes := min(max(planned/2/requestCopies, limits.RegistryRequestBytes), 8*limits.RegistryRequestBytes)
	return &memory{share: share, cacheBytes: min(planned/4, 64<<20), bodies: semaphore.NewWeighted(bodyBytes)}
}

// workers leaves at least half of the processors to the event loops.
func (m *memory) workers() int {
	byMemory := m.share.PlannedBytes() / parserBytes
	return int(max(min(byMemory, int64(runtime.GOMAXPROCS(0)/2), 4), 1))
}

// parsingBytes estimates what a parser keeps for texts of this size.
func parsingBytes(t format.Type, textBytes int64) int64 {
	textBytes = min(textBytes, limits.RegistrySchemaBytes)
	if t == format.Protobuf {
		return min(128*textBytes, parserBytes)
	}
	return 32 * textBytes
}

// admitText refuses a text in a request that could not be parsed even with an empty share. Stored
// schemas are always parsed.
func (m *memory) admitText(t format.Type, text string) error {
	bytes := parsingBytes(t, int64(len(text)))
	if bytes <= m.share.LimitBytes() || len(text) > limits.RegistrySchemaBytes {
		return nil // The parser names the limit that more memory does not lift.
	}
	m.share.CountRefusal()
	return refuse(state.CodeTooLarge, "A schema of %d bytes can take %s to parse, and the schema registry may use %s. "+
		"Split the schema, or give the broker more memory.",
		len(text), sizetext.MiB(bytes), sizetext.MiB(m.share.LimitBytes()))
}

// countImage only reads, unless the image has changed.
func (m *memory) countImage(image *state.Image) {
	if m.imageBytes.Load() == image.Bytes() {
		return
	}
	growth := image.Bytes() - m.imageBytes.Swap(image.Bytes())
	if growth > 0 {
		m.share.Take(growth)
	} else {
		m.share.Release(-growth)
	}
}

// admit refuses to let the image grow beyond its part of the share.
func (m *memory) admit(image *state.Image, bytes int64) error {
	limitBytes := m.share.LimitBytes() - m.share.PlannedBytes()/2
	if image.Bytes()+versionBytes+bytes <= limitBytes {
		return nil
	}
	m.share.CountRefusal()
	return refuse(state.CodeStorage, "The schema registry has no memory for this: it holds %d bytes, and may "+
		"hold %d. Delete unused subjects permanently, or give the broker more memory.", image.Bytes(), limitBytes)
}

// AdmitRequest waits until a request body of this size may be in memory, which is at most
// limits.RegistryRequestBytes. The caller calls release when it has answered.
func (s *Service) AdmitRequest(ctx context.Context, bodyBytes int64) (release func(), err error) {
	m := s.memory
	var weight int64
	if bodyBytes > SmallRequestBytes {
		weight = bodyBytes
		ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
		defer cancel()
		if err := m.bodies.Acquire(ctx, weight); err != nil {
			return nil, unavailable(err)
		}
	}
	m.share.TakeWork(requestCopies * bodyBytes)
	return func() {
		m.share.ReleaseWork(requestCopies * bodyBytes)
		m.bodies.Release(weight)
	}, nil
}
