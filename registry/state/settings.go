package state

import (
	"cmp"
	"encoding/json"
	"iter"
	"maps"

	"kaas/internal/limits"
)

// Config has the settings of a subject or a context. An empty field is inherited.
type Config struct {
	Alias              string    `json:"alias,omitempty"`
	Normalize          *bool     `json:"normalize,omitempty"`
	ValidateFields     *bool     `json:"validateFields,omitempty"`
	ValidateNewSchemas *bool     `json:"validateNewSchemas,omitempty"`
	ValidateRules      *bool     `json:"validateRules,omitempty"`
	Level              string    `json:"compatibilityLevel,omitempty"`
	Policy             string    `json:"compatibilityPolicy,omitempty"`
	Group              string    `json:"compatibilityGroup,omitempty"`
	DefaultMetadata    *Metadata `json:"defaultMetadata,omitempty"`
	OverrideMetadata   *Metadata `json:"overrideMetadata,omitempty"`
	DefaultRuleSet     *RuleSet  `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet    *RuleSet  `json:"overrideRuleSet,omitempty"`
	// ValidateNames is what Confluent 8.1 calls ValidateNewSchemas. The settings in force have only the latter.
	ValidateNames *bool `json:"validateNames,omitempty"`

	// These say that a KafkaSchema has set the level or the policy, which then ends with its line in
	// the manifest. No client sees them.
	LevelByManifest  bool `json:"kaasLevelByManifest,omitempty"`
	PolicyByManifest bool `json:"kaasPolicyByManifest,omitempty"`
}

// DefaultLevel applies where no level is set.
const DefaultLevel = "BACKWARD"

func (c *Config) inherit(parent *Config) {
	c.Normalize = cmp.Or(c.Normalize, parent.Normalize)
	c.ValidateFields = cmp.Or(c.ValidateFields, parent.ValidateFields)
	c.ValidateNewSchemas = cmp.Or(c.ValidateNewSchemas, parent.ValidateNewSchemas, parent.ValidateNames)
	c.ValidateRules = cmp.Or(c.ValidateRules, parent.ValidateRules)
	c.Level = cmp.Or(c.Level, parent.Level)
	c.Policy = cmp.Or(c.Policy, parent.Policy)
	c.Group = cmp.Or(c.Group, parent.Group)
	c.DefaultMetadata = cmp.Or(c.DefaultMetadata, parent.DefaultMetadata)
	c.OverrideMetadata = cmp.Or(c.OverrideMetadata, parent.OverrideMetadata)
	c.DefaultRuleSet = cmp.Or(c.DefaultRuleSet, parent.DefaultRuleSet)
	c.OverrideRuleSet = cmp.Or(c.OverrideRuleSet, parent.OverrideRuleSet)
}

// Patch has new values for fields of a Config, by their names in JSON. A null clears a field.
type Patch map[string]json.RawMessage

// Patched returns the configuration with the patch applied.
func (c Config) Patched(patch Patch) (Config, *Refusal) {
	if patch["validateNames"] != nil || patch["validateNewSchemas"] != nil {
		c.ValidateNames, c.ValidateNewSchemas = nil, nil
	}
	c.LevelByManifest = c.LevelByManifest && patch["compatibilityLevel"] == nil
	c.PolicyByManifest = c.PolicyByManifest && patch["compatibilityPolicy"] == nil
	var fields Patch
	var patched Config
	err := json.Unmarshal(encode(c), &fields)
	if err == nil {
		maps.Copy(fields, patch)
		err = json.Unmarshal(encode(fields), &patched)
	}
	if err != nil {
		return patched, refuse(CodeInvalidRequest, "The configuration is invalid: %.300s.", err)
	}
	if size := len(encode(patched)); size > limits.RegistryContractBytes {
		return patched, refuse(CodeTooLarge, "The configuration has %d bytes, and the limit is %d.",
			size, limits.RegistryContractBytes)
	}
	return patched, cmp.Or(patched.DefaultRuleSet.Validate(), patched.OverrideRuleSet.Validate())
}

// Mode says which changes a subject accepts.
type Mode string

// The modes. ReadOnlyOverride on a context also applies to its subjects that have their own mode.
const (
	ReadWrite        Mode = "READWRITE"
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	Import           Mode = "IMPORT"
)

const globalScope = ":" + GlobalContext + ":"

// HasDefaults reports whether a scope shows the built-in settings while it has none of its own.
func HasDefaults(scope string) bool { return scope == "" || scope == globalScope }

// scopesOf lists where the settings of a subject or a context come from, nearest first.
func scopesOf(subject string) [3]string {
	return [3]string{subject, Join(ContextOf(subject), ""), globalScope}
}

// OwnConfig returns what was set for exactly this subject or context, or nil. The subject "" is the
// default context.
func (i *Image) OwnConfig(subject string) *Config { return i.configs.get(subject) }

// Config returns the settings in force. Each falls back to the context, and then to GlobalContext.
func (i *Image) Config(subject string) (config Config) {
	for _, scope := range scopesOf(subject) {
		if own := i.OwnConfig(scope); own != nil {
			config.inherit(own)
		}
	}
	if own := i.OwnConfig(subject); own != nil {
		config.Alias = own.Alias
	}
	config.Level = cmp.Or(config.Level, DefaultLevel)
	return config
}

// Resolve returns the subject that an alias stands for, or else the subject itself.
func (i *Image) Resolve(subject string) string {
	context, name := Split(subject)
	if own := i.OwnConfig(subject); own != nil && own.Alias != "" && name != "" {
		return Qualify(context, own.Alias)
	}
	return subject
}

// Aliases yields each subject that is an alias, and the subject that it stands for.
func (i *Image) Aliases() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for subject := range i.configs.all() {
			if target := i.Resolve(subject); target != subject && !yield(subject, target) {
				return
			}
		}
	}
}

// OwnMode returns what was set for exactly this subject or context, or "".
func (i *Image) OwnMode(subject string) Mode { return i.modes.get(subject) }

// SubjectsWithMode yields the subjects of a context that have their own mode.
func (i *Image) SubjectsWithMode(context string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for subject := range withPrefix(i.modes, Join(context, "")) {
			if in, name := Split(subject); in == context && name != "" && !yield(subject) {
				return
			}
		}
	}
}

// Mode returns the mode in force.
func (i *Image) Mode(subject string) (mode Mode) {
	if i.OwnMode("") == ReadOnlyOverride {
		return ReadOnlyOverride
	}
	for _, scope := range scopesOf(subject) {
		if own := i.OwnMode(scope); mode == "" || own == ReadOnlyOverride {
			mode = own
		}
	}
	return cmp.Or(mode, ReadWrite)
}

func (i *Image) checkWritable(subject string) *Refusal {
	if mode := i.Mode(subject); mode != ReadWrite && mode != Import {
		return refuse(CodeNotPermitted, "%s is in read-only mode (%.40s). Set the mode READWRITE to change it.",
			describe(subject), mode)
	}
	return nil
}
