package jsonschema

import (
	"slices"
	"strings"
)

// An object's content model says which undeclared properties it allows. An open one allows any, and
// a closed one none. A partially open one has schemas for them, in patternProperties or
// additionalProperties.

// lenientSeverity is that of a finding about the content model. With the policy LENIENT, producers
// are trusted to write only what they declare, and consumers to ignore what they do not know.
func (c *checker) lenientSeverity() severity {
	if c.lenient {
		return warned
	}
	return refused
}

func (c *checker) compareObjects(out *outcome, reader, writer *object) {
	for _, r := range reader.properties {
		if w := c.find(writer.properties, r.name); w != nil {
			out.include(named("properties", r.name), c.compareInner(r.schema, w.schema))
		} else {
			c.compareAddedProperty(out, r, writer)
		}
	}
	for _, w := range writer.properties {
		if c.find(reader.properties, w.name) == nil {
			c.compareRemovedProperty(out, reader, w)
		}
	}
	c.compareRequired(out, reader, writer)
	c.compareAdditional(out, c.lenientSeverity(), "ADDITIONAL_PROPERTIES", "additionalProperties",
		reader.additional, writer.additional)
	c.compareDependencies(out, reader, writer)
	if c.compareInner(reader.names, writer.names).severity != clean {
		out.warn("PROPERTY_NAMES_NARROWED", step{keyword: "propertyNames"},
			"The reader's propertyNames may refuse names that the writer allows")
	}
	if out.severity != refused && len(reader.patterns)+len(writer.patterns) > 0 {
		c.comparePatterns(out, reader, writer)
		c.compareNamesWithPatterns(out, reader, writer)
	}
}

// find returns nil if the sorted members lack the name.
func (c *checker) find(members []member, name string) *member {
	c.spend(1 + len(name)/bytesPerStep)
	index, found := slices.BinarySearchFunc(members, name, func(m member, name string) int {
		return strings.Compare(m.name, name)
	})
	if !found {
		return nil
	}
	return &members[index]
}

// undeclared returns the schema for a name that is not among the properties. It is nil if that depends
// on a pattern that cannot be run.
func (c *checker) undeclared(o *object, name string) *node {
	schema := o.additional
	for _, p := range o.patterns {
		found, decided := c.matches(p.name, name)
		switch {
		case found:
			return p.schema
		case c.err != nil:
			return nil
		case !decided:
			schema = nil
		}
	}
	return schema
}

// compareAddedProperty judges a property that only the reader declares.
func (c *checker) compareAddedProperty(out *outcome, added member, writer *object) {
	written := c.undeclared(writer, added.name)
	if written == nil || len(writer.patterns) > 0 && written == writer.additional && written.kind == kindAny {
		return // it passes, and compareNamesWithPatterns warns
	}
	at := named("properties", added.name)
	switch inner := c.compareInner(added.schema, written); {
	case inner.severity != refused:
		out.include(at, inner)
	case len(writer.patterns) == 0 && written.kind == kindAny:
		remedy := `. To add optional properties, give every version "additionalProperties": false, ` +
			"or set compatibilityPolicy to LENIENT"
		if c.lenient {
			remedy = ""
		}
		out.report(c.lenientSeverity(), "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", at,
			"The reader has a schema for the property %.100q, which the writer does not declare and so allows with "+
				"any value%s", added.name, remedy)
	default:
		out.report(c.lenientSeverity(), "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at,
			"The reader's property %.100q does not accept what the writer's patternProperties or "+
				"additionalProperties allow for that name", added.name)
	}
}

// compareRemovedProperty judges a property that only the writer declares.
func (c *checker) compareRemovedProperty(out *outcome, reader *object, removed member) {
	accepted := c.undeclared(reader, removed.name)
	if accepted == nil {
		return // it passes, and compareNamesWithPatterns warns
	}
	at := named("properties", removed.name)
	switch inner := c.compareInner(accepted, removed.schema); {
	case inner.severity != refused:
		out.include(at, inner)
	case accepted.kind == kindNever:
		out.report(c.lenientSeverity(), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", at,
			"The writer has the property %.100q, which the reader lacks, and the reader allows no "+
				"additional properties", removed.name)
	default:
		out.report(c.lenientSeverity(), "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at,
			"The reader's patternProperties or additionalProperties do not accept the writer's property %.100q",
			removed.name)
	}
}

func (c *checker) compareRequired(out *outcome, reader, writer *object) {
	for _, name := range reader.required {
		if c.has(writer.required, name) {
			continue
		}
		const missing = "The reader requires the property %.100q, which the writer may leave out"
		const defaulted = missing + ". It has a default, but validators do not fill that in"
		at := named("required", name)
		declared := c.find(reader.properties, name)
		isNew := c.find(writer.properties, name) == nil
		isOpen := writer.additional.kind == kindAny && len(writer.patterns) == 0
		switch {
		case declared == nil:
			out.warn("REQUIRED_ATTRIBUTE_ADDED", at, missing, name)
		case declared.hasDefault && isNew && !isOpen:
			out.warn("REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_UNOPEN_CONTENT_MODEL", at, defaulted, name)
		case declared.hasDefault:
			out.warn("REQUIRED_ATTRIBUTE_WITH_DEFAULT_ADDED", at, defaulted, name)
		case isNew && !isOpen:
			out.refuse("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", at, missing, name)
		default:
			out.refuse("REQUIRED_ATTRIBUTE_ADDED", at, missing, name)
		}
	}
}

func (c *checker) compareDependencies(out *outcome, reader, writer *object) {
	for _, r := range reader.dependentRequired {
		c.spend(1 + len(r.name)/bytesPerStep)
		index, found := slices.BinarySearchFunc(writer.dependentRequired, r.name, func(d dependency, name string) int {
			return strings.Compare(d.name, name)
		})
		rule := "DEPENDENCY_ARRAY_ADDED"
		var written []string
		if found {
			rule = "DEPENDENCY_ARRAY_EXTENDED"
			written = writer.dependentRequired[index].required
		}
		if _, isDropped := c.firstMissing(written, r.required); isDropped {
			rule = "DEPENDENCY_ARRAY_CHANGED"
		}
		if name, isAdded := c.firstMissing(r.required, written); isAdded {
			out.refuse(rule, named("dependencies", r.name),
				"With the property %.100q the reader requires %.100q, and the writer does not", r.name, name)
		}
	}
	for _, r := range reader.dependentSchemas {
		at := named("dependencies", r.name)
		if w := c.find(writer.dependentSchemas, r.name); w != nil {
			out.include(at, c.compare(r.schema, w.schema))
		} else {
			out.refuse("DEPENDENCY_SCHEMA_ADDED", at,
				"With the property %.100q the reader applies a further schema, and the writer does not", r.name)
		}
	}
}

// comparePatterns judges the names that neither schema declares. It only warns, because Confluent's
// registry uses patternProperties only for the properties that were added or removed.
func (c *checker) comparePatterns(out *outcome, reader, writer *object) {
	for _, r := range reader.patterns {
		at := named("patternProperties", r.name)
		if w := c.find(writer.patterns, r.name); w != nil {
			out.includeUpTo(warned, at, c.compareInner(r.schema, w.schema))
			continue
		}
		if c.err != nil {
			return
		}
		// A name with the new pattern may match any of the writer's patterns, or none.
		differs := func(w member) bool { return c.compareInner(r.schema, w.schema).severity != clean }
		if differs(member{schema: writer.additional}) || slices.ContainsFunc(writer.patterns, differs) {
			out.warn("PATTERN_PROPERTY_ADDED", at,
				"The reader's schema for names that match %.100q may refuse values of the writer", r.name)
		}
	}
	for _, w := range writer.patterns {
		if c.find(reader.patterns, w.name) == nil && c.compareInner(reader.additional, w.schema).severity != clean {
			out.warn("PATTERN_PROPERTY_REMOVED", named("patternProperties", w.name),
				"The writer allows names that match %.100q, and the reader may refuse them", w.name)
		}
	}
}

// compareNamesWithPatterns warns about a declared property unless all schemas that the reader applies
// to it accept the writer's values. A pattern also applies to a declared name, and several may apply.
func (c *checker) compareNamesWithPatterns(out *outcome, reader, writer *object) {
	if out.severity != clean {
		return // the object already has a warning, and this one would often repeat it
	}
	for _, p := range slices.Concat(reader.properties, writer.properties) {
		written, _ := c.schemasFor(writer, p.name)
		certain, possible := c.schemasFor(reader, p.name)
		for _, r := range slices.Concat(certain, possible) {
			if r.name != "" && c.find(writer.patterns, r.name) != nil {
				continue // comparePatterns has judged it
			}
			accepts := func(w member) bool { return c.compareInner(r.schema, w.schema).severity == clean }
			if r.schema.kind != kindAny && !slices.ContainsFunc(written, accepts) {
				out.warn("PROPERTY_NOT_COVERED_BY_PATTERN", named("properties", p.name),
					"With the patternProperties, the reader may refuse the writer's values of the property %.100q", p.name)
				return
			}
		}
		if c.err != nil {
			return
		}
	}
}

// schemasFor returns the schemas that apply to a name, and those that may apply because their pattern
// cannot be run. Only the members for patterns have a name.
func (c *checker) schemasFor(o *object, name string) (certain, possible []member) {
	if declared := c.find(o.properties, name); declared != nil {
		certain = append(certain, member{schema: declared.schema})
	}
	for _, p := range o.patterns {
		found, decided := c.matches(p.name, name)
		if found {
			certain = append(certain, p)
		} else if !decided {
			possible = append(possible, p)
		}
	}
	switch {
	case len(certain) > 0:
	case len(possible) > 0:
		possible = append(possible, member{schema: o.additional})
	default:
		certain = append(certain, member{schema: o.additional})
	}
	return certain, possible
}
