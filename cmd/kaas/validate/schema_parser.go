package validate

import (
	"cmp"
	"errors"
	"fmt"

	"kaas/kube/rules"
	"kaas/meta"
	"kaas/registry/check"
	"kaas/registry/format"
)

// checkSchemaText takes every schema that can be parsed. References and compatibility depend on other
// schemas, and are left to kaas schemas check. circle is why its references are refused, or nil.
func (c *checker) checkSchemaText(r resource, schema *meta.KafkaSchema, circle error) {
	if circle != nil {
		c.addReason(r, severityError, circle.Error(), rules.InvalidSpec.Reason())
	}
	if len(schema.Spec.References) > 0 {
		return
	}
	kind, in := cmp.Or(format.Type(schema.Spec.Type), format.Avro), format.Input{Text: schema.Spec.Schema, New: true}
	_, err := check.Parse(kind, in)
	warning := ""
	if _, isName := errors.AsType[*format.NameError](err); isName {
		warning = fmt.Sprintf("spec.schema: %v. A registry takes it only with "+
			"validateNewSchemas=false, or if the subject has such names already.", err)
		in.AnyNames = true
		_, err = check.Parse(kind, in)
	}
	switch {
	case err != nil:
		c.addReason(r, severityError, "spec.schema: "+err.Error(), "InvalidSchema")
	case warning != "":
		c.add(r.file, r.locate(warning), severityWarning, nameOf(schema)+": "+warning)
	}
}
