// Package text reads what people write and formats what they read. It decodes text files, parses
// times, formats sizes and hides the credentials in URLs.
//
// The encoding of a file is named by its byte order mark. Text without one stays as it is.
package text

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ByteOrderMark is in UTF-8.
const ByteOrderMark = "\ufeff"

// ErrEncoding is the error for text that cannot be converted.
var ErrEncoding = errors.New("the text is UTF-32, damaged UTF-16, or mixes encodings; save it as UTF-8")

// NewReader returns in without its byte order mark, and converts it if that is the mark of UTF-16.
// It does not wait for input beyond a complete line.
func NewReader(in io.Reader) io.Reader {
	return transform.NewReader(in, &strictDecoder{Transformer: unicode.BOMOverride(transform.Nop)})
}

// Decode does the same for the content of a file, and refuses a NUL byte.
func Decode(content string) (string, error) {
	var decoded strings.Builder
	decoded.Grow(len(content))
	if _, err := io.Copy(&decoded, NewReader(strings.NewReader(content))); err != nil {
		return "", err
	}
	if before, _, found := strings.Cut(decoded.String(), "\x00"); found {
		return "", fmt.Errorf("line %d has a NUL byte, so the file is not text, mixes encodings, "+
			"or is UTF-16 without a byte order mark; save it as UTF-8", 1+strings.Count(before, "\n"))
	}
	return decoded.String(), nil
}

// DecodeLatin1 converts ISO 8859-1.
func DecodeLatin1(text string) string {
	decoded, _ := charmap.ISO8859_1.NewDecoder().String(text) // every byte is a character
	return decoded
}

// TrimMark is for text that is UTF-8 already, but may have been copied from the start of a file.
func TrimMark[T string | []byte](text T) T {
	if len(text) >= len(ByteOrderMark) && string(text[:len(ByteOrderMark)]) == ByteOrderMark {
		return text[len(ByteOrderMark):]
	}
	return text
}

// strictDecoder fails on damaged UTF-16. The library alone would put other characters into a record
// or a password, and report nothing.
type strictDecoder struct {
	transform.Transformer
	started bool
	// tail has the last four bytes that were converted.
	tail []byte
}

func (d *strictDecoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	// The library waits for the three bytes of a mark, which would hold back a shorter first line.
	isShortLine := !d.started && len(src) < len(ByteOrderMark) && bytes.Contains(src, []byte("\n"))
	written, read, err = d.Transformer.Transform(dst, src, atEOF || isShortLine)
	d.started = d.started || read > 0
	in, out := src[:read], dst[:written]
	if converted := !bytes.Equal(in, out) && !bytes.Equal(TrimMark(in), out); converted {
		if isDamaged(in, out) {
			return bytes.IndexAny(out, "\x00\ufffd"), read, ErrEncoding
		}
		d.tail = append(d.tail, in[max(read-4, 0):]...)
		d.tail = d.tail[max(len(d.tail)-4, 0):]
	}
	// A line of ASCII that was appended to UTF-16 reads as CJK characters without a line end.
	if atEOF && err == nil && len(d.tail) == 4 && d.tail[3] == '\n' && slices.Min(d.tail) >= '\t' {
		err = ErrEncoding
	}
	return written, read, err
}

// isDamaged reports whether out has a U+FFFD that in does not have, or a NUL as UTF-32 leaves.
func isDamaged(in, out []byte) bool {
	replaced := bytes.Count(out, []byte(string(utf8.RuneError)))
	for unit := range slices.Chunk(in, 2) {
		if string(unit) == "\xfd\xff" || string(unit) == "\xff\xfd" {
			replaced--
		}
	}
	return replaced > 0 || bytes.IndexByte(out, 0) >= 0
}
