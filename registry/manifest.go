package registry

import (
	"cmp"
	"context"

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
	// Compatibility is empty if the manifest leaves the subject's level alone.
	Compatibility string
	// Policy is empty if it leaves the subject's compatibilityPolicy alone.
	Policy string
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
	r := Request{Subject: state.Canonical(m.Subject), Content: state.Content{Type: m.Type, Text: m.Schema}}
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
	registration, err := s.register(ctx, caller, r, true)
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

func (s *Service) applySettings(ctx context.Context, image *state.Image, caller Caller, r Request, m Manifest) error {
	own := cmp.Or(image.OwnConfig(r.Subject), &state.Config{})
	patch := state.Patch{}
	if m.Compatibility != "" {
		level, err := check.ParseLevel(m.Compatibility)
		if err != nil {
			return invalidLevel(err)
		}
		if own.Level != string(level) {
			patch[LevelField] = quoted(string(level))
		}
	}
	if m.Policy != "" {
		policy, err := check.ParsePolicy(m.Policy)
		if err != nil {
			return invalidPolicy(err)
		}
		if own.Policy != string(policy) {
			patch[policyField] = quoted(string(policy))
		}
	}
	if len(patch) == 0 {
		return nil
	}
	if err := s.rehearse(ctx, image, caller, r, patch); err != nil {
		return err
	}
	return s.SetConfig(ctx, caller, r.Subject, patch)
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
		c.config = config
		_, _, err = c.judge(true)
		return err
	})
}
