package registry

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/registry/state"
)

// reservedProperty is the property of the metadata that lists, with commas, the names that no field
// at the top level may have. It counts only with the setting validateFields.
const reservedProperty = "confluent:reserved"

func reservedNames(m *state.Metadata) map[string]bool {
	names := map[string]bool{}
	for name := range strings.SplitSeq(m.Property(reservedProperty), ",") {
		if name = strings.TrimSpace(name); name != "" {
			names[name] = true
		}
	}
	return names
}

// reservedProblems finds the fields that have a reserved name, and the names that the previous
// version reserves and the candidate does not. The previous version may be nil.
func (c *candidate) reservedProblems(previous *state.Version) (problems []string) {
	if !isTrue(c.config.ValidateFields) {
		return nil
	}
	report := func(format string, arguments ...any) {
		if len(problems) < limits.RegistryCheckFindings {
			problems = append(problems, fmt.Sprintf(format, arguments...))
		}
	}
	reserved := reservedNames(c.Content.Metadata)
	for _, name := range c.parsed.Fields() {
		if reserved[name] {
			report("RESERVED_FIELD_USED: The new schema has the field %.200q, which its metadata lists in %s.",
				name, reservedProperty)
		}
	}
	if previous == nil {
		return problems
	}
	for _, name := range slices.Sorted(maps.Keys(reservedNames(previous.Schema.Metadata))) {
		if !reserved[name] {
			report("RESERVED_FIELD_REMOVED: Version %d lists the field %.200q in %s, and the new schema does not.",
				previous.Number, name, reservedProperty)
		}
	}
	return problems
}
