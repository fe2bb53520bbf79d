package meta

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ExplainType says what is wrong with a value of another type than its field has, in
// the words of the manifest and not in Go's. raw is the JSON that was read.
func ExplainType(raw json.RawMessage, err error) error {
	if moment, ok := errors.AsType[*time.ParseError](err); ok {
		return fmt.Errorf("metadata.creationTimestamp is %q, a time such as 2026-01-31T12:00:00Z is needed", moment.Value)
	}
	var wrong *json.UnmarshalTypeError
	if !errors.As(err, &wrong) {
		if text, ok := strings.CutPrefix(err.Error(), "json: "); ok {
			return errors.New(text)
		}
		return err
	}
	field := cmp.Or(wrong.Field, "it")
	if in, key := badText(raw, wrong); in != nil { // an element of a mapping of texts: the decoder names the mapping
		field, wrong.Field, raw = field+"."+key, key, in
	}
	value, needed := valueAt(raw, wrong), wanted(wrong)
	if _, err := strconv.ParseFloat(strings.Trim(value, `"`), 64); err == nil && needed == "a number" {
		needed += " without quotes"
	}
	return fmt.Errorf("%s is %s, %s is needed", field, value, needed)
}

// at is the value of a field, nil when it is not found (in a list).
func at(raw json.RawMessage, field string) json.RawMessage {
	for _, name := range strings.Split(field, ".") {
		var fields map[string]json.RawMessage
		if json.Unmarshal(raw, &fields) != nil {
			return nil
		}
		raw = fields[name]
	}
	return raw
}

// badText is the mapping, and its first key, that has no text where only texts may be.
func badText(raw json.RawMessage, wrong *json.UnmarshalTypeError) (in json.RawMessage, key string) {
	var texts map[string]json.RawMessage
	in = at(raw, wrong.Field)
	if wrong.Type.Kind() != reflect.String || wrong.Value == "object" || json.Unmarshal(in, &texts) != nil {
		return nil, ""
	}
	for _, key := range slices.Sorted(maps.Keys(texts)) {
		if !strings.HasPrefix(string(texts[key]), `"`) {
			return in, key
		}
	}
	return nil, ""
}

// secretField and secretValue match values that may hold a password or a key.
var (
	secretField = regexp.MustCompile(`(authentication|scram|sha256|salt|Key|valueFrom|secretKeyRef)$`)
	secretValue = regexp.MustCompile(`(?i)password|secret|jaas|key|@`)
)

// valueAt is the text of the value, or what kind of value it is when it can't be
// found (in a list) or is long or secret.
func valueAt(raw json.RawMessage, wrong *json.UnmarshalTypeError) string {
	const longest = 60
	raw = at(raw, wrong.Field)
	kind, number, isNumber := strings.Cut(wrong.Value, " ")
	switch {
	case raw != nil && len(raw) <= longest && !secretField.MatchString(wrong.Field) && !secretValue.Match(raw):
		return string(raw)
	case isNumber:
		return number
	case kind == "object":
		return "a mapping"
	case kind == "array":
		return "a list"
	}
	return "a " + kind
}

func wanted(wrong *json.UnmarshalTypeError) string {
	switch wrong.Type.Kind() {
	case reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64:
		largest := int64(math.MaxInt64) >> (64 - wrong.Type.Bits())
		if strings.HasPrefix(wrong.Value, "number") {
			return fmt.Sprintf("a whole number of at most %d", largest)
		}
		return "a number"
	case reflect.Float64:
		return "a number"
	case reflect.String:
		return "a string (in quotes)"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice, reflect.Array:
		return "a list"
	}
	return "a mapping"
}
