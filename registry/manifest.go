package registry

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"kaas/internal/limits"
	"kaas/registry/check"
	"kaas/registry/format"
	"kaas/registry/state"
)

// Manifest is the spec of a KafkaSchema.
type Manifest struct {
	Name       string
	Subject    string
	Type       format.Type
	Schema     string
	References []ManifestReference
	// An empty Compatibility or Policy ends the one that a manifest has set, and leaves any other.
	Compatibility, Policy string
}

// Pinned returns the manifest with a version in each reference that has none, as far as versionOf
// knows one. That is the version of the subject's own manifest, which after a revert is not the latest.
func (m Manifest) Pinned(versionOf func(subject string) int32) Manifest {
	m.References = slices.Clone(m.References)
	for i, to := range m.References {
		if to.Version <= 0 {
			m.References[i].Version = versionOf(state.Qualify(state.ContextOf(m.Subject), to.Subject))
		}
	}
	return m
}

// Owner is the KafkaSchema that has a subject. The zero value is none.
type Owner struct {
	Name, Compatibility, Policy string
	// Version has the manifest's schema. It is 0 until that is registered.
	Version int32
}

func (s *Service) ownerOf(subject string) Owner {
	if s.options.OwnerOf == nil {
		return Owner{}
	}
	return s.options.OwnerOf(subject)
}

// refuse is the error for a request that the manifest would undo or contradict.
func (o Owner) refuse(subject, what string) error {
	return refuse(state.CodeNotPermitted, "Subject '%s' belongs to the KafkaSchema %q. "+
		"Change %s in that manifest, or remove the manifest.", subject, o.Name, what)
}

// checkSettings refuses a patch of a setting that the manifest has.
func (o Owner) checkSettings(subject string, patch state.Patch) error {
	for field, value := range map[string]string{LevelField: o.Compatibility, policyField: o.Policy} {
		if given := patch[field]; value != "" && given != nil && !bytes.Equal(given, quoted(value)) {
			return o.refuse(subject, "the compatibility")
		}
	}
	return nil
}

// checkDeletion refuses to delete the version that the manifest would register again.
func (o Owner) checkDeletion(image *state.Image, change state.Change) error {
	if o.Name == "" || change.Permanent {
		return nil
	}
	if change.Action == state.DeleteVersion {
		if version, missing := image.Version(change.Subject, change.Version, false); missing != nil || version.Number != o.Version {
			return nil
		}
	}
	return refuse(state.CodeNotPermitted, "Subject '%s' belongs to the KafkaSchema %q, which would register "+
		"its schema again. Remove that manifest first.", change.Subject, o.Name)
}

// ManifestReference is a reference whose version is 0 or -1 for the latest.
type ManifestReference struct {
	Name    string
	Subject string
	Version int32
}

// Registered says which version has a manifest's schema.
type Registered struct {
	ID            int32
	Version       int32
	LatestVersion int32
	Warnings      []string
}

// ApplyManifest registers the schema unless the subject has it, and sets the subject's level and
// policy. A schema that is refused leaves both as they were. Only what it changes is audited, since
// a manifest is applied again and again.
func (s *Service) ApplyManifest(ctx context.Context, m Manifest) (Registered, error) {
	caller := Caller{Principal: "KafkaSchema:" + m.Name, Trusted: true}
	r := Request{Subject: state.Canonical(m.Subject), Content: state.Content{Type: m.Type, Text: m.Schema}, byManifest: true}
	for _, reference := range m.References {
		reference.Version = cmp.Or(reference.Version, state.Latest)
		r.Content.References = append(r.Content.References, state.Reference(reference))
	}
	image, err := s.current(ctx)
	if err != nil {
		return Registered{}, err
	}
	if target := image.Resolve(r.Subject); target != r.Subject {
		return Registered{}, refuse(state.CodeNotPermitted, "Subject '%s' is an alias. Use '%s' in the manifest.",
			r.Subject, target)
	}
	if err := s.applySettings(ctx, image, caller, r, m); err != nil {
		return Registered{}, err
	}
	registration, err := s.register(ctx, caller, r)
	if err != nil {
		return Registered{}, err
	}
	if registration.Added {
		s.auditRegistration(caller, r.Subject, registration, nil)
	}
	latest := cmp.Or(s.image().Subject(r.Subject).Latest(), registration.Version)
	return Registered{
		ID: registration.Schema.ID, Version: registration.Number, LatestVersion: latest.Number,
		Warnings: registration.Warnings,
	}, nil
}

// The members of a state.Patch for state.Config.LevelByManifest and PolicyByManifest.
const (
	LevelMark  = "kaasLevelByManifest"
	PolicyMark = "kaasPolicyByManifest"
)

func (s *Service) applySettings(ctx context.Context, image *state.Image, caller Caller, r Request, m Manifest) error {
	level, err := check.ParseLevel(m.Compatibility)
	if m.Compatibility != "" && err != nil {
		return invalidLevel(err)
	}
	policy, err := check.ParsePolicy(m.Policy)
	if m.Policy != "" && err != nil {
		return invalidPolicy(err)
	}
	own := cmp.Or(image.OwnConfig(r.Subject), &state.Config{})
	writable := image.Mode(r.Subject) != state.ReadOnly && image.Mode(r.Subject) != state.ReadOnlyOverride
	patch, onlyMarks := state.Patch{}, true
	follow := func(field, mark, has string, isMarked bool, wanted string, given bool) {
		switch {
		case given && (has != wanted || !isMarked && writable):
			patch[field], patch[mark] = quoted(wanted), json.RawMessage("true")
			onlyMarks = onlyMarks && has == wanted
		case !given && isMarked:
			patch[field], onlyMarks = json.RawMessage("null"), false
		}
	}
	follow(LevelField, LevelMark, own.Level, own.LevelByManifest, string(level), m.Compatibility != "")
	follow(policyField, PolicyMark, own.Policy, own.PolicyByManifest, string(policy), m.Policy != "")
	if len(patch) == 0 {
		return nil
	}
	if err := s.rehearse(ctx, image, caller, r, patch); err != nil {
		return err
	}
	if next, refusal := own.Patched(patch); refusal == nil && next == (state.Config{}) {
		_, err = s.alter(ctx, caller, state.Change{Action: state.DeleteConfig, Subject: r.Subject}, "", nil)
		return err
	}
	// A manifest must not fail for its marks on a registry that only mirrors another.
	if err := s.setConfig(ctx, caller, r.Subject, patch, Owner{}); !onlyMarks || !errors.Is(err, ErrReadOnly) {
		return err
	}
	return nil
}

// rehearse returns the error that a registration would get with settings that are not made yet.
func (s *Service) rehearse(ctx context.Context, image *state.Image, caller Caller, r Request, patch state.Patch) error {
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
	defer cancel()
	w := s.newWorker(ctx)
	defer w.close()
	return w.run(image, func() error {
		c, known, err := w.prepare(caller, r)
		if err != nil || known != nil {
			return err
		}
		config, refusal := c.config.Patched(patch)
		if refusal != nil {
			return refused(refusal)
		}
		inherited := image.Config(state.Join(state.ContextOf(r.Subject), ""))
		config.Level, config.Policy = cmp.Or(config.Level, inherited.Level), cmp.Or(config.Policy, inherited.Policy)
		c.config = config
		_, _, err = c.judge()
		return err
	})
}
