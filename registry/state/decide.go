package state

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"kaas/internal/limits"
	"kaas/meta"
)

// Action says what a Change does. It is also the name in the audit log.
type Action string

// The actions.
const (
	RegisterSchema Action = "RegisterSchema"
	DeleteVersion  Action = "DeleteSchemaVersion"
	DeleteSubject  Action = "DeleteSubject"
	DeleteContext  Action = "DeleteSchemaContext"
	SetConfig      Action = "SetSchemaConfig"
	DeleteConfig   Action = "DeleteSchemaConfig"
	SetMode        Action = "SetSchemaMode"
	DeleteMode     Action = "DeleteSchemaMode"
	AcceptLosses   Action = "AcceptSchemaLosses"
)

// Change is what a broker asks of the leader. Brokers of different releases exchange it.
type Change struct {
	Action  Action `json:"action"`
	Subject string `json:"subject,omitempty"`
	// Version is 0 in a registration that leaves the number to the leader.
	Version int32 `json:"version,omitempty"`

	// ID is set for an import.
	ID       *int32   `json:"id,omitempty"`
	Content  *Content `json:"content,omitempty"`
	Identity string   `json:"identity,omitempty"`
	// VisibleIDs, unless nil, are the only ids that Identity may select. Their text can differ from
	// Content, and the caller will be able to read it.
	VisibleIDs *[]int32 `json:"visibleIds,omitempty"`
	// Digest is the Image.Digest that the registration was checked with.
	Digest string `json:"digest,omitempty"`

	Permanent bool  `json:"permanent,omitempty"`
	Force     bool  `json:"force,omitempty"`
	Patch     Patch `json:"patch,omitempty"`
	Mode      Mode  `json:"mode,omitempty"`
}

// Encode returns the change for Decide.
func (c Change) Encode() []byte { return encode(c) }

// Result is the leader's answer to a Change.
type Result struct {
	Refusal *Refusal `json:"refusal,omitempty"`
	// Stale means that the digest no longer holds. Nothing was changed.
	Stale bool `json:"stale,omitempty"`
	// More means that only a part fitted into the batch. The same change does the next part.
	More bool `json:"more,omitempty"`

	ID      int32 `json:"id,omitempty"`
	Version int32 `json:"version,omitempty"`
	// Versions are those of a subject that were deleted.
	Versions []int32 `json:"versions,omitempty"`
	// Config and Mode are what was deleted.
	Config *Config `json:"config,omitempty"`
	Mode   Mode    `json:"mode,omitempty"`
}

// DecodeResult reads what Decide returned.
func DecodeResult(data []byte) (result Result, err error) {
	err = json.Unmarshal(data, &result)
	return result, err
}

// Decide runs on the partition's leader, against an image with all earlier changes. The change
// and the result are opaque to the caller. The records go into one batch, and the result may be
// shown only after its commit.
func Decide(image *Image, change []byte) (records []Record, result []byte) {
	return DecideAbove(image, change, func(string) int32 { return 0 })
}

// DecideAbove is Decide for a registry whose ids may be in use beyond its image. floor returns the
// id above which a context continues.
func DecideAbove(image *Image, change []byte, floor func(context string) int32) (records []Record, result []byte) {
	b := newBatch(image)
	b.floor = floor
	if refusal := b.decide(change); refusal != nil {
		return nil, encode(Result{Refusal: refusal})
	}
	if len(b.records) > 0 {
		b.protectFromCompaction()
	}
	return b.records, encode(b.result)
}

// Rollback is something that may have lost ids which clients have cached.
type Rollback struct {
	// Event names it, and is empty if there was none.
	Event string
	// Seconds is how far a restore has gone back.
	Seconds int64
	// HighestID is the highest one that is known from outside the image.
	HighestID int32
}

// SkipIDs returns the records that leave a gap after the highest id of every context, also of
// those that do not exist yet. If the image has skipped for the event already, there are no records.
//
// The gap grows with the time that was lost, so that a second restore of the same backup also passes
// the ids that were given out after the first. It grows by 600 ids a second for a backup that is a
// minute old, by 18 after a day, and by at least one. The square root keeps it far within an int32.
func SkipIDs(image *Image, r Rollback) []Record {
	b := newBatch(image)
	b.skipIDs(r)
	return b.records
}

// partBytes is the size at which a change that can be done in parts ends its batch.
const partBytes = 256 << 10

// batch collects the records of one change. Its image has them applied.
type batch struct {
	*Image
	editor  *Editor
	records []Record
	bytes   int
	result  Result
	floor   func(context string) int32
}

func newBatch(image *Image) *batch {
	editor := image.Edit()
	return &batch{Image: &editor.image, editor: editor}
}

func (b *batch) decide(data []byte) *Refusal {
	var c Change
	if err := json.Unmarshal(data, &c); err != nil {
		return refuse(CodeForwarding, "The leader of %s cannot read the change: %.300s.", meta.SchemasTopic, err)
	}
	switch c.Action {
	case RegisterSchema:
		return b.register(c)
	case DeleteVersion:
		return b.deleteVersion(c)
	case DeleteSubject:
		return b.deleteSubject(c)
	case DeleteContext:
		return b.deleteContext(ContextOf(c.Subject))
	case SetConfig:
		return b.setConfig(c)
	case DeleteConfig:
		return b.deleteConfig(c.Subject)
	case SetMode:
		return b.setMode(c)
	case DeleteMode:
		return b.deleteMode(c.Subject)
	case AcceptLosses:
		b.acceptLosses()
		return nil
	}
	return refuse(CodeForwarding, "The leader of %s does not know the action %.60q. "+
		"Try again when all brokers run the same release.", meta.SchemasTopic, c.Action)
}

func (b *batch) add(r Record) {
	if err := b.editor.apply(-1, r); err != nil {
		panic(fmt.Errorf("a record that was decided cannot be replayed: %w", err))
	}
	b.records = append(b.records, r)
	b.bytes += len(r.Key) + len(r.Value)
}

// put writes a value. What is left of the key's past goes first, since a tombstone for it would
// later remove the value too.
func (b *batch) put(r Record) {
	if b.orphans.has(string(r.Key)) {
		b.erase(r.Key, false)
	}
	b.add(r)
}

// erase writes a tombstone for each spelling of a key. exists says whether the image has the entry.
func (b *batch) erase(own []byte, exists bool) {
	for _, spelling := range b.spellingsOf(string(own), exists) {
		b.add(Record{Key: []byte(spelling)})
	}
}

// eraseOrphans removes the orphans that wait for an id, or for nothing with noID.
func (b *batch) eraseOrphans(contested schemaID) {
	var keys []string
	bytes := 0
	for k, id := range b.orphans.all() {
		if id != contested {
			continue
		}
		if bytes += len(k); contested.id == noID && b.bytes+bytes > partBytes/4 {
			break
		}
		keys = append(keys, k)
	}
	for _, own := range keys {
		b.erase([]byte(own), false)
	}
}

// protectFromCompaction adds what keeps a replay of the compacted log equal to the image. That
// includes what another registry has left undone.
func (b *batch) protectFromCompaction() {
	b.eraseOrphans(schemaID{id: noID})
	var notes []Record
	for context, c := range b.contexts.all() {
		if c.highestID > c.recordedID && b.Schema(context, c.highestID) == nil {
			notes = append(notes, noteRecord(context, noteKey{Note: noteHighestID}, noteValue{ID: c.highestID}))
		}
	}
	for _, note := range notes {
		b.add(note)
	}
}

func (b *batch) skipIDs(r Rollback) {
	if r.Event == "" || b.skips.has(r.Event) {
		return
	}
	highest := max(b.idFloor, r.HighestID)
	for _, c := range b.contexts.all() {
		highest = max(highest, c.highestID)
	}
	seconds := max(r.Seconds, 0)
	gap := int64(limits.RegistrySkippedIDs*math.Sqrt(float64(1+seconds))) + seconds
	floor := int32(min(int64(highest)+gap, math.MaxInt32))
	b.add(noteRecord("", noteKey{Note: noteSkippedIDs, Event: r.Event}, noteValue{ID: floor}))
}

// acceptLosses skips ids in the batch that ends the stop of registrations.
func (b *batch) acceptLosses() {
	losses := slices.Collect(b.Losses())
	for _, loss := range losses {
		if b.bytes > partBytes {
			b.result.More = true
			return
		}
		b.add(noteRecord("", noteKey{Note: noteAcceptedLoss, Offset: loss.Offset}, noteValue{}))
	}
	if len(losses) > 0 {
		b.skipIDs(Rollback{Event: fmt.Sprintf("accepted loss at offset %d", losses[len(losses)-1].Offset)})
	}
}
