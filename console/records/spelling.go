package records

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"kaas/internal/jsontree"
)

// JSON spells one value in many ways: "ü" or "\u00fc", 1500000 or 1.5e6, with or without spaces. A
// search looks at the bytes as they are, and then at their plain spelling.

const (
	// embeddedDepth is how often JSON may be wrapped in a string, as in an outbox table's payload.
	embeddedDepth = 3
	// plainZeros is the most zeros that writing out an exponent may add. It bounds the memory.
	plainZeros = 24
)

var (
	jsonSeparator = regexp.MustCompile(`"\s*:\s*|,\s*"`)
	// A number stands between JSON's punctuation. The 4711 of order-4711 is none.
	numberInText = regexp.MustCompile(`(^|[\s:,\[])-?[\d.]+($|[\s,\]}])`)
)

// textExpression matches a text, also without its escapes and with other spaces around the names of fields.
func textExpression(text string) string {
	expression := regexp.QuoteMeta(text)
	if plain := string(appendUnescaped(nil, []byte(text))); plain != text {
		expression += "|" + regexp.QuoteMeta(plain)
	}
	return jsonSeparator.ReplaceAllStringFunc(expression, func(separator string) string {
		if separator[0] == ',' {
			return `,\s*"`
		}
		return `"\s*:\s*`
	})
}

// looksLikeJSON does not validate a container or a string, which would take longer than the search.
func looksLikeJSON(data []byte) bool {
	data = bytes.TrimSpace(data)
	return len(data) > 0 && strings.IndexByte(`{["`, data[0]) >= 0 || isNumber(data)
}

func beginsNumber(b byte) bool { return b == '-' || '0' <= b && b <= '9' }

func isNumber(data []byte) bool {
	return len(data) > 0 && beginsNumber(data[0]) && numberEnd(data, 0) == len(data) && json.Valid(data)
}

func numberEnd(data []byte, at int) int {
	for at < len(data) && (beginsNumber(data[at]) || strings.IndexByte(".eE+", data[at]) >= 0) {
		at++
	}
	return at
}

// speller writes JSON without escapes and exponents.
type speller struct {
	// numbers is set if exponents matter to the search.
	numbers bool
	// wanted is a number in its plain spelling, or nil. sawWanted says that the last data had it.
	wanted    []byte
	sawWanted bool
	buffer    []byte
}

func textSpeller(text string) speller {
	if typed := []byte(text); isNumber(typed) {
		return speller{numbers: true, wanted: appendPlainNumber(nil, typed)}
	}
	return speller{numbers: numberInText.MatchString(text)}
}

func regexpSpeller(expression string) speller {
	if regexp.QuoteMeta(expression) == expression {
		return speller{numbers: numberInText.MatchString(expression)}
	}
	return speller{numbers: strings.ContainsAny(expression, "0123456789") || strings.Contains(expression, `\d`)}
}

// plain returns nil if data has no other spelling. The result is valid until the next call.
func (s *speller) plain(data []byte) []byte {
	s.sawWanted = false
	if !s.numbers && bytes.IndexByte(data, '\\') < 0 || !looksLikeJSON(data) {
		return nil
	}
	s.buffer = s.appendPlain(s.buffer[:0], data, 0)
	if bytes.Equal(s.buffer, data) {
		return nil
	}
	return s.buffer
}

func (s *speller) appendPlain(dst, data []byte, depth int) []byte {
	for at, end := 0, 0; at < len(data); at = end {
		switch {
		case data[at] == '"':
			end = jsontree.StringEnd(data, at)
			dst = s.appendString(dst, data[at:end], depth)
		case s.numbers && beginsNumber(data[at]):
			end = numberEnd(data, at)
			dst = s.appendNumber(dst, data[at:end])
		default:
			end = at + 1
			dst = append(dst, data[at])
		}
	}
	return dst
}

func (s *speller) appendString(dst, quoted []byte, depth int) []byte {
	if depth < embeddedDepth && len(quoted) > 1 && (quoted[1] == '{' || quoted[1] == '[') {
		return s.appendPlain(append(dst, '"'), appendUnescaped(nil, quoted[1:]), depth+1)
	}
	return appendUnescaped(dst, quoted)
}

func (s *speller) appendNumber(dst, number []byte) []byte {
	start := len(dst)
	dst = appendPlainNumber(dst, number)
	if bytes.Equal(dst[start:], s.wanted) {
		s.sawWanted = true
	}
	if !bytes.ContainsAny(number, "eE") { // 1.50 stays, so that it is found together with its neighbours
		return append(dst[:start], number...)
	}
	return dst
}

// appendPlainNumber writes a number without an exponent and without needless zeros. It works on the
// digits, so nothing is rounded.
func appendPlainNumber(dst, number []byte) []byte {
	mantissa, exponent := number, 0
	if at := bytes.IndexAny(number, "eE"); at >= 0 {
		parsed, err := strconv.ParseInt(string(number[at+1:]), 10, 16)
		if err != nil {
			return append(dst, number...)
		}
		mantissa, exponent = number[:at], int(parsed)
	}
	mantissa, negative := bytes.CutPrefix(mantissa, []byte("-"))
	whole, fraction, _ := bytes.Cut(mantissa, []byte("."))
	var room [32]byte
	digits := bytes.TrimLeft(append(append(room[:0], whole...), fraction...), "0")
	point := len(digits) - len(fraction) + exponent
	digits = bytes.TrimRight(digits, "0")
	switch {
	case len(digits) == 0:
		return append(dst, '0')
	case point < -plainZeros || point > len(digits)+plainZeros:
		return append(dst, number...)
	case negative:
		dst = append(dst, '-')
	}
	for i := min(point-1, 0); i < max(point, len(digits)); i++ {
		if i == point {
			dst = append(dst, '.')
		}
		if 0 <= i && i < len(digits) {
			dst = append(dst, digits[i])
		} else {
			dst = append(dst, '0')
		}
	}
	return dst
}

// appendUnescaped resolves JSON's escapes. It takes any part of a string, and keeps other backslashes.
func appendUnescaped(dst, text []byte) []byte {
	for {
		at := bytes.IndexByte(text, '\\')
		if at < 0 || at == len(text)-1 {
			return append(dst, text...)
		}
		r, size := jsontree.Unescape(text[at:])
		dst = utf8.AppendRune(append(dst, text[:at]...), r)
		text = text[at+size:]
	}
}

// wholeText compares a key, or the value of a header, with what was typed.
type wholeText struct {
	typed string
	// plain is set if that is JSON.
	plain []byte
}

func newWholeText(typed string) wholeText { return wholeText{typed, compactPlain([]byte(typed))} }

// equals takes a bare number for a name unless it is decoded: the key 1e3 is not the key 1000. A
// decoded string needs no quotes.
func (w wholeText) equals(data []byte, decoded bool) bool {
	switch {
	case string(data) == w.typed:
		return true
	case decoded && len(data) > 1 && data[0] == '"' && string(appendUnescaped(nil, data[1:len(data)-1])) == w.typed:
		return true
	case w.plain == nil || !decoded && beginsNumber(w.plain[0]):
		return false
	}
	return bytes.Equal(compactPlain(data), w.plain)
}

// compactPlain returns nil if data is not JSON.
func compactPlain(data []byte) []byte {
	var compact bytes.Buffer
	if !looksLikeJSON(data) || json.Compact(&compact, data) != nil {
		return nil
	}
	if isNumber(compact.Bytes()) {
		return appendPlainNumber(nil, compact.Bytes())
	}
	return (&speller{numbers: true}).appendPlain(nil, compact.Bytes(), 0)
}
