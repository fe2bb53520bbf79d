package rules

import (
	"cmp"

	"kaas/meta"
	"kaas/registry"
	"kaas/registry/manifests"
)

// The registry has the last word on a schema, because only its log has the other versions.
var schemaRules = []rule{registryIsOn, schemaSpecIsValid, hasItsName}

func registryIsOn(d *decision) *Refusal {
	if d.Source == File || d.Facts.Config == nil || d.Facts.Config.IsSchemasTopic(meta.SchemasTopic) {
		return nil
	}
	return &Refusal{Rule: RegistryOff}
}

func schemaSpecIsValid(d *decision) *Refusal {
	schema := As[*meta.KafkaSchema](d.After)
	_, err := manifests.Spec(schema)
	if len(schema.Spec.Unresolved) > 0 {
		return because(Unresolved, err)
	}
	return because(InvalidSpec, cmp.Or(err, registry.CheckSubject(schema.KafkaName())))
}
