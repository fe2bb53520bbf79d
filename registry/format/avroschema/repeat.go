package avroschema

import (
	"slices"

	"kaas/internal/jsontree"
)

// repeats reports whether a second definition of a name differs from the first at most in docs and
// aliases. Java's parser accepts that, and it is usual where two references define a common type.
func repeats(t, earlier *Type) bool {
	return t.Kind == earlier.Kind && t.SizeBytes == earlier.SizeBytes &&
		slices.Equal(t.Symbols, earlier.Symbols) &&
		slices.EqualFunc(t.Fields, earlier.Fields, sameField) &&
		sameMembers(t.Properties, earlier.Properties)
}

func sameField(a, b Field) bool {
	return a.Name == b.Name && a.Order == b.Order && sameType(a.Type, b.Type) &&
		sameValue(a.Default, b.Default) && sameMembers(a.Properties, b.Properties)
}

// sameType need not look into named types, since a repeated one has been replaced by the first.
// The type of a field is nil while it is being parsed.
func sameType(a, b *Type) bool {
	if a == nil || b == nil || a.Named != nil || b.Named != nil {
		return a == b
	}
	return a.Kind == b.Kind && slices.EqualFunc(a.Parts, b.Parts, sameType) && sameMembers(a.Properties, b.Properties)
}

func sameMembers(a, b []*jsontree.Value) bool {
	return len(a) == len(b) && slices.EqualFunc(jsontree.SortedByName(a), jsontree.SortedByName(b), func(x, y *jsontree.Value) bool {
		return x.Name == y.Name && sameValue(x, y)
	})
}

func sameValue(a, b *jsontree.Value) bool {
	const longestDouble = 32 // a longer number would be printed again for each repetition
	switch {
	case a == nil || b == nil:
		return a == b
	case a.Kind != b.Kind:
		return false
	case a.Kind == jsontree.Object:
		return sameMembers(a.Items, b.Items)
	case a.Kind == jsontree.Number && max(len(a.Text), len(b.Text)) <= longestDouble:
		return javaNumber(a.Text) == javaNumber(b.Text)
	}
	return a.Text == b.Text && slices.EqualFunc(a.Items, b.Items, sameValue)
}
