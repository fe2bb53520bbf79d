package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/registry/check"
	"kaas/registry/state"
)

// registryConfig is the answer of GET /config.
type registryConfig map[string]any

const levelMember = "compatibilityLevel"

func (c registryConfig) text(member string) string {
	text, _ := c[member].(string)
	return text
}

// hasMoreThanLevel reports whether the configuration has another setting, such as normalize.
func (c registryConfig) hasMoreThanLevel() bool {
	for member, value := range c {
		if member != levelMember && value != nil {
			return true
		}
	}
	return false
}

func configPath(subject string) string {
	if subject == "" {
		return "/config"
	}
	return SubjectPath("/config", subject)
}

// configOf returns an empty configuration if the subject has none. Registries differ in the code
// with which they say so.
func (s *SchemaSession) configOf(ctx context.Context, subject string, parameters ...sr.Param) (registryConfig, error) {
	var config registryConfig
	err := s.Get(ctx, configPath(subject), &config, parameters...)
	if refused, ok := errors.AsType[*sr.ResponseError](err); ok && refused.StatusCode == http.StatusNotFound && subject != "" {
		return nil, nil
	}
	return config, err
}

// defaultLevel returns the level of a context's subjects that have none of their own.
func (s *SchemaSession) defaultLevel(ctx context.Context, context string) (string, error) {
	scope := state.Join(context, "")
	config, err := s.configOf(ctx, scope, sr.DefaultToGlobal)
	switch level := config.text(levelMember); {
	case err != nil || level != "":
		return level, err
	case scope != "":
		return s.defaultLevel(ctx, "")
	}
	return "", fmt.Errorf("the answer to /config has no %s; check schema.registry.url", levelMember)
}

type compatibility struct {
	Subject string `json:"subject,omitempty"`
	Level   string `json:"compatibility"`
	// Inherited is nil if the registry does not tell. It shows an inherited level as the subject's own
	// once the subject has any other setting.
	Inherited *bool `json:"inherited"`
}

func (s *SchemaSession) compatibilityOf(ctx context.Context, subject string) (compatibility, error) {
	level, err := s.defaultLevel(ctx, state.ContextOf(subject))
	if err != nil || subject == "" {
		return compatibility{Level: level, Inherited: new(false)}, err
	}
	own, err := s.configOf(ctx, subject)
	switch ownLevel := own.text(levelMember); {
	case ownLevel == "":
		return compatibility{subject, level, new(true)}, err
	case ownLevel == level && own.hasMoreThanLevel():
		return compatibility{subject, level, nil}, nil
	default:
		return compatibility{subject, ownLevel, new(false)}, nil
	}
}

// ShowCompatibility prints the level of a subject, or with "" the global one.
func (s *SchemaSession) ShowCompatibility(ctx context.Context, subject string) error {
	found, err := s.compatibilityOf(ctx, subject)
	if err != nil {
		return about(levelOf(subject), err)
	}
	rows := table{heading: "SUBJECT COMPATIBILITY INHERITED"}
	if subject == "" {
		rows.add("<global>", found.Level, found.Inherited)
		return s.session.print(found, rows)
	}
	// A level may be set before the first version, so a misspelt subject is no error.
	if _, name := state.Split(subject); name != "" && IsMissingSubject(s.Get(ctx, versionsPath(subject), new([]int))) {
		s.session.notice("subject %s has no schema; see kaas schemas list", subject)
	}
	rows.add(subject, found.Level, found.Inherited)
	return s.session.print(found, rows)
}

func levelOf(subject string) string {
	if subject == "" {
		return "the global compatibility level"
	}
	return "the compatibility level of subject " + subject
}

// SetCompatibility sets the level of a subject, or with "" the global one, and prints it.
func (s *SchemaSession) SetCompatibility(ctx context.Context, subject string, level check.Level) error {
	if err := s.putLevel(ctx, subject, &level); err != nil {
		return about(levelOf(subject), err)
	}
	return s.ShowCompatibility(ctx, subject)
}

func (s *SchemaSession) putLevel(ctx context.Context, subject string, level *check.Level) error {
	body := map[string]*check.Level{"compatibility": level}
	return s.repeatable(ctx, http.MethodPut, configPath(subject), body, new(json.RawMessage))
}

// UnsetCompatibility removes a level, and prints the one that applies then. Other settings stay.
func (s *SchemaSession) UnsetCompatibility(ctx context.Context, subject string) error {
	own, err := s.configOf(ctx, subject)
	switch {
	case err != nil || own.text(levelMember) == "":
	case own.hasMoreThanLevel(): // a DELETE would take those too
		err = s.clearLevel(ctx, subject)
	default:
		err = s.repeatable(ctx, http.MethodDelete, configPath(subject), nil, new(json.RawMessage))
	}
	if err != nil {
		return about(levelOf(subject), err)
	}
	return s.ShowCompatibility(ctx, subject)
}

// clearLevel checks its effect, because some registries ignore a null.
func (s *SchemaSession) clearLevel(ctx context.Context, subject string) error {
	if err := s.putLevel(ctx, subject, nil); err != nil {
		return err
	}
	after, err := s.compatibilityOf(ctx, subject)
	if err == nil && subject != "" && after.Inherited != nil && !*after.Inherited {
		return errors.New("the registry removes it only together with the subject's other settings; use --set instead")
	}
	return err
}
