// Package check parses schemas of any format, and judges a new one at a compatibility level. The
// broker and "kaas schemas check" both use it, so they give the same verdict.
package check

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/registry/format"
)

// ErrUnreadable is wrapped by the error of an Earlier's Parse if another attempt cannot succeed.
var ErrUnreadable = errors.New("delete that version, or use the level NONE")

// Earlier is a registered version. It is parsed only if the level needs it.
type Earlier struct {
	Version int32
	Type    format.Type
	Parse   func() (format.Schema, error)
}

// Result has one sentence for each finding, with its path, rule and version. The newest version
// comes first. If there are too many findings, the last sentence says so.
type Result struct {
	Problems []string
	Warnings []string
}

// Compatible judges a schema against the earlier versions, which are in ascending order. An error
// means that there is no verdict. It wraps format.ErrTooComplex, or the error of an Earlier's Parse.
func Compatible(level Level, o format.CheckOptions, t format.Type, schema format.Schema, earlier []Earlier) (Result, error) {
	level, err := ParseLevel(string(level))
	if err != nil || level == None {
		return Result{}, err
	}
	if !level.NeedsAll(o, t) {
		earlier = earlier[max(len(earlier)-1, 0):]
	}
	c := comparison{level: level, options: o, schemaType: cmp.Or(t, format.Avro), schema: schema}
	err = contain.Request.Run(nil, func() error { return c.withAll(earlier) }, "format", t)
	// One problem settles the verdict, whatever the older versions would have added.
	if err != nil && len(c.result.Problems) == 0 {
		return Result{}, err
	}
	return c.result, nil
}

const lenientAdvice = "To allow this change, set compatibilityPolicy=LENIENT for the subject."

// comparison collects the findings about one new schema.
type comparison struct {
	level      Level
	options    format.CheckOptions
	schemaType format.Type
	schema     format.Schema
	result     Result
}

func (c *comparison) withAll(earlier []Earlier) error {
	start := time.Now()
	for i, old := range slices.Backward(earlier) {
		c.options.OnlyValues = !c.level.Transitive() && i < len(earlier)-1
		problems := len(c.result.Problems)
		if problems > limits.RegistryCheckFindings || problems > 0 && c.options.OnlyValues {
			return nil
		}
		if time.Since(start) > limits.RegistryCheckTime {
			return fmt.Errorf("%w: after %v, %d of %d versions were still to be compared with it; "+
				"delete old versions, or use compatibilityPolicy=LENIENT and a level that is not transitive",
				format.ErrTooComplex, limits.RegistryCheckTime, i+1, len(earlier))
		}
		if err := c.with(old); err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) with(old Earlier) error {
	version := fmt.Sprintf("version %d", old.Version)
	if oldType := cmp.Or(old.Type, format.Avro); oldType != c.schemaType {
		if c.options.OnlyValues {
			return nil
		}
		c.result.Problems = appendFinding(c.result.Problems, fmt.Sprintf(
			"SCHEMA_TYPE_CHANGED: The new schema has the type %s, and %s has the type %.60s.",
			c.schemaType, version, oldType))
		return nil
	}
	oldSchema, err := old.Parse()
	if c.options.OnlyValues && errors.Is(err, ErrUnreadable) {
		c.result.Warnings = appendFinding(c.result.Warnings,
			"The new schema was not compared with "+version+", which cannot be parsed.")
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s cannot be parsed: %w", version, err)
	}
	if c.options.Latest == nil {
		c.options.Latest = oldSchema
	}
	if c.level.newReadsOld() {
		err = c.read(c.schema, oldSchema, "The reader is the new schema, and the writer is "+version+".")
	}
	if err == nil && c.level.oldReadsNew() {
		err = c.read(oldSchema, c.schema, "The reader is "+version+", and the writer is the new schema.")
	}
	if err != nil {
		return fmt.Errorf("comparing with %s: %w", version, err)
	}
	return nil
}

// read adds the findings of one direction. The sentence roles says which schema is which.
func (c *comparison) read(reader, writer format.Schema, roles string) error {
	c.options.WriterIsNew = writer == c.schema
	verdict, err := reader.CanRead(writer, c.options)
	if err == nil && c.options.OnlyValues && len(verdict.Altered) > 0 {
		verdict.Altered, err = c.withoutInherited(verdict.Altered, reader, writer)
	}
	if err != nil {
		return err
	}
	for _, problem := range verdict.Problems {
		c.result.Problems = appendFinding(c.result.Problems, describe(problem, roles))
	}
	for _, change := range verdict.Altered {
		if c.options.Lenient {
			c.result.Warnings = appendFinding(c.result.Warnings, describe(change, roles))
		} else {
			c.result.Problems = appendFinding(c.result.Problems, describe(change, roles)+" "+lenientAdvice)
		}
	}
	for _, warning := range verdict.Warnings {
		c.result.Warnings = appendFinding(c.result.Warnings, describe(warning, roles))
	}
	return nil
}

// withoutInherited drops the findings that the latest version has too. That change is past, as after
// an import, and would otherwise block every later version.
func (c *comparison) withoutInherited(found []format.Problem, reader, writer format.Schema) ([]format.Problem, error) {
	if c.options.WriterIsNew {
		writer = c.options.Latest
	} else {
		reader = c.options.Latest
	}
	inherited, err := reader.CanRead(writer, c.options)
	return slices.DeleteFunc(found, func(p format.Problem) bool {
		return slices.ContainsFunc(inherited.Altered, func(other format.Problem) bool {
			return other.Rule == p.Rule && other.Path == p.Path
		})
	}), err
}

func describe(p format.Problem, roles string) string {
	detail := strings.TrimSuffix(p.Detail, ".")
	return fmt.Sprintf("%s at %.1000s: %.2000s. %s", p.Rule, cmp.Or(p.Path, "the top level"), detail, roles)
}

func appendFinding(findings []string, finding string) []string {
	switch {
	case len(findings) < limits.RegistryCheckFindings:
		return append(findings, finding)
	case len(findings) == limits.RegistryCheckFindings:
		return append(findings, fmt.Sprintf("Only the first %d findings are shown.", len(findings)))
	}
	return findings
}
