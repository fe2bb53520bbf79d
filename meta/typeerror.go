package meta

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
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
	wrong.Field = jsontext.Pointer("/" + wrong.Field).LastToken() // a slash in a key is escaped
	field := cmp.Or(wrong.Field, "it")
	if _, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return fmt.Errorf("%s is not valid base64", field)
	}
	value, needed := valueAt(raw, wrong), wanted(wrong)
	if _, err := strconv.ParseFloat(strings.Trim(value, `"`), 64); err == nil && needed == "a number" {
		needed += " without quotes"
	}
	return fmt.Errorf("%s is %s, %s is needed", field, value, needed)
}

// DecodeField passes the decoder's next value to unmarshal, and names the field in a type error.
// encoding/json does so only for its own errors.
func DecodeField(decoder *jsontext.Decoder, unmarshal func([]byte) error) error {
	text, err := decoder.ReadValue()
	if err != nil {
		return err
	}
	err = unmarshal(text)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		wrong.Field = strings.ReplaceAll(strings.TrimPrefix(string(decoder.StackPointer()), "/"), "/", ".")
	}
	return err
}

// at is the value of a field, nil when it is not found (in a list). The last key may contain dots.
func at(raw json.RawMessage, field string) json.RawMessage {
	var fields map[string]json.RawMessage
	if json.Unmarshal(raw, &fields) != nil {
		return nil
	}
	if value, ok := fields[field]; ok {
		return value
	}
	name, rest, _ := strings.Cut(field, ".")
	return at(fields[name], rest)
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
	kind, number, _ := strings.Cut(wrong.Value, " ")
	switch {
	case raw != nil && len(raw) <= longest && !secretField.MatchString(wrong.Field) && !secretValue.Match(raw):
		return string(raw)
	case kind == "number" && number != "":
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
