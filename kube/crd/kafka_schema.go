package crd

import (
	"kaas/meta"
	"kaas/registry/check"
	"kaas/registry/format"
)

var schemaKind = resourceKind{
	kind: meta.KindSchema, short: "ksc",
	doc:          "A schema in the built-in schema registry. Deleting the resource deletes no version.",
	readyDoc:     "Whether the schema is a version of the subject.",
	specRequired: []string{"schema"},
	rules: withStatus(fieldRules{
		"spec.subject": {doc: "The subject, such as orders-value. Defaults to metadata.name."},
		"spec.type": {"The format of the schema. Defaults to AVRO.", func(s *Schema) {
			s.Enum = []string{string(format.Avro), string(format.Protobuf), string(format.JSON)}
		}},
		"spec.schema": {"The text of the schema.", notEmpty},
		"spec.schemaFile": {doc: "A file with the schema, relative to the manifest, in place of spec.schema. " +
			"kaas apply and kaas diff --render put its text there. Brokers read no file."},
		"spec.compatibility": {"The subject's compatibility level. It ends when this field is removed.", func(s *Schema) {
			for _, level := range check.Levels() {
				s.Enum = append(s.Enum, string(level))
			}
		}},
		"spec.compatibilityPolicy": {"LENIENT also accepts changes that alter values. It ends when this field is removed.", func(s *Schema) {
			s.Enum = []string{string(check.Strict), string(check.Lenient)}
		}},
		"spec.references": {"The schemas that this one imports. It is registered once they are.", func(s *Schema) {
			s.Items.Required = []string{"name", "subject"}
		}},
		"spec.references.name":    {"A full name in Avro, a file name in Protobuf, or the target of a $ref in JSON Schema.", notEmpty},
		"spec.references.subject": {"The subject of the imported schema.", notEmpty},
		"spec.references.version": {"Its version. If omitted, 0 or -1, the reference follows the latest version.", func(s *Schema) {
			s.Minimum = number(-1)
		}},
		"status.subject": {doc: "The subject that id and version belong to."},
		"status.id":      {doc: "The id of the schema that was last registered."},
		"status.version": {doc: "Its version in the subject."},
	}),
	columns: []column{
		{Name: "Subject", Type: "string", JSONPath: ".status.subject"},
		{Name: "Version", Type: "integer", JSONPath: ".status.version"},
		{Name: "ID", Type: "integer", JSONPath: ".status.id"},
	},
}

func notEmpty(s *Schema) { s.MinLength = number(1) }
