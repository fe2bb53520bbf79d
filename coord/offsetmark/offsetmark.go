// Package offsetmark is what a group coordinator stores with a committed offset in a mirrored topic,
// and how the mirror reads and changes it. Clients see none of it.
// docs/dev/formats/offset-marks.md has the formats.
package offsetmark

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Principal is the mirror's. Only its requests and their responses carry marks.
const Principal = "Kaas:mirror"

const (
	// tag is far above Kafka's tags, which count from 0.
	tag     = 0x3000
	version = 1
)

// Author says who has chosen an offset.
type Author int8

// The authors.
const (
	// Unknown is that of an offset that was stored without a mark.
	Unknown Author = iota
	// Client is a client of this cluster.
	Client
	// Source is the mirror.
	Source
	// SourceAfterClient is the mirror, in a partition in which a client may have committed before.
	SourceAfterClient
)

// Copied reports whether the offset is the source's.
func (a Author) Copied() bool { return a == Source || a == SourceAfterClient }

// Mark is stored with an offset.
type Mark struct {
	Author Author
	// SourceTopicID is the source's topic whose records the offset counts. It is empty after the
	// promotion, when the offset ends with its topic like any other.
	SourceTopicID string
	// Batch is the header of the last batch that the group is known to have read, or empty.
	Batch string
}

// Action is what the mirror asks for in one partition of an OffsetCommit.
type Action int8

// The actions.
const (
	// Describe sets SourceTopicID and Batch, and leaves the offset and its author alone.
	Describe Action = iota + 1
	// Set commits the offset with the mark.
	Set
	// Delete deletes the offset.
	Delete
)

// Field is the tagged field of a record, a request or a response. Each uses some parts.
type Field struct {
	Mark
	// ExpireMs is the expiry in a record, for which version 4 of Kafka's value has no field.
	ExpireMs int64
	// Kept says in a response that the offset is from a deleted copy of the topic.
	Kept bool
	// HadMembers says in a response that the group is known to have had members in this cluster.
	HadMembers bool
	// Revision identifies the stored offset, and is 0 if there is none. A request repeats that of
	// the response, so that Set and Delete never undo a client's commit in between.
	Revision uint32
	Action   Action
}

const (
	flagKept = 1 << iota
	flagHadMembers
)

// AddTo puts the field into tags.
func (f Field) AddTo(tags *kmsg.Tags) {
	var flags byte
	if f.Kept {
		flags |= flagKept
	}
	if f.HadMembers {
		flags |= flagHadMembers
	}
	b := []byte{version, byte(f.Author), byte(f.Action), flags}
	b = kbin.AppendCompactString(b, f.SourceTopicID)
	b = kbin.AppendCompactString(b, f.Batch)
	b = kbin.AppendVarlong(b, f.ExpireMs)
	tags.Set(tag, kbin.AppendUvarint(b, f.Revision))
}

// Read returns the field in tags. One that this release cannot read counts as absent, which
// leaves the offset valid and its author unknown.
func Read(tags *kmsg.Tags) (f Field, found bool) {
	if tags.Len() == 0 {
		return Field{}, false
	}
	var r kbin.Reader
	tags.Each(func(key uint32, value []byte) {
		if key == tag {
			r.Src = value
		}
	})
	if r.Int8() != version {
		return Field{}, false
	}
	f.Author = Author(r.Int8())
	f.Action = Action(r.Int8())
	flags := r.Int8()
	f.Kept = flags&flagKept != 0
	f.HadMembers = flags&flagHadMembers != 0
	f.SourceTopicID = r.CompactString()
	f.Batch = r.CompactString()
	f.ExpireMs = r.Varlong()
	f.Revision = r.Uvarint()
	if !r.Ok() {
		return Field{}, false
	}
	return f, true
}
