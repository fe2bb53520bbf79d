package state

import (
	"iter"
	"sync/atomic"

	"github.com/google/uuid"
)

// Image is the registry at one offset. It is immutable, and the zero value is empty. Its methods
// take subjects in their Canonical form.
type Image struct {
	subjects tree[string, Subject]
	schemas  table[usedSchema] // by context and id
	contexts tree[string, contextState]
	configs  tree[string, *Config]
	modes    tree[string, Mode]

	// These are indexes of schemas. The number in a key is the id.
	byContent   table[*Schema]
	byGUID      table[*Schema]
	byReference table[*Schema]

	// retired has the sums of permanently deleted schemas, by context and id.
	retired table[Sum]
	// skips has the events for which ids were skipped. New ids are above idFloor.
	skips   tree[string, struct{}]
	idFloor int32
	// losses and accepted are keyed by offset. A loss leaves the first when it enters the second.
	losses   tree[int64, Loss]
	accepted tree[int64, struct{}]

	// See spellings.go.
	spellings tree[string, []string]
	orphans   tree[string, schemaID]

	counts Counts
	bytes  int64
}

// Version is a schema's place in a subject. It is immutable.
type Version struct {
	Subject string
	Number  int32
	Deleted bool
	Schema  *Schema
}

// Subject has the versions of one subject. The zero value has none.
type Subject struct {
	all, live tree[int32, *Version]
	// digest is the sum of the versions' hashes, so it does not depend on their order in the log.
	digest uint64
	count  int
	index  *atomic.Pointer[searchIndex]
}

type usedSchema struct {
	schema *Schema
	uses   table[*Version] // by subject and version
}

type contextState struct {
	// highestID is the highest that was ever seen, and recordedID the one in the NOOP record.
	highestID, recordedID int32
	versions              int
	declared              bool
}

type schemaID struct {
	context string
	id      int32
}

// Loss is a place in the log where records are missing or unreadable.
type Loss struct {
	Offset int64  `json:"offset"`
	Cause  string `json:"cause"`
}

// Bytes estimates the heap that the image keeps.
func (i *Image) Bytes() int64 { return i.bytes }

// Counts are the sizes of an image, for metrics. They include what is soft-deleted.
type Counts struct{ Subjects, Versions, Schemas, Skipped, Unaccepted int64 }

// Counts takes constant time.
func (i *Image) Counts() Counts { return i.counts }

// Subject returns the versions of a subject, which may be none.
func (i *Image) Subject(subject string) Subject { return i.subjects.get(subject) }

// Subjects yields the subjects that begin with a prefix, in the order of their names.
func (i *Image) Subjects(prefix string) iter.Seq2[string, Subject] {
	return withPrefix(i.subjects, prefix)
}

func (s Subject) versions(withDeleted bool) tree[int32, *Version] {
	if withDeleted {
		return s.all
	}
	return s.live
}

// Exists reports whether the subject has a version.
func (s Subject) Exists(withDeleted bool) bool { return !s.versions(withDeleted).isEmpty() }

// Version returns a version, also a soft-deleted one, or nil.
func (s Subject) Version(number int32) *Version { return s.all.get(number) }

// Latest returns the highest version that is not deleted, or nil.
func (s Subject) Latest() *Version { return s.live.last() }

// Versions yields the versions in ascending order.
func (s Subject) Versions(withDeleted bool) iter.Seq[*Version] {
	return values(s.versions(withDeleted).all())
}

// Backward yields the versions in descending order.
func (s Subject) Backward(withDeleted bool) iter.Seq[*Version] {
	return s.versions(withDeleted).backward()
}

func values[K, V any](entries iter.Seq2[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, value := range entries {
			if !yield(value) {
				return
			}
		}
	}
}

// Latest stands for the highest version that is not deleted.
const Latest = -1

// NoSubject is the refusal for a subject that does not exist.
func NoSubject(subject string) *Refusal {
	return refuse(CodeNoSubject, "Subject '%s' not found.", subject)
}

// NoVersion is the refusal for a version that does not exist.
func NoVersion(subject string, number int32) *Refusal {
	return refuse(CodeNoVersion, "Version %d not found. Subject '%s' does not have it.", number, subject)
}

// Version returns a version by its number, or Latest. With withDeleted, Latest is a soft-deleted
// version if the subject has no others.
func (i *Image) Version(subject string, number int32, withDeleted bool) (*Version, *Refusal) {
	s := i.Subject(subject)
	if !s.Exists(withDeleted) {
		return nil, NoSubject(subject)
	}
	if number == Latest {
		return s.versions(!s.Exists(false)).last(), nil
	}
	if version := s.versions(withDeleted).get(number); version != nil {
		return version, nil
	}
	return nil, NoVersion(subject, number)
}

// Schema returns the schema with an id, or nil. It exists while a version has it, even a
// soft-deleted one.
func (i *Image) Schema(context string, id int32) *Schema {
	return i.schemas.row(context).get(id).schema
}

// Uses yields the versions that have a schema, in the order of subject and version.
func (i *Image) Uses(s *Schema) iter.Seq[*Version] {
	return i.schemas.row(s.Context).get(s.ID).uses.withPrefix("")
}

// Use returns the lowest version of a subject that has an id, or nil.
func (i *Image) Use(subject string, id int32) *Version {
	for version := range i.usesIn(subject, id) {
		return version
	}
	return nil
}

func (i *Image) usesIn(subject string, id int32) iter.Seq[*Version] {
	return values(i.schemas.row(ContextOf(subject)).get(id).uses.row(subject).all())
}

// SchemasWithGUID yields the ids of one content, beginning with the default context. Those that
// have another GUID of their own, and that records may still name by this one, come last.
func (i *Image) SchemasWithGUID(guid uuid.UUID) iter.Seq[*Schema] {
	return func(yield func(*Schema) bool) {
		for _, isOwn := range [...]bool{true, false} {
			for s := range i.byGUID.withPrefix(string(guid[:])) {
				if (s.GUID == guid) == isOwn && !yield(s) {
					return
				}
			}
		}
	}
}

// schemaWith returns the highest id of a context that has this content, or nil.
func (i *Image) schemaWith(context string, sum Sum) (found *Schema) {
	for s := range i.byContent.withPrefix(contentKey(context, string(sum[:]))) {
		if s.Context == context && s.sum == sum {
			found = s
		}
	}
	return found
}

// SchemasWithIdentity yields the schemas of a context that were registered with an identity.
func (i *Image) SchemasWithIdentity(context, identity string) iter.Seq[*Schema] {
	return func(yield func(*Schema) bool) {
		if identity == "" {
			return
		}
		for s := range i.byContent.withPrefix(contentKey(context, identity)) {
			if s.Context == context && s.identity == identity && !yield(s) {
				return
			}
		}
	}
}

// contentKey shortens the hash to save memory, so a match must be verified.
func contentKey(context, hash string) string {
	return hash[:min(len(hash), 12)] + context + ":"
}

// HighestID returns the highest id that a context has ever had.
func (i *Image) HighestID(context string) int32 { return i.contexts.get(context).highestID }

// Contexts yields the default context, and then the others in the order of their names.
func (i *Image) Contexts() iter.Seq[string] {
	return func(yield func(string) bool) {
		if !yield("") {
			return
		}
		for context, c := range withPrefix(i.contexts, ".") {
			if (c.declared || c.versions > 0) && !yield(context) {
				return
			}
		}
	}
}

// Losses yields the losses that no operator has accepted yet.
func (i *Image) Losses() iter.Seq[Loss] { return values(i.losses.all()) }

// VersionWith returns the highest version of a subject that has exactly this content, or nil.
func (i *Image) VersionWith(subject string, c Content, withDeleted bool) (found *Version) {
	context, sum := ContextOf(subject), c.Sum()
	for s := range i.byContent.withPrefix(contentKey(context, string(sum[:]))) {
		for version := range i.usesIn(subject, s.ID) {
			if s.sum == sum && (withDeleted || !version.Deleted) && (found == nil || version.Number > found.Number) {
				found = version
			}
		}
	}
	return found
}
