package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"kaas/internal/text"
)

// Type is the type of a value, in the words of Kafka's ConfigDef.Type.
type Type string

// The types of Kafka's ConfigDef that occur among the keys below.
const (
	Boolean  Type = "BOOLEAN"
	String   Type = "STRING"
	Short    Type = "SHORT"
	Int      Type = "INT"
	Long     Type = "LONG"
	Double   Type = "DOUBLE"
	List     Type = "LIST"
	Class    Type = "CLASS"
	Password Type = "PASSWORD"
)

// Standing says what kaas does with a key.
type Standing uint8

const (
	// Honoured keys act as Kafka's documentation says.
	Honoured Standing = iota
	// Fixed keys are accepted at the values in Key.Only, which describe what
	// kaas does anyway; every other value is refused with Key.Why.
	Fixed
	// NoEffect keys are accepted at any value of their type and change nothing.
	NoEffect
	// Later keys change nothing yet: what they steer is not built.
	Later
	// Refused keys are an error at any value but the empty one and those in
	// Key.Only, because ignoring them in silence would be dangerous.
	Refused
)

func (s Standing) String() string {
	return [...]string{"honoured", "fixed", "no effect", "later", "refused"}[s]
}

// Synonym is a broker key whose value is the default of a topic key. The
// first one of a list that is set wins.
type Synonym struct {
	Name string
	// UnitMs converts the synonym's unit (hours, minutes) to milliseconds;
	// 0 means that both keys have the same unit.
	UnitMs int64
}

// Key is one row of the tables.
type Key struct {
	Name string
	Type Type
	// Default is the value in force when nobody sets the key. NullDefault
	// means that there is none (Kafka's null).
	Default     string
	NullDefault bool
	// KafkaDefault is Apache Kafka's default where it differs from Default.
	KafkaDefault string
	Doc          string
	// Synonyms of a topic key are broker keys; of a broker key, other broker
	// keys that stand in for it. In order of precedence after the key itself.
	Synonyms []Synonym
	// Dynamic: Kafka lets it change while the broker runs.
	Dynamic bool
	// AtStart: Dynamic in Kafka, but kaas reads it once, when the broker starts.
	AtStart  bool
	Standing Standing
	// Only lists the accepted values of a Fixed key, and those of a Refused
	// key that ask for nothing.
	Only []string
	// Why is the reason behind Fixed, NoEffect, Later and Refused.
	Why string
	// OwnKey marks a key that Apache Kafka does not have.
	OwnKey bool
	// Internal keys are left out of DescribeConfigs, as in Kafka.
	Internal bool
	check    check
	// byEntry says that check judges each entry of a list alone, so an error names only that entry.
	byEntry bool
}

// hidden stands in messages for the value of a sensitive key.
const hidden = "[hidden]"

// Sensitive values are never shown.
func (k *Key) Sensitive() bool { return k.Type == Password }

// Allowed says in words which values the key takes.
func (k *Key) Allowed() string {
	if k.Standing == Fixed {
		return "only " + strings.Join(k.Only, " or ")
	}
	if k.check.allowed != "" {
		return k.check.allowed
	}
	switch k.Type {
	case Boolean:
		return "true or false"
	case Short:
		return "a 16-bit integer"
	case Int:
		return "a 32-bit integer"
	case Long:
		return "a 64-bit integer"
	case Double:
		return "a number"
	case List:
		return "a comma-separated list"
	}
	return "a string"
}

// Validate reports whether value is one that the key takes. The error names
// the key, the value and what is allowed.
func (k *Key) Validate(value string) error {
	_, err := k.parse(value)
	return err
}

// ValueError is the error of a value that its key does not take.
type ValueError struct {
	Key, Value, Allowed, Why string
}

func (e *ValueError) Error() string {
	value := text.RedactMessage(text.RedactSetting(e.Key, e.Value))
	s := fmt.Sprintf("invalid value %q for configuration %s: allowed is %s", value, e.Key, e.Allowed)
	if e.Why != "" {
		s += " (" + e.Why + ")"
	}
	return s
}

func (k *Key) bad(value string) error {
	if k.Sensitive() {
		value = hidden
	}
	allowed := k.Allowed()
	if bits := integerBits[k.Type]; bits != 0 {
		// The words of a row give its smallest value; the largest is its type's.
		if n, err := strconv.ParseInt(strings.TrimSpace(value), 10, bits); errors.Is(err, strconv.ErrRange) && n > 0 {
			allowed += fmt.Sprintf(", and at most %d", n)
		}
	}
	e := &ValueError{Key: k.Name, Value: value, Allowed: allowed, Why: k.noNumber(strings.TrimSpace(value))}
	if k.Standing == Fixed || k.Standing == Refused {
		e.Why = k.Why // elsewhere it says why the key has no effect, not why the value is bad
	}
	return e
}

// units are the endings of names that say what a number counts, where a value with a
// unit of its own (7d, 1GB) is a likely slip.
var units = map[string]string{
	"ms":      "milliseconds without a unit, such as 60000 for a minute or 86400000 for a day",
	"secs":    "seconds without a unit, such as 3600 for an hour",
	"seconds": "seconds without a unit, such as 3600 for an hour",
	"minutes": "minutes without a unit, such as 1440 for a day",
	"hours":   "hours without a unit, such as 168 for a week",
	"bytes":   "bytes without a unit, such as 1048576 for 1 MiB",
}

// noNumber says how to write the value of a numeric key; "" if it is written that way.
func (k *Key) noNumber(value string) string {
	if integerBits[k.Type] == 0 && k.Type != Double {
		return ""
	}
	if _, ok := parseDouble(value); ok && k.Type == Double {
		return ""
	}
	if _, err := strconv.ParseFloat(value, 64); err == nil {
		if _, err := strconv.ParseInt(value, 10, 64); err == nil || errors.Is(err, strconv.ErrRange) || k.Type == Double {
			return ""
		}
		return "write a whole number"
	}
	if unit := units[k.Name[strings.LastIndexByte(k.Name, '.')+1:]]; unit != "" {
		return "write the number of " + unit
	}
	return "write a number"
}

var integerBits = map[Type]int{Short: 16, Int: 32, Long: 64}

// Canonical returns the one spelling of a value. A value that the key does not take stays as it is.
func (k *Key) Canonical(value string) string {
	if parsed, ok := k.parseType(strings.TrimSpace(value)); ok {
		return canonical(parsed)
	}
	return value
}

// parse returns bool, string, int64, float64 or []string. Values are trimmed
// as Kafka's ConfigDef.parseType trims them.
func (k *Key) parse(value string) (any, error) {
	trimmed := strings.TrimSpace(value)
	parsed, ok := k.parseType(trimmed)
	if ok && k.byEntry {
		for _, entry := range parsed.([]string) {
			if !k.check.ok([]string{entry}) {
				return nil, k.bad(entry)
			}
		}
	}
	if !ok || (k.check.ok != nil && !k.check.ok(parsed)) {
		return nil, k.bad(value)
	}
	switch k.Standing {
	case Fixed:
		if !slices.Contains(k.Only, canonical(parsed)) {
			return nil, k.bad(value)
		}
	case Refused:
		if trimmed != "" && !slices.Contains(k.Only, trimmed) {
			return nil, &ValueError{Key: k.Name, Value: value, Allowed: "not to set it", Why: k.Why}
		}
	}
	return parsed, nil
}

func (k *Key) parseType(value string) (any, bool) {
	switch k.Type {
	case Boolean:
		switch strings.ToLower(value) {
		case "true":
			return true, true
		case "false":
			return false, true
		}
		return nil, false
	case Short, Int, Long:
		n, err := strconv.ParseInt(value, 10, integerBits[k.Type])
		return n, err == nil
	case Double:
		return parseDouble(value)
	case List:
		return splitList(value), true
	}
	return value, true
}

// parseDouble reads as Java's Double.parseDouble, which takes the suffix of a literal, as in 0.5d,
// and rounds what is too large to infinity. No key has a use for NaN.
func parseDouble(value string) (float64, bool) {
	f, err := strconv.ParseFloat(value, 64)
	if last := len(value) - 1; err != nil && last > 0 && strings.Contains("dDfF", value[last:]) {
		f, err = strconv.ParseFloat(value[:last], 64)
	}
	return f, (err == nil || errors.Is(err, strconv.ErrRange)) && !math.IsNaN(f)
}

// splitMap returns the entries of a map. Kafka uses Java's String.split for those, which drops
// empty entries at the end. In a list they are an error.
func splitMap(value string) []string {
	entries := splitList(value)
	for len(entries) > 0 && entries[len(entries)-1] == "" {
		entries = entries[:len(entries)-1]
	}
	return entries
}

// cutMapEntry splits at the last colon, so an IPv6 address needs no brackets.
func cutMapEntry(entry string) (name, value string, ok bool) {
	colon := strings.LastIndexByte(entry, ':')
	if colon < 0 {
		return "", "", false
	}
	return strings.TrimSpace(entry[:colon]), strings.TrimSpace(entry[colon+1:]), true
}

// distinct drops repeated elements in place, as Kafka does when it reads a list.
func distinct(list []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(list, func(element string) bool {
		repeated := seen[element]
		seen[element] = true
		return repeated
	})
}

// splitList splits at commas with blanks around them; "" is the empty list.
func splitList(value string) []string {
	if value = strings.TrimSpace(value); value == "" {
		return nil
	}
	parts := strings.Split(value, ",")
	for i := range parts {
		parts[i] = strings.TrimSpace(parts[i])
	}
	return parts
}

// canonical renders a parsed value as Kafka's ConfigDef.convertToString does.
func canonical(parsed any) string {
	switch v := parsed.(type) {
	case bool:
		return strconv.FormatBool(v)
	case int64:
		return strconv.FormatInt(v, 10)
	case float64:
		return formatDouble(v)
	case []string:
		return strings.Join(v, ",")
	}
	return parsed.(string)
}

// formatDouble renders as Java's Double.toString: with at least one digit after the point, and with
// an exponent below 0.001 and from ten million.
func formatDouble(f float64) string {
	if math.IsInf(f, 0) {
		return strings.TrimPrefix(strconv.FormatFloat(f, 'f', -1, 64), "+") + "inity"
	}
	digits, suffix := strconv.FormatFloat(f, 'f', -1, 64), ""
	if size := math.Abs(f); size >= 1e7 || size < 1e-3 && size != 0 {
		var exponent string
		digits, exponent, _ = strings.Cut(strconv.FormatFloat(f, 'E', -1, 64), "E")
		n, _ := strconv.Atoi(exponent) // FormatFloat wrote it
		suffix = "E" + strconv.Itoa(n)
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return digits + suffix
}

// described is a value as DescribeConfigs shows it: parsed, and rendered again. Text that does not
// parse, which a key without effect can hold, stays as it is.
func (k *Key) described(value string) string {
	parsed, ok := k.parseType(strings.TrimSpace(value))
	if !ok {
		return value
	}
	if list, isList := parsed.([]string); isList {
		parsed = distinct(list)
	}
	return canonical(parsed)
}

// check restricts the values of a type; the zero check takes them all.
type check struct {
	ok      func(parsed any) bool
	allowed string
}

func between(low, high int64) check {
	words := fmt.Sprintf("%d to %d", low, high)
	switch high {
	case math.MaxInt16, math.MaxInt32, math.MaxInt64:
		words = fmt.Sprintf("%d or more", low)
	}
	return check{func(p any) bool { n := p.(int64); return n >= low && n <= high }, words}
}

func atLeast(low int64) check { return between(low, math.MaxInt64) }

func ratio(low, high float64) check {
	return check{
		func(p any) bool { f := p.(float64); return f >= low && f <= high },
		fmt.Sprintf("%g to %g", low, high),
	}
}

func oneOf(values ...string) check {
	return check{
		func(p any) bool { return slices.Contains(values, p.(string)) },
		"one of " + strings.Join(values, ", "),
	}
}

// someOf takes lists of known elements. The empty list is one of them, as in
// Kafka: cleanup.policy= keeps everything.
func someOf(values ...string) check {
	return check{func(p any) bool {
		for _, e := range p.([]string) {
			if !slices.Contains(values, e) {
				return false
			}
		}
		return true
	}, "a list of " + strings.Join(values, ", ")}
}

// oneOfFold is oneOf without regard to case.
func oneOfFold(values ...string) check {
	return check{
		func(p any) bool {
			return slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, p.(string)) })
		},
		"one of " + strings.Join(values, ", "),
	}
}

func index(keys []Key) map[string]*Key {
	m := make(map[string]*Key, len(keys))
	for i := range keys {
		m[keys[i].Name] = &keys[i]
	}
	return m
}

func sorted(keys []Key) []*Key {
	out := make([]*Key, len(keys))
	for i := range keys {
		out[i] = &keys[i]
	}
	slices.SortFunc(out, func(a, b *Key) int { return strings.Compare(a.Name, b.Name) })
	return out
}

var (
	topicIndex   = sync.OnceValue(func() map[string]*Key { return index(topicKeys) })
	brokerIndex  = sync.OnceValue(func() map[string]*Key { return index(brokerKeys) })
	topicSorted  = sync.OnceValue(func() []*Key { return sorted(topicKeys) })
	brokerSorted = sync.OnceValue(func() []*Key { return sorted(brokerKeys) })
)

// TopicKeys returns every topic key of Kafka 4.4, sorted by name. The rows
// are shared and must not be written.
func TopicKeys() []*Key { return topicSorted() }

// BrokerKeys returns every broker key that has a row of its own, sorted by
// name. Keys of which kaas only knows that they have no effect are not among
// them, see [InertKey].
func BrokerKeys() []*Key { return brokerSorted() }

// TopicKey returns the row of a topic key, or nil.
func TopicKey(name string) *Key { return topicIndex()[name] }

// BrokerKey returns the row of a broker key, or nil.
func BrokerKey(name string) *Key { return brokerIndex()[name] }
