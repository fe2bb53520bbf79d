package codec

import (
	"reflect"
	"strings"
	"sync"
	"unsafe"

	"kaas/internal/limits"
)

// lengthBytes is an upper bound for the length in front of a string, bytes or an array, in any
// version and for any size that an answer may have.
const lengthBytes = 4

// shape is what measuring needs to know about a type of a kmsg response.
type shape struct {
	kind reflect.Kind
	// fixed is the encoded size of a value whose strings and lists are empty.
	fixed int
	// variable: values differ in size, or have an error code to count.
	variable bool
	// element of a slice or pointer.
	element *shape
	// memory of one value, if it is a struct. Lists of strings and numbers are mostly shared with
	// the broker's state.
	memory int
	// stride is the distance between two values in a slice.
	stride int
	// fields of a struct that differ in size.
	fields []shapeField
	// errorCode is the offset of a struct's field ErrorCode, or -1.
	errorCode int
}

type shapeField struct {
	offset    uintptr
	isMessage bool
	*shape
}

// shapes caches shapeOf: reflect.Type to *shape.
var shapes sync.Map

func shapeOf(t reflect.Type) *shape {
	if known, ok := shapes.Load(t); ok {
		return known.(*shape)
	}
	s := &shape{kind: t.Kind(), stride: int(t.Size()), errorCode: -1}
	switch t.Kind() {
	case reflect.String:
		s.fixed, s.variable = lengthBytes, true
	case reflect.Slice:
		s.fixed, s.variable, s.element = lengthBytes, true, shapeOf(t.Elem())
	case reflect.Pointer:
		s.element = shapeOf(t.Elem())
		s.fixed, s.variable = s.element.fixed+1, true
	case reflect.Struct:
		s.fixed, s.memory = 1, int(t.Size()) // the count of tagged fields
		for i := range t.NumField() {
			if t.Field(i).Type == tagsType {
				continue
			}
			field := shapeOf(t.Field(i).Type)
			s.fixed += field.fixed
			if field.kind == reflect.Int16 && t.Field(i).Name == "ErrorCode" {
				s.errorCode, s.variable = int(t.Field(i).Offset), true
			}
			if field.variable {
				s.variable = true
				isMessage := t.Field(i).Name == "ErrorMessage" && t.Field(i).Type == reflect.TypeFor[*string]()
				s.fields = append(s.fields, shapeField{t.Field(i).Offset, isMessage, field})
			}
		}
	default:
		s.fixed = int(t.Size())
	}
	shapes.Store(t, s)
	return s
}

// answerSize is the size of a response or of a part of one.
type answerSize struct {
	// encoded is an upper bound for all versions.
	encoded int64
	// memory of the structs in its lists.
	memory int64
	// longest string in it.
	longest int
	// editMessage, if set, may replace each ErrorMessage before it is measured.
	editMessage func(message *string) *string
	// countFor, if set, counts each ErrorCode. That saves a second walk over the response.
	countFor *Request
}

// measure adds a kmsg struct, a pointer to one or a slice of them. It stops early when the size is
// above limits.AnswerBytes: lists may be shared, so their total is not bounded by memory.
func (a *answerSize) measure(part any) {
	v := reflect.ValueOf(part)
	s := shapeOf(v.Type())
	a.encoded += int64(s.fixed)
	switch s.kind {
	case reflect.Pointer:
		if !v.IsNil() {
			a.add(v.UnsafePointer(), s.element)
		}
	case reflect.Slice:
		a.addElements(v.UnsafePointer(), v.Len(), s.element)
	default:
		copied := reflect.New(v.Type()) // a value in an interface has no address
		copied.Elem().Set(v)
		a.add(copied.UnsafePointer(), s)
	}
}

// add counts what the value at p takes beyond s.fixed. It follows the offsets in s, because a walk
// with reflect.Value takes twice as long as encoding the response.
func (a *answerSize) add(p unsafe.Pointer, s *shape) {
	switch s.kind {
	case reflect.String:
		a.addString(*(*string)(p))
	case reflect.Pointer:
		if target := *(*unsafe.Pointer)(p); target != nil {
			a.add(target, s.element)
		}
	case reflect.Slice:
		list := *(*[]byte)(p) // all slices have the same header
		a.addElements(unsafe.Pointer(unsafe.SliceData(list)), len(list), s.element)
	case reflect.Struct:
		a.addFields(p, s)
	}
}

func (a *answerSize) addString(text string) {
	a.encoded += int64(len(text))
	a.longest = max(a.longest, len(text))
}

func (a *answerSize) addElements(first unsafe.Pointer, n int, element *shape) {
	a.encoded += int64(n * element.fixed)
	a.memory += int64(n * element.memory)
	for i := 0; element.variable && i < n && a.encoded <= limits.AnswerBytes; i++ {
		a.add(unsafe.Add(first, i*element.stride), element)
	}
}

func (a *answerSize) addFields(p unsafe.Pointer, s *shape) {
	if s.errorCode >= 0 {
		if code := *(*int16)(unsafe.Add(p, s.errorCode)); code != 0 {
			a.countFor.CountError(code)
		}
	}
	for i := range s.fields {
		field := &s.fields[i]
		at := unsafe.Add(p, field.offset)
		switch {
		// Most fields are strings and lists of numbers, which are not worth a call.
		case field.kind == reflect.String:
			a.addString(*(*string)(at))
		case field.kind == reflect.Slice && !field.element.variable:
			n := len(*(*[]byte)(at))
			a.encoded += int64(n * field.element.fixed)
			a.memory += int64(n * field.element.memory)
		case field.isMessage && a.editMessage != nil:
			message := (**string)(at)
			if edited := a.editMessage(*message); edited != *message {
				*message = edited
			}
			fallthrough
		default:
			a.add(at, field.shape)
		}
	}
}

// cutMessage shortens an error message that quotes so much of the request that it is no valid
// string of the protocol. The end stays, because it often gives the reason.
func cutMessage(message *string) *string {
	if message == nil || len(*message) <= limits.StringBytes {
		return message
	}
	const kept = 512
	cut := strings.ToValidUTF8((*message)[:kept]+"..."+(*message)[len(*message)-kept:], "")
	return &cut
}

// EncodedBytes returns an upper bound for the encoded size of a part of a kmsg response: a struct,
// a pointer to one or a slice of them.
func EncodedBytes(part any) int64 {
	var size answerSize
	size.measure(part)
	return size.encoded
}
