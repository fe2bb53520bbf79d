package records

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord/group"
	"kaas/coord/share"
	"kaas/meta"
	"kaas/registry/serde"
)

// readInternal returns the name of a record's type and the structs of its key and value.
type readInternal func(rawKey, rawValue []byte) (name string, key, value any, err error)

func internalFormat(topic string) readInternal {
	switch topic {
	case meta.ConsumerOffsetsTopic:
		return group.DecodeRecord
	case meta.TransactionStateTopic:
		return readTransaction
	case meta.ShareGroupStateTopic:
		return share.DecodeRecord
	}
	return nil
}

func readTransaction(rawKey, rawValue []byte) (name string, key, value any, err error) {
	k, v := kmsg.NewTxnMetadataKey(), kmsg.NewTxnMetadataValue()
	if err = k.ReadFrom(rawKey); err == nil && rawValue != nil {
		err = v.ReadFrom(rawValue)
		value = v
	}
	return "TransactionLog", k, value, err
}

func decodeInternal(r *Record, read readInternal) error {
	name, key, value, err := read(r.Key.Raw, r.Value.Raw)
	if err != nil {
		return fmt.Errorf("it is not a record of %s: %w", r.Topic, err)
	}
	fields := structTree(reflect.Indirect(reflect.ValueOf(key)))
	for _, name := range []string{"version", "kind"} { // both say the type
		delete(fields, name)
	}
	fields["type"] = name
	if r.Key.Decoded, err = asJSON(fields); err == nil && value != nil {
		r.Value.Decoded, err = asJSON(treeOf(reflect.ValueOf(value)))
	}
	return err
}

func asJSON(tree any) (*serde.Decoded, error) {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(tree); err != nil {
		return nil, err
	}
	return &serde.Decoded{Format: "internal", JSON: []byte(strings.TrimSpace(text.String()))}, nil
}

// treeOf writes topic ids as Kafka's tools do, and states by their names.
func treeOf(v reflect.Value) any {
	if v = reflect.Indirect(v); !v.IsValid() {
		return nil
	}
	switch named, isNamed := v.Interface().(fmt.Stringer); {
	case v.CanConvert(reflect.TypeFor[[16]byte]()) && v.Kind() == reflect.Array:
		id := v.Convert(reflect.TypeFor[[16]byte]()).Interface().([16]byte)
		return base64.RawURLEncoding.EncodeToString(id[:])
	case v.Kind() == reflect.Struct:
		return structTree(v)
	case v.Kind() == reflect.Map:
		entries := map[string]any{}
		for key, value := range v.Seq2() {
			entries[fmt.Sprint(treeOf(key))] = treeOf(value)
		}
		return entries
	case v.Kind() == reflect.Slice && v.Type() != reflect.TypeFor[[]byte]():
		list := make([]any, v.Len())
		for i := range list {
			list[i] = treeOf(v.Index(i))
		}
		return list
	case isNamed:
		return named.String()
	}
	return v.Interface()
}

func structTree(v reflect.Value) map[string]any {
	fields := map[string]any{}
	for _, field := range reflect.VisibleFields(v.Type()) {
		if field.IsExported() && !field.Anonymous && field.Name != "UnknownTags" {
			name := strings.ReplaceAll(field.Name, "ID", "Id")
			fields[string(unicode.ToLower(rune(name[0])))+name[1:]] = treeOf(v.FieldByIndex(field.Index))
		}
	}
	return fields
}
