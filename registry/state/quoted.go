package state

import (
	"encoding/json"
	"iter"
	"unicode/utf8"
)

// Quoted is a text as a string of JSON. The caller must not change it.
type Quoted struct {
	JSON []byte
	// TextBytes is the length of the text itself.
	TextBytes int
}

// Quote escapes a text, which is UTF-8, as Fields does.
func Quote(text string) Quoted {
	encoded, _ := json.Marshal(text) // A string always has an encoding.
	return Quoted{JSON: encoded, TextBytes: len(text)}
}

// Text returns a copy of the text.
func (q Quoted) Text() (text string) {
	if err := json.Unmarshal(q.JSON, &text); err != nil {
		panic(err) // This package has encoded it.
	}
	return text
}

// Pieces yields the text in short pieces, for a response that must not hold a copy.
func (q Quoted) Pieces() iter.Seq[string] {
	return func(yield func(string) bool) {
		var piece Quoted
		for rest := q.JSON[1 : len(q.JSON)-1]; len(rest) > 0; {
			end := pieceEnd(rest)
			piece.JSON = append(piece.JSON[:0], '"')
			piece.JSON = append(append(piece.JSON, rest[:end]...), '"')
			if !yield(piece.Text()) {
				return
			}
			rest = rest[end:]
		}
	}
}

// pieceEnd splits no character and no escape. The encoder writes no surrogate pairs.
func pieceEnd(escaped []byte) (end int) {
	const pieceBytes = 8 << 10
	for end < len(escaped) && (end < pieceBytes || !utf8.RuneStart(escaped[end])) {
		switch {
		case escaped[end] != '\\':
			end++
		case escaped[end+1] == 'u':
			end += len(`\u0000`)
		default:
			end += len(`\n`)
		}
	}
	return end
}
