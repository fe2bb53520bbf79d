package state

import (
	"crypto/md5" // GUIDs are defined by it. Ids rely on SHA-256.
	"encoding/binary"
	"maps"
	"slices"
	"unicode/utf16"

	"github.com/google/uuid"
)

// A record can name its schema by a GUID, which is an MD5 of the content. Confluent's registry
// seldom stores it, so kaas must compute the same one, or those records are lost in a move.
//
// v0.6.0 hashed metadata and rules in another way. It stored that GUID for its own schemas, and
// served it for those that had moved in. So a schema keeps the GUID that its record has, and is
// also found by the results of both ways.

// guidInput collects the bytes of which a GUID is the MD5.
type guidInput struct {
	data []byte
	// early selects the way of v0.6.0.
	early bool
}

// guid is the GUID that Confluent's registry gives the content. Empty metadata or rules count, so
// the content must not be made canonical first.
func (c Content) guid() uuid.UUID { return (&guidInput{}).sum(c) }

// otherGUIDs returns the GUIDs that records may have for a canonical content, beside its own.
func (c Content) otherGUIDs(own uuid.UUID, sum Sum) (others []uuid.UUID) {
	if own == sum.guid() {
		return nil // its MD5 belongs to another schema
	}
	others = []uuid.UUID{c.guid()}
	if c.Metadata != nil || c.RuleSet != nil {
		others = append(others, (&guidInput{early: true}).sum(c))
	}
	if others = slices.DeleteFunc(others, func(guid uuid.UUID) bool { return guid == own }); len(others) == 0 {
		return nil
	}
	return others
}

// HasGUID reports whether a record can name the schema by a GUID.
func (s *Schema) HasGUID(guid uuid.UUID) bool {
	return s.GUID == guid || slices.Contains(s.otherGUIDs, guid)
}

// guid is for a schema whose MD5 is taken.
func (s Sum) guid() uuid.UUID { return uuid.UUID(s[:len(uuid.UUID{})]) }

func (in *guidInput) sum(c Content) uuid.UUID {
	in.add(c.Text)
	for _, reference := range c.References {
		in.add(reference.Name, reference.Subject)
		in.data = binary.BigEndian.AppendUint32(in.data, uint32(reference.Version))
	}
	if m := c.Metadata; m != nil {
		in.beginPart()
		for _, path := range in.sorted(slices.Collect(maps.Keys(m.Tags))) {
			in.add(path)
			in.add(in.sorted(m.Tags[path])...)
		}
		in.addProperties(m.Properties)
		in.add(in.sorted(m.Sensitive)...)
	}
	if s := c.RuleSet; s != nil {
		in.beginPart()
		for _, rule := range slices.Concat(s.MigrationRules, s.DomainRules, s.EncodingRules) {
			in.addRule(rule.withDefaults())
		}
		if !in.early {
			in.add(s.EnableAt, s.EnableOnlyAt)
		}
	}
	return md5.Sum(in.data)
}

func (in *guidInput) add(texts ...string) {
	for _, text := range texts {
		in.data = append(in.data, text...)
	}
}

func (in *guidInput) beginPart() {
	if !in.early {
		in.data = append(in.data, 1)
	}
}

// sorted returns a set in the order of Java's strings, which compare as UTF-16.
func (in *guidInput) sorted(texts []string) []string {
	set := sortedSet(texts)
	if !in.early {
		slices.SortFunc(set, func(a, b string) int {
			return slices.Compare(utf16.Encode([]rune(a)), utf16.Encode([]rune(b)))
		})
	}
	return set
}

func (in *guidInput) addProperties(properties Properties) {
	for _, name := range in.sorted(slices.Collect(maps.Keys(properties))) {
		in.add(name, properties[name])
	}
}

func (in *guidInput) addRule(rule Rule) {
	in.add(rule.Name, rule.Doc)
	if in.early {
		kind, mode := slices.Index(ruleKinds[:], rule.Kind), slices.Index(ruleModes[:], rule.Mode)
		in.data = append(in.data, byte(kind), byte(mode))
	} else {
		in.add(rule.Kind, rule.Mode)
	}
	in.add(rule.Type)
	in.add(in.sorted(rule.Tags)...)
	in.addProperties(rule.Params)
	in.add(rule.Expr, rule.OnSuccess, rule.OnFailure)
	switch {
	case rule.Disabled:
		in.data = append(in.data, 1)
	case in.early:
		in.data = append(in.data, 0)
	}
}
