package registry

import (
	"net/http"
	"sync/atomic"

	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/text"
	"kaas/internal/transfer"
	"kaas/registry/format"
	"kaas/registry/state"
)

const (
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
	uploads    *transfer.Uploads
	// changes has the registrations that are larger than their requests, until they are committed.
	changes *transfer.Pool
	// responses has what is being sent and is not in the image.
	responses  *transfer.Pool
	imageBytes atomic.Int64
	// removedBytes is the sum of all that the image has shrunk by.
	removedBytes atomic.Int64
}

func newMemory(share *budget.Share) *memory {
	planned := share.PlannedBytes()
	return &memory{
		share:      share,
		cacheBytes: min(planned/4, 64<<20),
		uploads: transfer.NewUploads(share, transfer.UploadLimits{
			BodyBytes: limits.RegistryRequestBytes, Copies: requestCopies,
			PoolBytes: planned, Wait: limits.RegistryRequestTime,
		}),
		changes:   transfer.NewPool(share, planned/4),
		responses: transfer.NewPool(share, planned),
	}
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
func (m *memory) admitText(t format.Type, content string) error {
	bytes := parsingBytes(t, int64(len(content)))
	if bytes <= m.share.LimitBytes() || len(content) > limits.RegistrySchemaBytes {
		return nil // The parser names the limit that more memory does not lift.
	}
	m.share.CountRefusal()
	return refuse(state.CodeTooLarge, "A schema of %d bytes can take %s to parse, and the schema registry may use %s. "+
		"Split the schema, or give the broker more memory.",
		len(content), text.SizeUpToMiB(bytes), text.SizeUpToMiB(m.share.LimitBytes()))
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
		m.removedBytes.Add(-growth)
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

// ReadBody is transfer.Uploads.Read in the registry's memory. The caller releases the body's memory
// before it sends the response.
func (s *Service) ReadBody(w http.ResponseWriter, r *http.Request) ([]byte, *transfer.Hold, error) {
	return s.memory.uploads.Read(w, r)
}
