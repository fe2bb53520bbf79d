package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"sync/atomic"

	"github.com/google/uuid"

	"kaas/internal/jsontree"
	"kaas/registry/format"
)

// Reference names a version that a schema imports. A subject without a context is in the context
// of the importing schema.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Content is all that an id stands for.
type Content struct {
	Type       format.Type `json:"schemaType,omitempty"`
	References []Reference `json:"references,omitempty"`
	Metadata   *Metadata   `json:"metadata,omitempty"`
	RuleSet    *RuleSet    `json:"ruleSet,omitempty"`
	Text       string      `json:"schema"`
}

// Sum is a SHA-256 hash.
type Sum [sha256.Size]byte

// canonical returns the one form of equal contents.
func (c Content) canonical() Content {
	c.Type = cmp.Or(c.Type, format.Avro)
	c.Metadata = MergeMetadata(c.Metadata)
	c.RuleSet = MergeRuleSets(c.RuleSet)
	return c
}

// Sum is equal for equal contents. The log keeps it for deleted ids, so it must never change.
func (c Content) Sum() (sum Sum) {
	c = c.canonical()
	text := c.Text
	c.Text = ""
	hash := sha256.New()
	hash.Write(encode(c))
	hash.Write([]byte(text))
	hash.Sum(sum[:0])
	return sum
}

// Schema is an id with its content. All versions that have the id share it. It is immutable.
type Schema struct {
	Context    string
	ID         int32
	GUID       uuid.UUID
	Type       format.Type
	References []Reference
	Metadata   *Metadata
	RuleSet    *RuleSet
	// Keys is for the one who parses the schema, so that a search need not parse it again.
	Keys atomic.Pointer[Keys]
	// Compiled is set while the schema has a checker for its records.
	Compiled atomic.Pointer[Compiled]

	sum      Sum
	identity string
	// otherGUIDs also find the schema. See guid.go.
	otherGUIDs []uuid.UUID
	// The text is kept only inside the JSON of a response, so that a lookup encodes nothing.
	fields    []byte
	textAt    int
	textBytes int
}

// Keys are hashes of a parsed schema's Identity and LookupKey, and of its format.Variants.
type Keys struct {
	Identity, Lookup, Content Sum
	Positions                 [14]byte
	IsForeign, IsUnreadable   bool
}

func newSchema(context string, id int32, guid uuid.UUID, c Content, identity string) *Schema {
	s := &Schema{
		Context: context, ID: id, GUID: guid, Type: c.Type, References: c.References,
		Metadata: c.Metadata, RuleSet: c.RuleSet, sum: c.Sum(), identity: identity, textBytes: len(c.Text),
	}
	s.otherGUIDs = c.otherGUIDs(guid, s.sum)
	s.fields = Fields(guid, c)
	// Quotes inside of strings are escaped, and the text is the last member.
	const member = `,"schema":"`
	s.textAt = bytes.LastIndex(s.fields[:len(s.fields)-2], []byte(member)) + len(member) - 1
	return s
}

// Fields returns the members of the JSON object that describes a schema, and the closing brace.
func Fields(guid uuid.UUID, c Content) []byte {
	object, err := json.Marshal(struct {
		GUID uuid.UUID `json:"guid"`
		Content
	}{guid, c})
	if err != nil {
		panic(err) // It has only strings and numbers.
	}
	return object[1:]
}

// Fields is what the function Fields returns for the schema. The caller must not change it.
func (s *Schema) Fields() []byte { return s.fields }

// FieldsBeforeText is the part of Fields that the quoted text and the closing brace follow.
func (s *Schema) FieldsBeforeText() []byte { return s.fields[:s.textAt] }

// Quoted returns the schema's text without a copy.
func (s *Schema) Quoted() Quoted {
	return Quoted{JSON: s.fields[s.textAt : len(s.fields)-1], TextBytes: s.textBytes}
}

// Text returns a copy of the schema's text.
func (s *Schema) Text() string { return s.Quoted().Text() }

// Content returns what the id stands for.
func (s *Schema) Content() Content {
	return Content{Type: s.Type, References: s.References, Metadata: s.Metadata, RuleSet: s.RuleSet, Text: s.Text()}
}

// Sum is the Sum of the content.
func (s *Schema) Sum() Sum { return s.sum }

// means reports whether a record with this content may share the schema's id. Some registries
// write one Avro or JSON schema with different spacing or order of keys.
func (s *Schema) means(c Content) bool {
	if s.sum == c.Sum() {
		return true
	}
	stored := s.Content()
	stored.Text, c.Text = sortedJSON(stored.Text), sortedJSON(c.Text)
	return stored.Sum() == c.Sum()
}

// sortedJSON returns other texts as they are.
func sortedJSON(text string) string {
	tree, err := jsontree.ParseLenient([]byte(text), nil)
	if err != nil {
		return text
	}
	return string(tree.Append(nil, jsontree.Style{Sorted: true}))
}

// encode returns compact JSON, in which "<" and ">" stand for themselves as in other registries.
func encode(value any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(err) // This package encodes only what JSON can express.
	}
	return out.Bytes()[:out.Len()-1]
}
