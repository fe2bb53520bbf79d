package state

import (
	"iter"
	"strconv"

	"kaas/internal/limits"
)

// Resolved is a reference and the version that it names.
type Resolved struct {
	Name    string
	Version *Version
}

// Closure returns the direct and indirect references of a schema in a context, each after those
// that it needs. Of several references with one name, the first counts. Soft-deleted versions are
// found too.
func (i *Image) Closure(context string, references []Reference) ([]Resolved, *Refusal) {
	if len(references) == 0 {
		return nil, nil
	}
	var closure []Resolved
	seen := map[string]bool{}
	var visit func(context string, references []Reference) *Refusal
	visit = func(context string, references []Reference) *Refusal {
		for _, reference := range references {
			if seen[reference.Name] {
				continue
			}
			seen[reference.Name] = true
			if len(seen) > limits.RegistryReferences {
				return TooManyReferences()
			}
			subject := Qualify(context, reference.Subject)
			version, missing := i.Version(subject, reference.Version, true)
			if missing != nil {
				return MissingReference(reference)
			}
			if refusal := visit(version.Schema.Context, version.Schema.References); refusal != nil {
				return refusal
			}
			closure = append(closure, Resolved{reference.Name, version})
		}
		return nil
	}
	refusal := visit(context, references)
	return closure, refusal
}

// TooManyReferences is the refusal for a schema above the limit.
func TooManyReferences() *Refusal {
	return refuse(CodeTooLarge, "The schema needs more than %d other schemas, directly or indirectly.",
		limits.RegistryReferences)
}

// MissingReference is the refusal for a reference that names no version.
func MissingReference(r Reference) *Refusal {
	version := "version " + strconv.Itoa(int(r.Version))
	if r.Version == Latest {
		version = "the latest version"
	}
	return refuse(CodeInvalidSchema, "Invalid schema: the reference %.200q needs %s of subject %.1024q, "+
		"which is not registered. Register that first.", r.Name, version, r.Subject)
}

func referenceKey(subject string, version int32) string {
	return strconv.Itoa(int(version)) + "," + strconv.Itoa(len(subject)) + "," + subject
}

// isReferenced also counts schemas whose versions are all soft-deleted. Their ids are still served.
func (i *Image) isReferenced(subject string, version int32) bool {
	for range i.byReference.withPrefix(referenceKey(subject, version)) {
		return true
	}
	return false
}

// Referrers yields the schemas that refer to a version directly and are not deleted, in the order
// of context and id.
func (i *Image) Referrers(v *Version) iter.Seq[*Schema] {
	return func(yield func(*Schema) bool) {
		for schema := range i.byReference.withPrefix(referenceKey(v.Subject, v.Number)) {
			if i.isLive(schema) && !yield(schema) {
				return
			}
		}
	}
}

func (i *Image) isLive(s *Schema) bool {
	for version := range i.Uses(s) {
		if !version.Deleted {
			return true
		}
	}
	return false
}

func (i *Image) checkUnreferenced(v *Version) *Refusal {
	for range i.Referrers(v) {
		return refuse(CodeReferenced, "Other schemas have references to version %d of subject '%s'. "+
			"Delete them first; the version's referencedby lists them.", v.Number, v.Subject)
	}
	return nil
}
