package registry

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/registry/check"
	"kaas/registry/state"
)

// In this file a subject can also be a context, and "" is the default context. Aliases do not apply.

// settingsImage lets every caller read the settings of a context, since they apply to its subjects.
func (s *Service) settingsImage(ctx context.Context, c Caller, subject string) (*state.Image, error) {
	if _, name := state.Split(subject); name != "" && !s.may(c, auth.OperationDescribeConfigs, subject) {
		if err := s.require(c, auth.OperationDescribe, subject); err != nil {
			return nil, err
		}
	}
	return s.current(ctx)
}

// Config returns the configuration in force if inherited is true. Otherwise it returns the
// subject's own, or the error state.CodeNoConfig.
func (s *Service) Config(ctx context.Context, c Caller, subject string, inherited bool) (state.Config, error) {
	subject = state.Canonical(subject)
	image, err := s.settingsImage(ctx, c, subject)
	if err != nil {
		return state.Config{}, err
	}
	if inherited {
		return image.Config(subject), nil
	}
	if own := image.ShownConfig(subject); own != nil {
		return *own, nil
	}
	return state.Config{}, refuse(state.CodeNoConfig, "Subject '%s' does not have subject-level compatibility "+
		"configured. Add defaultToGlobal=true to see what it inherits.", subject)
}

// Mode is Config for the mode, with the error state.CodeNoMode.
func (s *Service) Mode(ctx context.Context, c Caller, subject string, inherited bool) (state.Mode, error) {
	subject = state.Canonical(subject)
	image, err := s.settingsImage(ctx, c, subject)
	if err != nil {
		return "", err
	}
	switch mode := image.Mode(subject); {
	case inherited, mode == state.ReadOnlyOverride, image.OwnMode(subject) != "":
		return mode, nil
	case state.HasDefaults(subject):
		return state.ReadWrite, nil
	}
	return "", refuse(state.CodeNoMode, "Subject '%s' does not have subject-level mode configured. "+
		"Add defaultToGlobal=true to see what it inherits.", subject)
}

// alter authorizes, submits and audits a change that needs the right AlterConfigs. The function
// validate may be nil. It runs once the caller is known to have that right.
func (s *Service) alter(
	ctx context.Context, c Caller, change state.Change, detail string, validate func() error,
) (_ state.Result, err error) {
	change.Subject = state.Canonical(change.Subject)
	defer func() {
		s.audit(Change{Caller: c, Action: string(change.Action), Subject: change.Subject, Detail: detail}, err)
	}()
	if err := s.require(c, auth.OperationAlterConfigs, change.Subject); err != nil {
		return state.Result{}, err
	}
	if err := checkScope(change.Subject); err != nil {
		return state.Result{}, err
	}
	if validate != nil {
		if err := validate(); err != nil {
			return state.Result{}, err
		}
	}
	return s.submit(ctx, change)
}

// The names in a state.Patch of the fields that have a fixed set of values.
const (
	LevelField  = "compatibilityLevel"
	policyField = "compatibilityPolicy"
)

// SetConfig changes the fields that the patch has.
func (s *Service) SetConfig(ctx context.Context, c Caller, subject string, patch state.Patch) error {
	return s.setConfig(ctx, c, subject, patch, s.ownerOf(subject))
}

func (s *Service) setConfig(ctx context.Context, c Caller, subject string, patch state.Patch, owner Owner) error {
	patch = maps.Clone(patch)
	values, refusal := state.Config{}.Patched(patch)
	level, levelErr := check.ParseLevel(values.Level)
	validate := func() error {
		if refusal != nil {
			return refused(refusal)
		}
		if isSet(patch[LevelField]) && levelErr != nil {
			return invalidLevel(levelErr)
		}
		policy, err := check.ParsePolicy(values.Policy)
		if values.Policy != "" && err != nil {
			return invalidPolicy(err)
		}
		for field, value := range map[string]string{LevelField: string(level), policyField: string(policy)} {
			if value != "" {
				patch[field] = quoted(value)
			}
		}
		if err := owner.checkSettings(subject, patch); err != nil {
			return err
		}
		if values.Alias != "" {
			if err := checkSubject(state.Qualify(state.ContextOf(subject), values.Alias)); err != nil {
				return err
			}
		}
		// A full registry still lets a level be changed.
		image := s.image()
		if growth := values.Bytes() - image.OwnConfig(state.Canonical(subject)).Bytes(); growth > 100 {
			return s.memory.admit(image, growth)
		}
		return nil
	}
	_, err := s.alter(ctx, c, state.Change{Action: state.SetConfig, Subject: subject, Patch: patch},
		describePatch(patch, level), validate)
	return err
}

func invalidLevel(err error) error {
	return refuse(state.CodeInvalidLevel, "Invalid compatibility level: %v.", err)
}

func invalidPolicy(err error) error {
	return refuse(state.CodeInvalidLevel, "Invalid compatibility policy: %v.", err)
}

func isSet(value json.RawMessage) bool { return value != nil && string(value) != "null" }

// quoted is for constants that need no escaping.
func quoted(text string) json.RawMessage { return json.RawMessage(`"` + text + `"`) }

// describePatch names the fields for the audit log. Only the level's value is shown.
func describePatch(patch state.Patch, level check.Level) string {
	fields := slices.DeleteFunc(slices.Sorted(maps.Keys(patch)), func(f string) bool { return f == LevelMark || f == PolicyMark })
	if i := slices.Index(fields, LevelField); i >= 0 && level != "" {
		fields[i] = string(level)
	}
	return strings.Join(fields, " ")
}

// DeleteConfig returns the configuration that the subject had.
func (s *Service) DeleteConfig(ctx context.Context, c Caller, subject string) (*state.Config, error) {
	result, err := s.alter(ctx, c, state.Change{Action: state.DeleteConfig, Subject: subject}, "", func() error {
		return s.ownerOf(subject).checkSettings(subject, state.Patch{LevelField: {}, policyField: {}})
	})
	return result.Config, err
}

// SetMode accepts the mode in either case. Without force, IMPORT is only for what has no schemas.
func (s *Service) SetMode(ctx context.Context, c Caller, subject, name string, force bool) error {
	mode := state.Mode(strings.ToUpper(name))
	modes := []state.Mode{state.ReadWrite, state.ReadOnly, state.ReadOnlyOverride, state.Import}
	validate := func() error {
		if !slices.Contains(modes, mode) {
			return refuse(state.CodeInvalidMode, "Invalid mode %.60q. Use one of %v.", name, modes)
		}
		if mode == state.Import {
			if err := s.require(c, auth.OperationAlterConfigs, ""); err != nil {
				return err
			}
		}
		if image := s.image(); subject != "" && image.OwnMode(state.Canonical(subject)) == "" {
			return s.memory.admit(image, 0)
		}
		return nil
	}
	detail := string(mode[:min(len(mode), 60)])
	if force {
		detail += " force"
	}
	change := state.Change{Action: state.SetMode, Subject: subject, Mode: mode, Force: force}
	_, err := s.alter(ctx, c, change, detail, validate)
	return err
}

// DeleteMode returns the mode that the subject had.
func (s *Service) DeleteMode(ctx context.Context, c Caller, subject string) (state.Mode, error) {
	result, err := s.alter(ctx, c, state.Change{Action: state.DeleteMode, Subject: subject}, "", nil)
	return result.Mode, err
}

// DeleteModes is DeleteMode that, for a context, also covers those of its subjects that the caller
// may configure. The context's own mode goes last, so that a request that failed can be repeated.
func (s *Service) DeleteModes(ctx context.Context, c Caller, scope string) (state.Mode, error) {
	scope = state.Canonical(scope)
	context, name := state.Split(scope)
	if name != "" || !s.may(c, auth.OperationAlterConfigs, scope) {
		return s.DeleteMode(ctx, c, scope)
	}
	image, err := s.current(ctx)
	if err != nil {
		return "", err
	}
	if image.OwnMode(scope) == "" && !state.HasDefaults(scope) {
		return s.DeleteMode(ctx, c, scope)
	}
	for subject := range image.SubjectsWithMode(context) {
		if !s.may(c, auth.OperationAlterConfigs, subject) {
			continue
		}
		// Another request may have deleted the mode in between.
		if _, err := s.DeleteMode(ctx, c, subject); err != nil && !hasCode(err, state.CodeNoSubject) {
			return "", err
		}
	}
	return s.DeleteMode(ctx, c, scope)
}
