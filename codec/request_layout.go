package codec

import (
	"bytes"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// wireKind says how a value is laid out in a request.
type wireKind uint8

const (
	wireFixed wireKind = iota
	wireString
	wireBytes
	wireArray
	wireStruct
	wireNullableStruct
)

// wireField is the layout of one value in one version of a request.
type wireField struct {
	name   string
	kind   wireKind
	size   int         // of wireFixed
	fields []wireField // of a struct, without its tagged fields; of an array, its element
}

// layouts caches requestLayout: layoutKey to *wireField.
var layouts sync.Map

type layoutKey struct{ key, version int16 }

// requestLayout returns the layout of a request body. kmsg has no schema at run time, so the layout
// is derived from its encoder: fields are written in the order of the struct, and a field is part of
// a version if changing it changes the bytes.
func requestLayout(key, version int16) *wireField {
	if known, ok := layouts.Load(layoutKey{key, version}); ok {
		return known.(*wireField)
	}
	message := kmsg.RequestForKey(key)
	message.SetVersion(version)
	layout := layoutOf(message, reflect.ValueOf(message).Elem(), kmsg.NameForKey(key))
	layouts.Store(layoutKey{key, version}, &layout)
	return &layout
}

// layoutOf describes v, which is a part of message.
func layoutOf(message kmsg.Request, v reflect.Value, name string) wireField {
	t := v.Type()
	switch {
	case t.Kind() == reflect.String, t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.String:
		return wireField{name: name, kind: wireString}
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return wireField{name: name, kind: wireBytes}
	case t.Kind() == reflect.Slice:
		return wireField{name: name, kind: wireArray, fields: []wireField{layoutOf(message, v.Index(0), name)}}
	case t.Kind() == reflect.Pointer:
		return wireField{name: name, kind: wireNullableStruct, fields: structLayout(message, v.Elem())}
	case t.Kind() == reflect.Struct:
		return wireField{name: name, kind: wireStruct, fields: structLayout(message, v)}
	}
	return wireField{name: name, kind: wireFixed, size: int(t.Size())}
}

func structLayout(message kmsg.Request, v reflect.Value) []wireField {
	var fields []wireField
	before := message.AppendTo(nil)
	for i := range v.NumField() {
		name, field := v.Type().Field(i).Name, v.Field(i)
		if field.Type() == tagsType || name == "Version" && v.Addr().Interface() == any(message) {
			continue
		}
		original := reflect.ValueOf(field.Interface())
		change(field)
		if after := message.AppendTo(nil); !bytes.Equal(before, after) && !(message.IsFlexible() && addsTag(before, after)) {
			if field.Kind() == reflect.Struct {
				field.Set(original) // its fields are changed one by one, starting from their defaults
			}
			fields = append(fields, layoutOf(message, field, name))
		}
		field.Set(original)
	}
	return fields
}

var tagsType = reflect.TypeFor[kmsg.Tags]()

// addsTag reports whether the first difference is a count of tagged fields that went from 0 to 1.
// The compact length of a string or array that gained an element is at least 2.
func addsTag(before, after []byte) bool {
	for i := range min(len(before), len(after)) {
		if before[i] != after[i] {
			return before[i] == 0 && after[i] == 1 && len(after) > len(before)
		}
	}
	return false
}

// change gives v another value than its default. A list gets one element.
func change(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(!v.Bool())
	case reflect.String:
		v.SetString(v.String() + "x")
	case reflect.Array:
		change(v.Index(0))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setDefault(v.Index(0))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setDefault(v.Elem())
		if v.Elem().Kind() == reflect.String {
			change(v.Elem())
		}
	case reflect.Struct:
		change(v.Field(0))
	case reflect.Float64:
		v.SetFloat(v.Float() + 1)
	default:
		if v.CanInt() {
			v.SetInt(v.Int() ^ 1)
		} else {
			v.SetUint(v.Uint() ^ 1)
		}
	}
}

func setDefault(v reflect.Value) {
	if defaulter, ok := v.Addr().Interface().(interface{ Default() }); ok {
		defaulter.Default()
	}
}
