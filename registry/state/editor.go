package state

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"
)

// Estimates of the heap, beside texts. TestBytesEstimateTheHeap compares them with it.
const (
	nodeBytes    = 96
	versionBytes = 260
	schemaBytes  = 592
	// entryBytes is one rule, reference, tag or property, once it is decoded.
	entryBytes = 64
)

// Editor makes the next image, and shares what does not change with the previous one.
type Editor struct {
	image Image
	owner *owner
}

// Edit takes constant time.
func (i *Image) Edit() *Editor { return &Editor{image: *i, owner: new(owner)} }

// Image returns the result so far. The editor can be used further.
func (e *Editor) Image() *Image {
	e.owner = new(owner)
	return new(e.image)
}

// Lost notes that records at this offset are missing or unreadable. That stops registrations until
// an operator accepts it.
func (e *Editor) Lost(offset int64, cause error) {
	if e.image.accepted.has(offset) || e.image.losses.has(offset) {
		return
	}
	loss := Loss{Offset: offset, Cause: fmt.Sprintf("%.300v", cause)}
	e.image.losses.put(e.owner, offset, loss)
	e.image.counts.Unaccepted++
	e.image.bytes += nodeBytes + int64(len(loss.Cause))
}

func (e *Editor) accept(offset int64) {
	if loss, found := e.image.losses.find(offset); found {
		e.image.losses.remove(e.owner, offset)
		e.image.counts.Unaccepted--
		e.image.bytes -= nodeBytes + int64(len(loss.Cause))
	}
	if _, replaced := e.image.accepted.put(e.owner, offset, struct{}{}); !replaced {
		e.image.bytes += nodeBytes
	}
}

// set and unset change a tree, and count the memory of its nodes and keys.
func set[V any](e *Editor, t *tree[string, V], k string, value V) {
	if _, replaced := t.put(e.owner, k, value); !replaced {
		e.image.bytes += nodeBytes + int64(len(k))
	}
}

func unset[V any](e *Editor, t *tree[string, V], k string) {
	if t.has(k) {
		e.image.bytes -= nodeBytes + int64(len(k))
		t.remove(e.owner, k)
	}
}

// setCell and unsetCell do the same for a table.
func setCell[V any](e *Editor, t *table[V], text string, number int32, value V) {
	if t.put(e.owner, text, number, value) {
		e.image.bytes += nodeBytes + int64(len(text))
	}
}

func unsetCell[V any](e *Editor, t *table[V], text string, number int32) {
	if t.remove(e.owner, text, number) {
		e.image.bytes -= nodeBytes + int64(len(text))
	}
}

func (e *Editor) editContext(context string, edit func(*contextState)) {
	c := e.image.contexts.get(context)
	edit(&c)
	if c == (contextState{}) {
		unset(e, &e.image.contexts, context)
		return
	}
	set(e, &e.image.contexts, context, c)
}

// hash mixes all that a check can rely on. The constants are SplitMix64's.
func (v *Version) hash() uint64 {
	h := uint64(v.Number)<<33 | uint64(v.Schema.ID)<<1
	if v.Deleted {
		h |= 1
	}
	h ^= binary.BigEndian.Uint64(v.Schema.sum[:])
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

// addVersion adds a version whose number is free.
func (e *Editor) addVersion(v *Version) {
	i := &e.image
	subject := i.Subject(v.Subject)
	if !subject.Exists(true) {
		subject.index = new(atomic.Pointer[searchIndex])
		i.counts.Subjects++
	}
	subject.count++
	subject.all.put(e.owner, v.Number, v)
	if !v.Deleted {
		subject.live.put(e.owner, v.Number, v)
	}
	subject.digest += v.hash()
	set(e, &i.subjects, v.Subject, subject)

	used := i.schemas.row(v.Schema.Context).get(v.Schema.ID)
	if used.schema == nil {
		used.schema = v.Schema
		e.index(v.Schema, 1)
	}
	used.uses.put(e.owner, v.Subject, v.Number, v)
	i.schemas.put(e.owner, v.Schema.Context, v.Schema.ID, used)

	e.editContext(v.Schema.Context, func(c *contextState) {
		c.highestID = max(c.highestID, v.Schema.ID)
		c.versions++
	})
	i.counts.Versions++
	i.bytes += versionBytes + int64(len(v.Subject))
}

// removeVersion also removes the subject and the schema, if it was their last version.
func (e *Editor) removeVersion(v *Version) {
	i := &e.image
	subject := i.Subject(v.Subject)
	subject.all.remove(e.owner, v.Number)
	subject.live.remove(e.owner, v.Number)
	subject.digest -= v.hash()
	subject.count--
	i.subjects.put(e.owner, v.Subject, subject)
	if !subject.Exists(true) {
		unset(e, &i.subjects, v.Subject)
		i.counts.Subjects--
	}

	used := i.schemas.row(v.Schema.Context).get(v.Schema.ID)
	used.uses.remove(e.owner, v.Subject, v.Number)
	i.schemas.put(e.owner, v.Schema.Context, v.Schema.ID, used)
	if used.uses.rows.isEmpty() {
		i.schemas.remove(e.owner, v.Schema.Context, v.Schema.ID)
		e.index(v.Schema, -1)
	}

	e.editContext(v.Schema.Context, func(c *contextState) { c.versions-- })
	i.counts.Versions--
	i.bytes -= versionBytes + int64(len(v.Subject))
}

// index enters a schema into the indexes and counts if sign is 1, and takes it out if it is -1.
func (e *Editor) index(s *Schema, sign int64) {
	i := &e.image
	edit := func(t *table[*Schema], text string) {
		if sign > 0 {
			setCell(e, t, text, s.ID, s)
		} else {
			unsetCell(e, t, text, s.ID)
		}
	}
	edit(&i.byGUID, string(s.GUID[:])+s.Context)
	for _, guid := range s.otherGUIDs {
		edit(&i.byGUID, string(guid[:])+s.Context)
	}
	edit(&i.byContent, contentKey(s.Context, string(s.sum[:])))
	if s.identity != "" {
		edit(&i.byContent, contentKey(s.Context, s.identity))
	}
	for _, reference := range s.References {
		edit(&i.byReference, referenceKey(Qualify(s.Context, reference.Subject), reference.Version)+s.Context)
	}
	i.counts.Schemas += sign
	// The allocator rounds sizes up. What precedes the text is kept both encoded and decoded.
	bytes := schemaBytes + len(s.fields)*9/8 + len(s.References)*entryBytes
	if s.Metadata != nil || s.RuleSet != nil || len(s.References) > 0 {
		bytes += s.textAt + s.Metadata.overheadBytes() + s.RuleSet.overheadBytes()
	}
	i.bytes += sign * int64(bytes)
}

// mapBytes is the smallest Go map of strings that has an entry.
const mapBytes = 400

func (m *Metadata) overheadBytes() int {
	if m == nil {
		return 0
	}
	entries := 2*len(m.Tags) + len(m.Properties) + len(m.Sensitive)
	for _, tags := range m.Tags {
		entries += len(tags)
	}
	return 2*mapBytes + entries*entryBytes
}

func (s *RuleSet) overheadBytes() (bytes int) {
	if s == nil {
		return 0
	}
	for _, rule := range slices.Concat(s.MigrationRules, s.DomainRules, s.EncodingRules) {
		bytes += mapBytes + (4+len(rule.Tags)+len(rule.Params))*entryBytes
	}
	return bytes
}

// Bytes estimates the heap that a configuration keeps. It is 0 for nil.
func (c *Config) Bytes() int64 {
	if c == nil {
		return 0
	}
	return int64(2*nodeBytes + len(encode(c)) +
		c.DefaultMetadata.overheadBytes() + c.OverrideMetadata.overheadBytes() +
		c.DefaultRuleSet.overheadBytes() + c.OverrideRuleSet.overheadBytes())
}
