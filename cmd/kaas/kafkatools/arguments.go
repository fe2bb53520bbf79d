package kafkatools

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"kaas/cmd/kaas/cli"
)

// usageError is a fault in the arguments.
type usageError struct{ error }

func usagef(format string, args ...any) error {
	return usageError{errors.New(cli.Escape(fmt.Sprintf(format, args...)))}
}

func isUsageError(err error) bool {
	_, ok := errors.AsType[usageError](err)
	return ok
}

type optionKind int

const (
	switchOption optionKind = iota // takes no value
	textOption
	numberOption // 32 bits
	listOption   // may be repeated
)

// syntax has the names of a tool's options, separated by spaces. Every tool also has
// --bootstrap-server and --command-config.
type syntax struct {
	switches, texts, numbers, lists string
	// aliases maps short names, and those of earlier versions of Kafka, to the names above.
	aliases     map[string]string
	hasOperands bool
}

func (s syntax) options() map[string]optionKind {
	options := map[string]optionKind{"bootstrap-server": textOption, "command-config": textOption}
	for kind, names := range map[optionKind]string{
		switchOption: s.switches, textOption: s.texts, numberOption: s.numbers, listOption: s.lists,
	} {
		for name := range strings.FieldsSeq(names) {
			options[name] = kind
		}
	}
	return options
}

func (s syntax) help() string {
	suffixes := map[optionKind]string{textOption: " TEXT", numberOption: " NUMBER", listOption: " TEXT..."}
	var text strings.Builder
	options := s.options()
	for _, name := range slices.Sorted(maps.Keys(options)) {
		fmt.Fprintf(&text, "  --%s%s\n", name, suffixes[options[name]])
	}
	return text.String()
}

// find takes one dash for two, and a unique prefix for the name, as Kafka's parser does.
func (s syntax) find(flag string) (string, optionKind, error) {
	given := strings.TrimPrefix(flag[1:], "-")
	given = cmp.Or(s.aliases[given], given)
	options := s.options()
	if kind, found := options[given]; found {
		return given, kind, nil
	}
	names := slices.DeleteFunc(slices.Collect(maps.Keys(options)), func(name string) bool {
		return !strings.HasPrefix(name, given)
	})
	if len(names) != 1 {
		return "", 0, usagef("the option %s is not supported", flag)
	}
	return names[0], options[names[0]], nil
}

// arguments are the options by their full names, and the words that belong to none.
type arguments struct {
	values   map[string][]string
	numbers  map[string]int32
	operands []string
}

// parse quotes no text in its errors, because one may be a password.
func (s syntax) parse(args []string) (arguments, error) {
	a := arguments{values: map[string][]string{}, numbers: map[string]int32{}}
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") {
			a.operands = append(a.operands, args[i])
			continue
		}
		flag, value, hasValue := strings.Cut(args[i], "=")
		name, kind, err := s.find(flag)
		switch {
		case err != nil:
			return a, err
		case kind == switchOption && hasValue && value != "true":
			return a, usagef("%s takes no value", flag)
		case kind != switchOption && !hasValue && i+1 < len(args) && !strings.HasPrefix(args[i+1], "--"):
			i++
			value = args[i]
		}
		if err := a.add(name, kind, value); err != nil {
			return a, err
		}
	}
	return a, nil
}

func (a arguments) add(name string, kind optionKind, value string) error {
	switch {
	case kind == switchOption:
	case value == "": // an unset shell variable must not select all topics
		return usagef("--%s needs a value", name)
	case kind != listOption && a.has(name):
		return usagef("--%s may be given once", name)
	case kind == numberOption:
		n, err := strconv.ParseInt(value, 10, 32)
		if err != nil {
			return usagef("--%s takes a whole number up to %d, got %q", name, math.MaxInt32, value)
		}
		a.numbers[name] = int32(n)
	}
	a.values[name] = append(a.values[name], value)
	return nil
}

func (a arguments) has(name string) bool { return len(a.values[name]) > 0 }

func (a arguments) value(name string) string { return cmp.Or(a.values[name]...) }

func (a arguments) require(names ...string) error {
	for _, name := range names {
		if !a.has(name) {
			return usagef("--%s is missing", name)
		}
	}
	return nil
}

// exclude refuses the others if the first option is given.
func (a arguments) exclude(name string, others ...string) error {
	if i := slices.IndexFunc(others, a.has); i >= 0 && a.has(name) {
		return usagef("--%s cannot be used with --%s", others[i], name)
	}
	return nil
}

// oneOf returns the only one of these options that is given.
func (a arguments) oneOf(names ...string) (string, error) {
	given := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !a.has(name) })
	if len(given) != 1 {
		return "", usagef("give exactly one of --%s", strings.Join(names, ", --"))
	}
	return given[0], nil
}

// properties are those of the console producer's reader or the console consumer's formatter.
type properties map[string]string

// properties returns the defaults, changed by an option's values. It refuses other keys.
func (c *call) properties(option string, defaults properties) (properties, error) {
	all := maps.Clone(defaults)
	for _, setting := range c.values[option] {
		key, value, _ := strings.Cut(setting, "=")
		if _, known := defaults[key]; !known {
			return nil, usagef("the property %s is not supported, only %s",
				key, strings.Join(slices.Sorted(maps.Keys(defaults)), ", "))
		}
		all[key] = value
		if defaults.isBoolean(key) && !all.isBoolean(key) { // Kafka's tools go on too
			fmt.Fprintf(c.Err, "the property %s is neither true nor false, and counts as false\n", key)
		}
	}
	return all, nil
}

func (p properties) isTrue(key string) bool {
	return strings.EqualFold(strings.TrimSpace(p[key]), "true")
}

func (p properties) isBoolean(key string) bool {
	return p.isTrue(key) || strings.EqualFold(strings.TrimSpace(p[key]), "false")
}
