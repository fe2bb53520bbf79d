package manifests

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"kaas/meta"
	"kaas/registry"
	"kaas/registry/check"
	"kaas/registry/format"
)

// Spec returns what a resource asks of the registry. It refuses what is wrong whatever the
// registry holds. It does not parse the schema.
func Spec(resource *meta.KafkaSchema) (registry.Manifest, error) {
	spec := resource.Spec
	m := registry.Manifest{
		Name:          resource.Metadata.Name,
		Subject:       resource.KafkaName(),
		Type:          cmp.Or(format.Type(spec.Type), format.Avro),
		Schema:        spec.Schema,
		Compatibility: spec.Compatibility,
		Policy:        spec.CompatibilityPolicy,
	}
	if len(spec.Unresolved) > 0 {
		return m, fmt.Errorf("%s; until the manifest is corrected, it is not registered",
			strings.Join(spec.Unresolved, ", "))
	}
	if spec.SchemaFile != "" {
		return m, errors.New("a broker does not read spec.schemaFile; use kaas apply, " +
			"or give it the manifests that kaas diff --render prints")
	}
	if m.Type != format.Avro && m.Type != format.Protobuf && m.Type != format.JSON {
		return m, fmt.Errorf("spec.type is %.40q; write AVRO, PROTOBUF or JSON", spec.Type)
	}
	if m.Compatibility != "" && !slices.Contains(check.Levels(), check.Level(m.Compatibility)) {
		return m, fmt.Errorf("spec.compatibility is %.40q; write one of %v", m.Compatibility, check.Levels())
	}
	if policy := check.Policy(m.Policy); policy != "" && policy != check.Strict && policy != check.Lenient {
		return m, fmt.Errorf("spec.compatibilityPolicy is %.40q; write %s or %s", policy, check.Strict, check.Lenient)
	}
	if strings.TrimSpace(m.Schema) == "" {
		return m, errors.New("spec.schema is empty; put the text of the schema there")
	}
	for i, reference := range spec.References {
		if reference.Name == "" || reference.Subject == "" {
			return m, fmt.Errorf("spec.references[%d] needs a name and a subject", i)
		}
		if reference.Version < -1 {
			return m, fmt.Errorf("spec.references[%d].version is %d; leave it out for the latest version",
				i, reference.Version)
		}
		m.References = append(m.References, registry.ManifestReference(reference))
	}
	return m, nil
}
