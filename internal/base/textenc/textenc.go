// Package textenc converts the UTF-16 that programs on Windows write to UTF-8.
package textenc

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// ByteOrderMark is in UTF-8.
const ByteOrderMark = "\ufeff"

// ErrEncoding is the error for text that cannot be converted.
var ErrEncoding = errors.New("the text is UTF-32, damaged UTF-16, or mixes encodings; save it as UTF-8")

// UTF16Order detects UTF-16 as the YAML specification does: by a byte order mark, or by the zero
// byte of a first character in ASCII. It is nil for other text.
func UTF16Order(text string) binary.ByteOrder {
	switch {
	case len(text) < 2 || strings.HasPrefix(text, "\x00\x00"):
		return nil
	case strings.HasPrefix(text, "\xff\xfe") || text[1] == 0:
		return binary.LittleEndian
	case strings.HasPrefix(text, "\xfe\xff") || text[0] == 0:
		return binary.BigEndian
	}
	return nil
}

// Decode returns the content of a text file without its byte order mark, and converts it if it is UTF-16.
func Decode(text string) (string, error) {
	if order := UTF16Order(text); order != nil {
		decoded, err := io.ReadAll(NewUTF16Reader(bufio.NewReader(strings.NewReader(text)), order))
		if err != nil {
			return "", err
		}
		text = string(decoded)
	}
	return strings.TrimPrefix(text, ByteOrderMark), nil
}

// utf16Reader converts UTF-16 to UTF-8. Damage is an error, where library decoders would put U+FFFD
// into a record or a password.
type utf16Reader struct {
	in    *bufio.Reader
	order binary.ByteOrder
	out   bytes.Buffer
	// last holds the last four bytes of the input.
	last [4]byte
	err  error
}

// NewUTF16Reader returns in as UTF-8, including a byte order mark. It waits for no more input than it needs.
func NewUTF16Reader(in *bufio.Reader, order binary.ByteOrder) io.Reader {
	return &utf16Reader{in: in, order: order}
}

func (u *utf16Reader) Read(p []byte) (int, error) {
	for u.err == nil && u.out.Len() < len(p) && (u.out.Len() == 0 || u.in.Buffered() >= 2) {
		r := u.unit()
		if u.err == nil && utf16.IsSurrogate(r) {
			if r = utf16.DecodeRune(r, u.unit()); r == utf8.RuneError {
				u.err = ErrEncoding
			}
		}
		if u.err == nil {
			u.out.WriteRune(r)
		}
	}
	if u.out.Len() == 0 {
		return 0, u.err
	}
	return u.out.Read(p)
}

func (u *utf16Reader) unit() rune {
	previous := u.last
	copy(u.last[:2], previous[2:])
	_, u.err = io.ReadFull(u.in, u.last[2:])
	// A line of ASCII that was appended to the file reads as CJK characters without a line end.
	appended := u.err == io.EOF && previous[3] == '\n' && min(previous[0], previous[1], previous[2]) >= '\t'
	if u.err == io.ErrUnexpectedEOF || appended {
		u.err = ErrEncoding
	}
	return rune(u.order.Uint16(u.last[2:]))
}
