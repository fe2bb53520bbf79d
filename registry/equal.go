package registry

import (
	"cmp"
	"crypto/sha256"
	"reflect"
	"strconv"

	"kaas/registry/format"
	"kaas/registry/state"
)

// This file has the rule for equal schemas, by which registrations and lookups find a version.
//
// A stored text may be another program's print of what its producer sends, and a client may send its
// own print of a stored text. So the rule compares format.Variants.Content, which printing keeps. A
// Protobuf version must also have each message at the position that the sender's records name. A
// request is tried in up to three forms:
//
//  1. As it would be stored. With normalize, the text that v0.7.0 has stored comes first, so that its
//     producers keep their id.
//  2. With the positions that its text declares, if a map or a group has none there. Java's print puts
//     those before the messages, so such a text does not tell how its sender counts. This form finds a
//     version from another registry, which has given the id to that text. In a lookup it finds any,
//     because Connect's sinks ask in this way. A registration can add a version instead, which is safe.
//  3. Without what Confluent's registry drops from a descriptor.

func keysOf(schema format.Schema) *state.Keys {
	variants := schema.Variants()
	keys := &state.Keys{
		Identity:     sha256.Sum256([]byte(schema.Identity())),
		Lookup:       sha256.Sum256([]byte(schema.LookupKey())),
		Content:      sha256.Sum256([]byte(cmp.Or(variants.Content, schema.Identity()))),
		IsForeign:    variants.IsForeign,
		IsUnreadable: variants.Unreadable != "",
	}
	positions := sha256.Sum256([]byte(variants.Positions))
	copy(keys.Positions[:], positions[:])
	return keys
}

// sentText is what a candidate keeps of its text before that is replaced.
type sentText struct {
	// declared is nil unless the text may be Java's print.
	declared *state.Keys
	// sorted is nil unless an earlier release would have stored another normalized text.
	sorted            *state.Keys
	reduced           string
	mayStayUnreadable bool
}

func (c *candidate) noteSent() {
	variants := c.parsed.Variants()
	c.sent = sentText{reduced: variants.Reduced, mayStayUnreadable: variants.MayStayUnreadable}
	if variants.MayBeReprint {
		c.sent.declared = c.parsed.keys
	}
	if !c.Normalize || variants.Sorted == nil {
		return
	}
	if text := variants.Sorted(); text != c.parsed.Normalized() {
		sorted := *c.parsed.keys
		sorted.Identity = sha256.Sum256([]byte(text))
		sorted.Content = sorted.Identity
		c.sent.sorted = &sorted
	}
}

// search describes what find accepts.
type search struct {
	// isLookup is set if the request cannot add a version.
	isLookup    bool
	withDeleted bool
	// normalized also accepts a schema that differs in what normalization removes.
	normalized bool
	// anyNumber ignores versionProperty. A request without the property always does.
	anyNumber bool
}

// form is one way to read a request's schema.
type form struct {
	*state.Keys
	// isDeclared marks the form whose positions may not be the sender's.
	isDeclared bool
}

// find returns the version of the subject that has the parsed schema, or nil.
func (c *candidate) find(how search) (*state.Version, error) {
	if c.sent.sorted != nil {
		if version, err := c.findForm(form{Keys: c.sent.sorted}, how); version != nil || err != nil {
			return version, err
		}
	}
	version, err := c.findForm(form{Keys: c.parsed.keys}, how)
	if version == nil && err == nil && c.sent.declared != nil {
		version, err = c.findForm(form{Keys: c.sent.declared, isDeclared: true}, how)
	}
	if version != nil || err != nil || c.sent.reduced == "" || !c.image.Subject(c.Subject).Exists(true) {
		return version, err
	}
	reduced := *c
	reduced.parsed, reduced.Content.Text = nil, c.sent.reduced
	if err := reduced.parseText(false); err != nil {
		return nil, err
	}
	keys := reduced.parsed.keys
	c.drop(reduced.parsed)
	return c.findForm(form{Keys: keys}, how)
}

// findForm returns the highest of the closest versions. A subject can have several that are equal, and
// the producer of each keeps its id.
func (c *candidate) findForm(own form, how search) (found *state.Version, _ error) {
	versions, err := c.image.Subject(c.Subject).Search(own.Lookup, c.storedKeys)
	if err != nil {
		return nil, err
	}
	hasContract := c.contractTest(how)
	best := different
	for version := range versions {
		if version.Deleted && !how.withDeleted || !c.wants(version) {
			continue
		}
		closeness, err := c.closeness(own, version.Schema, how)
		if err != nil {
			return nil, err
		}
		if closeness > best && hasContract(version) {
			found, best = version, closeness
		}
		if best == identical {
			break
		}
	}
	return found, nil
}

// contractTest returns a test for the versions that have the request's metadata and rules.
func (c *candidate) contractTest(how search) func(*state.Version) bool {
	metadata, rules := state.MergeMetadata(c.Content.Metadata), state.MergeRuleSets(c.Content.RuleSet)
	number := metadata.Property(versionProperty)
	anyNumber := how.anyNumber || number == ""
	metadata = withoutVersionProperty(metadata)
	return func(v *state.Version) bool {
		s := v.Schema
		// A version that was stored without the property answers to its own number.
		stored := cmp.Or(s.Metadata.Property(versionProperty), strconv.Itoa(int(v.Number)))
		return (anyNumber || stored == number) &&
			reflect.DeepEqual(withoutVersionProperty(s.Metadata), metadata) && reflect.DeepEqual(s.RuleSet, rules)
	}
}

// closeness orders the ways in which a stored schema can equal a request's.
type closeness int

const (
	different closeness = iota
	// sameMessages has the declared messages at the same positions, and implied types at others.
	sameMessages
	samePositions
	identical
)

func (c *candidate) closeness(own form, s *state.Schema, how search) (closeness, error) {
	inlined := len(c.Content.References) == 0 && len(s.References) > 0 && s.Type == format.Avro
	if s.Type != c.Content.Type {
		return different, nil
	}
	if !inlined && !sameReferences(s.Context, s.References, c.Content.References) {
		if same, err := c.hasSameImports(s); !same {
			return different, err
		}
	}
	stored, err := c.storedKeys(s)
	if err != nil {
		return different, err
	}
	// Confluent's normalization of Protobuf sorts more than that of kaas.
	bothNormalized := c.Normalize && s.Type == format.Protobuf && stored.Content == stored.Lookup
	sameSorted := stored.Lookup == own.Lookup && (how.normalized || inlined || bothNormalized)
	switch {
	case stored.Content != own.Content && !sameSorted && stored.Identity != own.Identity:
		return different, nil
	case !how.isLookup && (c.replacesUnreadable(stored) || own.isDeclared && !stored.IsForeign):
		return different, nil
	case stored.Identity == own.Identity:
		return identical, nil
	case stored.Positions == own.Positions:
		return samePositions, nil
	case stored.IsForeign || own.isDeclared:
		return sameMessages, nil
	}
	return different, nil
}

// hasSameImports reports whether a stored schema imports equal schemas under the same names as the
// request, from whichever subjects. A manifest chooses those subjects, while a serializer registers each
// import under its name and could add no version. Elsewhere other references make another schema, as in
// Confluent's registry.
func (c *candidate) hasSameImports(s *state.Schema) (bool, error) {
	if !c.meetsManifest() {
		return false, nil
	}
	closure, missing := c.image.Closure(s.Context, s.References)
	if missing != nil || len(closure) != len(c.closure) {
		return false, nil
	}
	sent := make(map[string]*state.Schema, len(closure))
	for _, resolved := range c.closure {
		sent[resolved.Name] = resolved.Version.Schema
	}
	for _, resolved := range closure {
		if sent[resolved.Name] == nil {
			return false, nil
		}
		own, err := c.storedKeys(sent[resolved.Name])
		if err != nil {
			return false, err
		}
		stored, err := c.storedKeys(resolved.Version.Schema)
		if err != nil || *own == (state.Keys{}) || own.Content != stored.Content { // without keys it cannot be parsed
			return false, err
		}
	}
	return true, nil
}
