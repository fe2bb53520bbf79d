package audit

import (
	"encoding/base64"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/limits"
	"kaas/internal/text"
)

// Admin requests have one shape: a few options and lists of entries, such as topics or ACLs. Their
// responses have a list of results. This file reads both by reflection.

// entry is one element of a request's lists. It gets one line.
type entry struct {
	list   string        // the name of the request's field
	value  reflect.Value // invalid if the request has no entries
	result string
	failed bool // no part of the entry succeeded
}

func entriesOf(request reflect.Value) []entry {
	var entries []entry
	for i := range request.NumField() {
		list := request.Field(i)
		if list.Kind() != reflect.Slice || list.Type().Elem().Kind() == reflect.Uint8 {
			continue
		}
		name := request.Type().Field(i).Name
		for j := range list.Len() {
			value := reflect.New(list.Type().Elem()).Elem()
			value.Set(list.Index(j))
			entries = append(entries, entry{list: name, value: value, result: resultUnknown, failed: true})
		}
	}
	if entries == nil {
		return []entry{{result: resultUnknown, failed: true}}
	}
	return entries
}

// identities returns the names by which an entry and its result can be matched.
func identities(v reflect.Value) []string {
	if v.Kind() == reflect.String {
		return []string{v.String()}
	}
	if v.Kind() != reflect.Struct {
		return nil
	}
	var names []string
	for _, name := range []string{"Topic", "TopicID", "Group", "User", "Name", "ResourceName"} {
		field := reflect.Indirect(v.FieldByName(name))
		switch {
		case !field.IsValid():
		case name == "ResourceName":
			names = append(names, fmt.Sprint(v.FieldByName("ResourceType"), ":", field))
		case field.Kind() == reflect.String || !field.IsZero():
			names = append(names, fmt.Sprint(field))
		}
	}
	return names
}

// setResults matches results to entries by name, or by position if the results have no names.
func setResults(entries []entry, response reflect.Value) {
	var results [][]int16
	byName := map[string][]int16{}
	for i := range response.NumField() {
		list := response.Field(i)
		for j := 0; list.Kind() == reflect.Slice && j < list.Len(); j++ {
			codes := errorCodes(nil, list.Index(j))
			results = append(results, codes)
			for _, name := range identities(list.Index(j)) {
				byName[name] = codes
			}
		}
	}
	all, overall := errorCodes(nil, response), response.FieldByName("ErrorCode")
	for i := range entries {
		e := &entries[i]
		var codes []int16
		if overall.IsValid() && overall.Int() != 0 {
			codes = []int16{int16(overall.Int())}
		} else if names := identities(e.value); len(byName) > 0 && len(names) > 0 {
			codes = byName[names[0]]
		} else if len(results) == len(entries) {
			codes = results[i]
		}
		if codes == nil {
			codes = all
		}
		// A change that timed out may have been made.
		e.result, e.failed = codeNames(codes), !slices.Contains(codes, 0) && !slices.Contains(codes, kerr.RequestTimedOut.Code)
	}
}

// errorCodes adds the distinct error codes at any depth of v.
func errorCodes(codes []int16, v reflect.Value) []int16 {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			codes = errorCodes(codes, v.Index(i))
		}
	case reflect.Struct:
		if field := v.FieldByName("ErrorCode"); field.IsValid() && !slices.Contains(codes, int16(field.Int())) {
			codes = append(codes, int16(field.Int()))
		}
		for i := range v.NumField() {
			if v.Field(i).Kind() == reflect.Slice {
				codes = errorCodes(codes, v.Field(i))
			}
		}
	}
	return codes
}

func codeNames(codes []int16) string {
	if len(codes) == 0 {
		return "NONE"
	}
	names := make([]string, len(codes))
	for i, code := range codes {
		if names[i] = "NONE"; code != 0 {
			names[i] = kerr.TypedErrorForCode(code).Message
		}
	}
	return strings.Join(names, ",")
}

const hidden = "[hidden]"

// publicStrings lists the string fields that hold no secret. Others are hidden, so that a field
// of a new API is not logged before somebody has looked at it. Byte slices are always hidden.
var publicStrings = map[string]bool{
	"Topic": true, "TopicNames": true, "Group": true, "Groups": true, "Name": true, "ResourceName": true,
	"Principal": true, "Host": true, "Dir": true, "Type": true, "Key": true,
}

// describer turns messages into maps and lists for the log's encoder, which does the quoting.
type describer struct {
	publicConfig func(key string) bool
	valuesLeft   int
}

// describeEntry returns the entry together with the request's options, such as validateOnly.
func describeEntry(request reflect.Value, e *entry, publicConfig func(string) bool) map[string]any {
	d := describer{publicConfig, limits.AuditLineValues}
	fields := d.fields(request, false)
	delete(fields, "version")
	delete(fields, "timeoutMillis")
	if !e.value.IsValid() {
		return fields
	}
	fields[lowerFirst(e.list)] = d.value(e.list, e.value)
	return fields
}

func (d *describer) fields(v reflect.Value, withLists bool) map[string]any {
	fields := map[string]any{}
	for i := range v.NumField() {
		name, field := v.Type().Field(i).Name, v.Field(i)
		if name == "UnknownTags" || field.Kind() == reflect.Slice && !withLists {
			continue
		}
		if key := v.FieldByName("Name"); name == "Value" && key.Kind() == reflect.String && d.publicConfig(key.String()) {
			if content := reflect.Indirect(field); content.Kind() == reflect.String {
				field = reflect.ValueOf(text.RedactSetting(key.String(), content.String()))
			}
			fields["value"] = d.value("Name", field)
		} else {
			fields[lowerFirst(name)] = d.value(name, field)
		}
	}
	return fields
}

func (d *describer) value(name string, v reflect.Value) any {
	if v = reflect.Indirect(v); !v.IsValid() {
		return nil
	}
	switch value := v.Interface().(type) {
	case string:
		if publicStrings[name] {
			return clip(value)
		}
	case [16]byte:
		return base64.RawURLEncoding.EncodeToString(value[:])
	case []byte:
	case fmt.Stringer:
		return value.String()
	case float64:
		return strconv.FormatFloat(value, 'f', -1, 64) // JSON has no NaN
	case bool, int8, int16, int32, int64:
		return value
	default:
		if v.Kind() == reflect.Struct {
			return d.fields(v, true)
		} else if v.Kind() == reflect.Slice {
			return d.list(name, v)
		}
	}
	return hidden
}

func (d *describer) list(name string, v reflect.Value) []any {
	list := []any{}
	for i := range v.Len() {
		if d.valuesLeft--; d.valuesLeft < 0 {
			return append(list, fmt.Sprintf("and %d more", v.Len()-i))
		}
		list = append(list, d.value(name, v.Index(i)))
	}
	return list
}

func lowerFirst(name string) string { return strings.ToLower(name[:1]) + name[1:] }

// clip returns a copy of bounded length. The argument may be a view of a request's frame.
func clip(text string) string {
	if len(text) > limits.AuditStringBytes {
		return text[:limits.AuditStringBytes] + "…"
	}
	return strings.Clone(text)
}
