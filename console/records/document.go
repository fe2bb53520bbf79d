package records

import (
	"bytes"
	"context"
	"errors"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"kaas/internal/jsontree"
)

const (
	// A filter may allocate documentFreeBytes for a JSON text, and documentBytesPerByte for each of its bytes.
	documentFreeBytes    = 64 << 20
	documentBytesPerByte = 4
	// These estimate what a container, a field of an object and an element of a list take.
	containerBytes = 256
	fieldBytes     = 64
	elementBytes   = 4
	// scannedPerByte is how many scanned bytes count as an allocated one, so that the budget bounds the time too.
	scannedPerByte = 8
	// cachedTextBytes is the size from which a value is kept, for a filter that uses it in a loop.
	cachedTextBytes = 512
)

var errFilterMemory = errors.New("the filter reads too many values of this record; use fewer fields, or search by text")

// document gives a filter the values of a valid JSON text. A tree of them takes up to 60 times the
// memory of the text. So a container is read only when the filter enters it, and holds only the
// positions of its values.
type document struct {
	ctx         context.Context
	text        []byte
	cached      map[position]ref.Val
	budgetBytes int
	// failure is where an error is kept, because CEL ignores those that it meets while it compares containers.
	failure *error
}

// position is where a value begins in the text.
type position int32

func readDocument(ctx context.Context, text []byte, failure *error) ref.Val {
	d := &document{ctx: ctx, text: bytes.TrimSpace(text), failure: failure}
	d.budgetBytes = documentFreeBytes + documentBytesPerByte*len(text)
	return d.NativeToValue(position(0))
}

// NativeToValue implements types.Adapter.
func (d *document) NativeToValue(native any) ref.Val {
	at, ok := native.(position)
	if !ok {
		return types.DefaultTypeAdapter.NativeToValue(native)
	}
	value := d.cached[at]
	if value == nil && *d.failure == nil {
		value = d.readAndCache(at)
	}
	if *d.failure != nil {
		return types.WrapErr(*d.failure)
	}
	return value
}

func (d *document) readAndCache(at position) ref.Val {
	value, end := d.read(int(at))
	size := end - int(at)
	if !d.spend(size/scannedPerByte) || size < cachedTextBytes || at == 0 {
		return value
	}
	if d.cached == nil {
		d.cached = map[position]ref.Val{}
	}
	d.cached[at] = value
	*d.failure = d.ctx.Err()
	return value
}

func (d *document) spend(sizeBytes int) bool {
	d.budgetBytes -= sizeBytes
	if d.budgetBytes < 0 {
		*d.failure = errFilterMemory
	}
	return d.budgetBytes >= 0
}

func (d *document) read(at int) (_ ref.Val, end int) {
	switch d.text[at] {
	case '{':
		return d.object(at)
	case '[':
		return d.list(at)
	}
	end = d.valueEnd(at)
	switch d.text[at] {
	case '"':
		return types.String(d.unquote(at, end)), end
	case 't', 'f':
		return types.Bool(d.text[at] == 't'), end
	case 'n':
		return types.NullValue, end
	}
	return numberOf(string(d.text[at:end])), end
}

func (d *document) unquote(at, end int) string {
	d.spend(end - at)
	text := d.text[at+1 : end-1]
	if bytes.IndexByte(text, '\\') >= 0 {
		text = appendUnescaped(make([]byte, 0, len(text)), text)
	}
	return string(text)
}

func (d *document) object(at int) (_ ref.Val, end int) {
	d.spend(containerBytes)
	fields := map[string]position{}
	for at = d.next(at + 1); d.text[at] != '}' && d.spend(fieldBytes); {
		nameEnd := jsontree.StringEnd(d.text, at)
		value := d.next(nameEnd)
		fields[d.unquote(at, nameEnd)] = position(value)
		at = d.next(d.valueEnd(value))
	}
	return types.NewDynamicMap(d, fields), at + 1
}

// list counts first, because a growing slice would leave several times its size as garbage.
func (d *document) list(at int) (_ ref.Val, end int) {
	at = d.next(at + 1)
	count := 0
	for end = at; d.text[end] != ']'; end = d.next(d.valueEnd(end)) {
		count++
	}
	if !d.spend(containerBytes + count*elementBytes) {
		return nil, end
	}
	elements := make([]position, count)
	for i := range elements {
		elements[i] = position(at)
		at = d.next(d.valueEnd(at))
	}
	return types.NewDynamicList(d, elements), end + 1
}

// next skips spaces and separators within a container.
func (d *document) next(at int) int {
	for d.text[at] <= ' ' || d.text[at] == ',' || d.text[at] == ':' {
		at++
	}
	return at
}

func (d *document) valueEnd(at int) int {
	switch d.text[at] {
	case '"':
		return jsontree.StringEnd(d.text, at)
	case 't', 'n':
		return at + len("true")
	case 'f':
		return at + len("false")
	case '{', '[':
		return d.containerEnd(at)
	}
	return numberEnd(d.text, at)
}

func (d *document) containerEnd(at int) int {
	for depth := 0; ; at++ {
		switch d.text[at] {
		case '"':
			at = jsontree.StringEnd(d.text, at) - 1
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth == 0 {
				return at + 1
			}
		}
	}
}

// numberOf keeps integers exact.
func numberOf(text string) ref.Val {
	number := jsontree.Value{Kind: jsontree.Number, Text: text}
	return types.DefaultTypeAdapter.NativeToValue(number.Scalar())
}
