package jsontree

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"
	"unsafe"
)

// ErrTooLarge is what Tape.Read returns for text with more tokens than it may keep.
var ErrTooLarge = errors.New("its JSON has too many values")

// Tape is an index of a JSON text, with a token for each value and for each member's name, in the
// order of the text. Token 0 is the whole value. The items of an array follow its token, and the
// members of an object follow as pairs of a String and a value. A name may be repeated.
//
// A Tape refers to the text without copying it, and reuses its memory. The zero value is ready.
type Tape struct {
	text   []byte
	tokens []token
	// unescaped has the contents of the strings with escapes.
	unescaped []byte
}

type token struct {
	kind Kind
	// escaped is set if the position refers to Tape.unescaped.
	escaped bool
	// A scalar has the position and the length of its text. An array or an object has the token that
	// follows all of its contents, and the number of its items.
	position, length uint32
}

// Read indexes exactly one value of Unicode text, which must not change while the tape is in use. Its
// errors quote nothing of the text.
func (t *Tape) Read(text []byte, maxDepth, maxTokens int) error {
	t.text = text
	t.tokens = t.tokens[:0]
	t.unescaped = t.unescaped[:0]
	if len(text) > math.MaxInt32 {
		return ErrTooLarge
	}
	if !utf8.Valid(text) {
		return errEncoding
	}
	r := tapeReader{splitter: splitter{text: view(text)}, tape: t, maxTokens: maxTokens}
	err := r.read(maxDepth)
	if r.peek(); err == nil && r.at < len(text) {
		return fmt.Errorf("other bytes follow its JSON at offset %d", r.at)
	}
	if errors.Is(err, errSyntax) {
		return fmt.Errorf("%w at offset %d", err, r.at)
	}
	return err
}

// Release drops the reference to the text.
func (t *Tape) Release() { t.text = nil }

// Len is the number of tokens.
func (t *Tape) Len() int { return len(t.tokens) }

// Bytes is the heap that the tape keeps, with the text.
func (t *Tape) Bytes() int {
	return cap(t.text) + cap(t.unescaped) + cap(t.tokens)*int(unsafe.Sizeof(token{}))
}

// Kind returns the type of a token.
func (t *Tape) Kind(at int) Kind { return t.tokens[at].kind }

// Count returns the number of items of an array, or of members of an object.
func (t *Tape) Count(at int) int { return int(t.tokens[at].length) }

// Next returns the token that follows a value and all of its contents.
func (t *Tape) Next(at int) int {
	if token := &t.tokens[at]; token.kind >= Array {
		return int(token.position)
	}
	return at + 1
}

// Text returns a string's contents, or the literal of another scalar. The result is valid only until
// the next Read. It may have halves of surrogate pairs; see DecodeRune.
func (t *Tape) Text(at int) string {
	token, text := &t.tokens[at], t.text
	if token.escaped {
		text = t.unescaped
	}
	return view(text[token.position : token.position+token.length])
}

func view(text []byte) string {
	return unsafe.String(unsafe.SliceData(text), len(text)) // #nosec G103 -- Read and Text state the lifetime
}

// tapeReader has the splitter check the scalars.
type tapeReader struct {
	splitter
	tape      *Tape
	maxTokens int
}

// read does not recurse, because growing a goroutine's stack takes longer than reading a deep text.
// Until an array or an object is closed, its token has the position of the one around it.
func (r *tapeReader) read(maxDepth int) error {
	t, open, depth := r.tape, uint32(0), 0
	for {
		if len(t.tokens) >= r.maxTokens {
			return ErrTooLarge
		}
		if kind := containerKinds[r.peek()]; kind == Null {
			if err := r.addScalar(); err != nil {
				return err
			}
		} else {
			if depth == maxDepth {
				return ErrTooDeep
			}
			t.tokens = append(t.tokens, token{kind: kind, position: open})
			open = uint32(len(t.tokens) - 1)
			depth++
			r.at++
		}
		for ; depth > 0 && r.peek() == closings[t.tokens[open].kind]; depth-- {
			closed := &t.tokens[open]
			open = closed.position
			closed.position = uint32(len(t.tokens))
			r.at++
		}
		if depth == 0 {
			return nil
		}
		container := &t.tokens[open]
		if container.length > 0 && !r.skip(',') {
			return errSyntax
		}
		container.length++
		if container.kind == Object {
			if err := r.addName(); err != nil {
				return err
			}
		}
	}
}

var (
	containerKinds = [256]Kind{'[': Array, '{': Object}
	closings       = [...]byte{Array: ']', Object: '}'}
)

func (r *tapeReader) addScalar() (err error) {
	first := r.peek()
	start, kind := r.at, Bool
	switch first {
	case '"':
		return r.addString()
	case 'n':
		kind = Null
		_, err = r.word("null")
	case 't':
		_, err = r.word("true")
	case 'f':
		_, err = r.word("false")
	default:
		kind = Number
		_, err = r.number()
	}
	r.tape.tokens = append(r.tape.tokens, token{kind, false, uint32(start), uint32(r.at - start)})
	return err
}

func (r *tapeReader) addName() error {
	if r.peek() != '"' {
		return errSyntax
	}
	err := r.addString()
	if r.peek(); err == nil && !r.skip(':') {
		return errSyntax
	}
	return err
}

func (r *tapeReader) addString() error {
	t, start := r.tape, r.at+1
	escaped, err := r.skipString()
	if err != nil {
		return err
	}
	end := r.at - 1
	if escaped {
		contents := t.text[start:end]
		start = len(t.unescaped)
		t.unescaped, err = appendUnescaped(slices.Grow(t.unescaped, len(contents)), contents)
		end = len(t.unescaped)
	}
	t.tokens = append(t.tokens, token{String, escaped, uint32(start), uint32(end - start)})
	return err
}

func appendUnescaped(dst, contents []byte) ([]byte, error) {
	for {
		at := bytes.IndexByte(contents, '\\')
		if at < 0 {
			return append(dst, contents...), nil
		}
		r, size := Unescape(contents[at:])
		if size == 1 {
			return dst, errSyntax
		}
		dst = appendRune(append(dst, contents[:at]...), r)
		contents = contents[at+size:]
	}
}
