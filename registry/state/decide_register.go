package state

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"slices"

	"github.com/google/uuid"

	"kaas/meta"
)

// Digest changes when anything does that the check of a new schema relies on: the subject's
// versions, configuration and mode, and the schema's references.
func (i *Image) Digest(subject string, references []Reference) string {
	closure, refusal := i.Closure(ContextOf(subject), references)
	data := fmt.Appendf(encode(i.Config(subject)), "%s %d %d %t",
		i.Mode(subject), i.Subject(subject).digest, i.NextVersion(subject), refusal == nil)
	for _, resolved := range closure {
		data = fmt.Appendf(data, " %d", resolved.Version.hash())
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

// NextVersion returns the number of a subject's next version. It is above math.MaxInt32 if there
// is none.
//
// A soft-deleted schema can refer to a version that was deleted permanently. That number is left
// out, or the id of the first schema would come to mean something else.
func (i *Image) NextVersion(subject string) int64 {
	next := int64(1)
	if last := i.Subject(subject).all.last(); last != nil {
		next += int64(last.Number)
	}
	for next <= math.MaxInt32 && i.isReferenced(subject, int32(next)) {
		next++
	}
	return next
}

// CheckRegistration says why a subject takes no new version with this number, which is 0 for the
// next one. withID is true if the caller chooses the id.
func (i *Image) CheckRegistration(subject string, version int32, withID bool) *Refusal {
	for loss := range i.Losses() {
		return refuse(CodeStorage, "Registrations are stopped, because records of %s are lost or unreadable "+
			"at offset %d: %s. Restore the topic, or accept the loss with POST /v1/kaas/losses/accept.",
			meta.SchemasTopic, loss.Offset, loss.Cause)
	}
	if refusal := i.checkWritable(subject); refusal != nil {
		return refusal
	}
	importing, next := i.Mode(subject) == Import, i.NextVersion(subject)
	switch {
	case withID && !importing:
		return refuse(CodeNotPermitted, "Subject '%s' is not in import mode. Leave out the id, "+
			"or set the mode IMPORT.", subject)
	case importing && !withID:
		return refuse(CodeNotPermitted, "Subject '%s' is in import mode. Give the schema's id, "+
			"or set the mode READWRITE.", subject)
	case version <= 0 && next > math.MaxInt32:
		return refuse(CodeNotPermitted, "Subject '%s' has used its highest version. Use another subject.", subject)
	case version > 0 && !importing && int64(version) != next:
		return refuse(CodeInvalidSchema, "Invalid schema: version %d was asked for, but the next version "+
			"of subject '%s' is %d.", version, subject, next)
	}
	return nil
}

func (b *batch) register(c Change) *Refusal {
	context, name := Split(c.Subject)
	if name == "" || c.Subject != Canonical(c.Subject) || c.Content == nil || c.Content.Text == "" ||
		c.ID != nil && *c.ID < 0 {
		return refuse(CodeForwarding, "The leader of %s got an incomplete registration.", meta.SchemasTopic)
	}
	if c.Digest != b.Digest(c.Subject, c.Content.References) {
		b.result.Stale = true
		return nil
	}
	if refusal := b.CheckRegistration(c.Subject, c.Version, c.ID != nil); refusal != nil {
		return refusal
	}
	schema, refusal := b.schemaFor(context, c)
	if refusal != nil {
		return refusal
	}
	number := c.Version
	if number <= 0 {
		number = int32(b.NextVersion(c.Subject))
	}
	b.result.ID, b.result.Version = schema.ID, number
	if taken := b.Subject(c.Subject).Version(number); taken != nil {
		if taken.Schema == schema && !taken.Deleted {
			return nil
		}
		if refusal := b.vacate(taken, schema); refusal != nil {
			return refusal
		}
	}
	if context != "" && !b.contexts.get(context).declared {
		b.put(contextRecord(context))
	}
	b.put(schemaRecord(c.Subject, number, false, schema))
	if c.ID == nil {
		b.dropSuperseded(c.Subject, schema)
	}
	return nil
}

// vacate frees the number of a soft-deleted version for an import.
func (b *batch) vacate(taken *Version, schema *Schema) *Refusal {
	switch {
	case taken.Schema == schema:
		b.eraseOrphans(schemaID{schema.Context, schema.ID})
	case !taken.Deleted || b.isReferenced(taken.Subject, taken.Number):
		return refuse(CodeNotPermitted, "Version %d of subject '%s' has id %d. Delete it permanently "+
			"before you import another schema in its place.", taken.Number, taken.Subject, taken.Schema.ID)
	default:
		b.eraseVersion(taken)
	}
	return nil
}

// dropSuperseded removes the soft-deleted versions whose schema the subject has registered again.
// The id stays, so nothing is lost. A version that is referred to is kept.
func (b *batch) dropSuperseded(subject string, schema *Schema) {
	var superseded []*Version
	for version := range b.usesIn(subject, schema.ID) {
		if version.Deleted && !b.isReferenced(subject, version.Number) {
			superseded = append(superseded, version)
		}
	}
	for _, version := range superseded {
		if b.bytes < partBytes+len(schema.fields) {
			b.eraseVersion(version)
		}
	}
}

// schemaFor finds or assigns the id.
func (b *batch) schemaFor(context string, c Change) (*Schema, *Refusal) {
	content := c.Content.canonical()
	sum := content.Sum()
	if c.ID != nil {
		known := b.Schema(context, *c.ID)
		retired, isRetired := b.retired.row(context).find(*c.ID)
		switch {
		case known != nil && known.means(content):
			return known, nil
		case known != nil:
			return nil, refuse(CodeNotPermitted, "Id %d belongs to another schema, and to overwrite it "+
				"is not permitted. Import this one with another id, or into another context.", *c.ID)
		case isRetired && retired != sum:
			return nil, refuse(CodeNotPermitted, "Id %d belonged to another schema, which was deleted. "+
				"Records and clients may still have that id. Use another id or context. To start again "+
				"with an empty context, set the mode IMPORT with force=true.", *c.ID)
		}
		// The GUID is that of the old registry only for the content as it was sent.
		return newSchema(context, *c.ID, b.guidFor(*c.Content, sum), content, c.Identity), nil
	}
	if known := b.schemaWith(context, sum); known != nil {
		return known, nil
	}
	if equal := b.equalSchema(context, c); equal != nil {
		return equal, nil
	}
	highest := max(b.HighestID(context), b.idFloor, b.floor(context))
	if highest == math.MaxInt32 {
		return nil, refuse(CodeNotPermitted, "Context '%s' has used its highest id. Use another context.",
			ContextName(context))
	}
	return newSchema(context, highest+1, b.guidFor(content, sum), content, c.Identity), nil
}

// equalSchema returns a schema with the change's identity and another text, or nil.
func (b *batch) equalSchema(context string, c Change) (found *Schema) {
	for s := range b.SchemasWithIdentity(context, c.Identity) {
		if c.VisibleIDs == nil || slices.Contains(*c.VisibleIDs, s.ID) {
			found = s
		}
	}
	return found
}

// guidFor keeps a GUID from meaning two schemas. The MD5 leaves out the type and the borders
// between the parts, and collisions of MD5 can be computed.
func (b *batch) guidFor(content Content, sum Sum) uuid.UUID {
	guid := content.guid()
	for _, one := range append(content.canonical().otherGUIDs(guid, sum), guid) {
		for other := range b.SchemasWithGUID(one) {
			if other.sum != sum {
				return sum.guid()
			}
		}
	}
	return guid
}
