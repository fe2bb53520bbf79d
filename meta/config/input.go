package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// input is the text of all settings, before it is typed and checked.
type input struct {
	env    []string
	values map[string]string
	// origins say where each value was set: a variable, or a file and a line.
	origins map[string]string
	// shadowed are variables that lost against another variable for the same key.
	shadowed []variable
	// written holds the text of values whose references were replaced. Messages show it in
	// place of the value, which may be a secret.
	written map[string]string
	// unresolved holds the error of values whose references could not be replaced. It stops the
	// start only if the key has an effect.
	unresolved map[string]error
	// applied are keys without a row that had an effect, such as port.
	applied map[string]bool
	// order numbers the keys as they were set.
	order map[string]int
	sets  int
	// warnings are those that come up while keys are derived.
	warnings []Warning
	dirs     imageDirs
	// onlyLoopback becomes Broker.LoopbackByDefault.
	onlyLoopback bool
}

func newInput(env []string) *input {
	return &input{env: env, values: map[string]string{}, origins: map[string]string{},
		written: map[string]string{}, unresolved: map[string]error{}, applied: map[string]bool{},
		order: map[string]int{}, dirs: defaultImageDirs}
}

// readInput collects files, variables and overrides; what comes later wins.
func readInput(files, env, overrides []string) (*input, error) {
	in := newInput(env)
	for _, file := range files {
		properties, err := readProperties(file)
		if err != nil {
			return nil, fmt.Errorf("configuration file: %w", err)
		}
		for _, p := range properties {
			in.set(p.key, p.value, fmt.Sprintf("%s line %d", file, p.line))
		}
	}
	winners := fromEnvironment(env)
	for _, v := range keyVariables(env) {
		if v.value == winners[v.key] {
			in.set(v.key, v.value, v.name)
		} else {
			in.shadowed = append(in.shadowed, v)
		}
	}
	for _, o := range overrides {
		name, value, ok := strings.Cut(o, "=")
		if name = strings.TrimSpace(name); !ok || name == "" {
			return nil, fmt.Errorf("invalid override %q: allowed is key=value", RedactSetting(o))
		}
		in.set(name, value, "--override")
		in.shadowed = slices.DeleteFunc(in.shadowed, func(v variable) bool { return v.key == name })
	}
	return in, nil
}

func (in *input) set(key, value, origin string) {
	in.values[key], in.origins[key] = strings.TrimSpace(value), origin
	in.sets++
	in.order[key] = in.sets
}

func (in *input) has(key string) bool { return in.values[key] != "" }

func (in *input) keys() []string { return slices.Sorted(maps.Keys(in.values)) }

// derive sets key to a value that follows from other keys.
func (in *input) derive(key, value string, from ...string) {
	from = slices.DeleteFunc(from, func(source string) bool { return !in.has(source) })
	in.set(key, value, "derived from "+strings.Join(from, " and "))
	for _, source := range from {
		in.applied[source] = true
		if text, ok := in.written[source]; ok {
			in.written[key] = text
		}
	}
}

// RedactSetting returns key=value as it may be shown. The value stays only if the key is known to
// hold no secret, because the key of a secret may be misspelt, and a URL may have a password in it.
func RedactSetting(setting string) string {
	name, value, hasValue := strings.Cut(setting, "=")
	name = strings.TrimSpace(name)
	k := AnyBrokerKey(name)
	switch {
	case k != nil && !k.Sensitive() && !strings.ContainsAny(value, "@?") && !strings.HasSuffix(name, ".url"):
		return setting
	case !hasValue && k != nil:
		return name
	case hasValue && keyShape().MatchString(name):
		return name + "=" + hidden
	}
	return hidden
}

// alias lets messages about key say where it was set under another spelling.
func (in *input) alias(key, spelling string) {
	in.origins[key] = in.origins[spelling]
	if text, ok := in.written[spelling]; ok {
		in.written[key] = text
	}
}

// keyShape matches text that can be meant as a key. Other text may be part of a password or of
// a private key that lost its continuation backslash, and is not logged.
var keyShape = lazyRegexp(`^([\w.-]{1,100}\.[\w.-]{0,100}|[a-zA-Z_-]{1,40})$`)

// describe names a setting in a message: its key and where it was set.
func (in *input) describe(key string) string {
	switch {
	case keyShape().MatchString(key):
		return key + " (" + in.origins[key] + ")"
	case len(key) < 200 && keyShape().MatchString(normalKey(key)) && strings.Contains(key, "."):
		return strconv.QuoteToASCII(key) + " (" + in.origins[key] + ")"
	}
	return "at " + in.origins[key]
}

// explain adds to the error of a bad value where it was set, and takes out what a config
// provider supplied.
func (in *input) explain(err error) error {
	var bad *ValueError
	if !errors.As(err, &bad) {
		return err
	}
	if text, ok := in.written[bad.Key]; ok {
		if bad.Value != hidden {
			bad.Value = text
		}
	} else {
		for key, text := range in.written { // the value of a synonym
			if bad.Value != "" && bad.Value == in.values[key] && !in.has(bad.Key) {
				bad.Value = text
			}
		}
	}
	if origin := in.origins[bad.Key]; origin != "" {
		return fmt.Errorf("%w [%s]", err, origin)
	}
	return err
}
