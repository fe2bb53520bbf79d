package meta

import (
	"reflect"
)

// Parts points to the fields of an object that every kind has.
type Parts struct {
	APIVersion *string
	Kind       *Kind
	// Spec points to a struct, as Status does.
	Spec any
	// KafkaName is the field of the spec that overrides metadata.name. It is nil if there is none.
	KafkaName  *string
	Unresolved *[]string

	Status             any
	ObservedGeneration *int64
	Conditions         *[]Condition
}

// PartsOf returns the parts of an object. All of them are nil for a Secret.
func PartsOf(object Object) Parts {
	for i := range kindTable {
		if parts, ok := kindTable[i].shape.parts(object); ok {
			return parts
		}
	}
	return Parts{}
}

// ClearStatus empties the status of an object, if its kind has one.
func ClearStatus(object Object) {
	if status := PartsOf(object).Status; status != nil {
		reflect.ValueOf(status).Elem().SetZero()
	}
}

// ShareStatus gives an object the status of another one of its kind, without copying maps and slices.
func ShareStatus(to, from Object) {
	if status := PartsOf(to).Status; status != nil {
		reflect.ValueOf(status).Elem().Set(reflect.ValueOf(PartsOf(from).Status).Elem())
	}
}

// ReadyCondition returns the condition Ready of an object, or nil.
func ReadyCondition(object Object) *Condition {
	if conditions := PartsOf(object).Conditions; conditions != nil {
		return FindCondition(*conditions, ConditionReady)
	}
	return nil
}

// shape is the Go type of a kind.
type shape interface {
	empty() Object
	// parts returns false for an object of another type.
	parts(Object) (Parts, bool)
}

type objectPointer[T any] interface {
	*T
	Object
}

type typedShape[T any, P objectPointer[T]] func(P) Parts

func shapeOf[T any, P objectPointer[T]](parts func(P) Parts) shape { return typedShape[T, P](parts) }

func (typedShape[T, P]) empty() Object { return P(new(T)) }

func (s typedShape[T, P]) parts(object Object) (Parts, bool) {
	typed, ok := object.(P)
	if !ok {
		return Parts{}, false
	}
	return s(typed), true
}
