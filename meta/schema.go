package meta

import (
	"cmp"
	"slices"
)

// KindSchema names the resource that registers a schema in the built-in schema registry.
const KindSchema Kind = "KafkaSchema"

// KafkaSchema asks for a schema to be a version of a subject. The registry's log owns ids and
// versions, so removing the resource deletes nothing.
type KafkaSchema struct {
	APIVersion string            `json:"apiVersion"`
	Kind       Kind              `json:"kind"`
	Metadata   ObjectMeta        `json:"metadata"`
	Spec       KafkaSchemaSpec   `json:"spec"`
	Status     KafkaSchemaStatus `json:"status,omitzero"`
}

// KafkaSchemaSpec is what the user wants.
type KafkaSchemaSpec struct {
	// Subject is the subject when it differs from metadata.name.
	Subject string `json:"subject,omitempty"`
	// Type is AVRO, PROTOBUF or JSON. Empty means AVRO.
	Type string `json:"type,omitempty"`
	// Schema is the text of the schema.
	Schema string `json:"schema,omitempty"`
	// SchemaFile names a file with that text. Only commands read it, and put the text into Schema.
	SchemaFile string            `json:"schemaFile,omitempty"`
	References []SchemaReference `json:"references,omitempty"`
	// Compatibility is the subject's level. Empty leaves the level as it is.
	Compatibility string `json:"compatibility,omitempty"`
	// CompatibilityPolicy is STRICT or LENIENT. Empty leaves the subject's policy as it is.
	CompatibilityPolicy string `json:"compatibilityPolicy,omitempty"`
	// Unresolved is set by the store, see KafkaTopicSpec.Unresolved.
	Unresolved []string `json:"unresolved,omitempty"`
}

// SchemaReference names a schema that another one imports.
type SchemaReference struct {
	// Name is a full name in Avro, a file name in Protobuf, and the target of a $ref in JSON Schema.
	Name    string `json:"name"`
	Subject string `json:"subject"`
	// Version 0 or -1 means the latest.
	Version int32 `json:"version,omitempty"`
}

// KafkaSchemaStatus says which version has the schema. While a spec is refused, ID and Version
// remain those of the last spec that was registered.
type KafkaSchemaStatus struct {
	// Subject is the subject that ID and Version belong to.
	Subject            string      `json:"subject,omitempty"`
	ID                 int32       `json:"id,omitempty"`
	Version            int32       `json:"version,omitempty"`
	ObservedGeneration int64       `json:"observedGeneration,omitempty"`
	Conditions         []Condition `json:"conditions,omitempty"`
}

// ResourceKind implements Object.
func (s *KafkaSchema) ResourceKind() Kind { return KindSchema }

// Meta implements Object.
func (s *KafkaSchema) Meta() *ObjectMeta { return &s.Metadata }

// Clone implements Object.
func (s *KafkaSchema) Clone() Object {
	c := *s
	c.Metadata = s.Metadata.clone()
	c.Spec.References = slices.Clone(s.Spec.References)
	c.Status.Conditions = slices.Clone(s.Status.Conditions)
	return &c
}

// KafkaName is the subject.
func (s *KafkaSchema) KafkaName() string {
	return cmp.Or(s.Spec.Subject, s.Metadata.Name)
}

// NewKafkaSchema returns an empty resource for a subject.
func NewKafkaSchema(subject string) *KafkaSchema {
	s := &KafkaSchema{APIVersion: APIVersion, Kind: KindSchema}
	s.Metadata.Name = resourceName("kaas-schema-", subject)
	if s.Metadata.Name != subject {
		s.Spec.Subject = subject
	}
	return s
}
