package jsontree

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// Style says how a value is printed. The zero value keeps the order and the literals of numbers.
// The registry identifies schemas by their printed text, so the output of a style must not change.
type Style struct {
	// Sorted prints the members of objects in the order of their names.
	Sorted bool
	// Number respells the literal of a number.
	Number func(literal string) string
	// Quote replaces AppendString.
	Quote func(dst []byte, text string) []byte
}

// Append prints the value without spaces.
func (v *Value) Append(dst []byte, style Style) []byte {
	if style.Quote == nil {
		style.Quote = AppendString
	}
	items, brackets := v.Items, "[]"
	switch {
	case v.Kind == Number && style.Number != nil:
		return append(dst, style.Number(v.Text)...)
	case v.Kind == Null, v.Kind == Bool, v.Kind == Number:
		return append(dst, v.Text...)
	case v.Kind == String:
		return style.Quote(dst, v.Text)
	case v.Kind == Object:
		brackets = "{}"
		if style.Sorted {
			items = SortedByName(items)
		}
	}
	dst = append(dst, brackets[0])
	for i, item := range items {
		if i > 0 {
			dst = append(dst, ',')
		}
		if v.Kind == Object {
			dst = append(style.Quote(dst, item.Name), ':')
		}
		dst = item.Append(dst, style)
	}
	return append(dst, brackets[1])
}

// Canonical gives one text to values that differ only in spaces, escapes, the order of members and
// the notation of numbers. It also reads well in a message.
func (v *Value) Canonical() string {
	return string(v.Append(nil, Style{Sorted: true, Number: CanonicalNumber}))
}

// AppendString quotes text as Java does, which escapes only what JSON requires.
func AppendString(dst []byte, text string) []byte {
	dst = append(dst, '"')
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"', c == '\\':
			dst = append(dst, '\\', c)
		case c == 0xed && beginsWithHalf(text[i:]):
			half, size := DecodeRune(text[i:])
			dst = fmt.Appendf(dst, `\u%04X`, half)
			i += size - 1
		case c >= ' ':
			dst = append(dst, c)
		case c >= '\b' && c <= '\r' && c != '\v':
			dst = append(dst, '\\', "btnvfr"[c-'\b'])
		default:
			dst = fmt.Appendf(dst, `\u%04X`, c)
		}
	}
	return append(dst, '"')
}

// plainZeros is the number of zeros up to which a canonical number has no exponent.
const plainZeros = 20

// CanonicalNumber gives 10, 10.0 and 1e1 one spelling, in time that is linear in the literal.
func CanonicalNumber(literal string) string {
	mantissa, exponentText, hasExponent := strings.Cut(strings.ToLower(literal), "e")
	parsed, err := strconv.ParseInt(exponentText, 10, 32)
	if hasExponent && err != nil {
		return literal
	}
	unsigned := strings.TrimPrefix(mantissa, "-")
	sign := mantissa[:len(mantissa)-len(unsigned)]
	whole, fraction, _ := strings.Cut(unsigned, ".")
	padded := strings.TrimLeft(whole+fraction, "0")
	digits := strings.TrimRight(padded, "0")
	exponent := int(parsed) - len(fraction) + len(padded) - len(digits)
	point := len(digits) + exponent
	switch {
	case digits == "":
		return "0"
	case exponent > plainZeros || point < -plainZeros:
		return sign + digits + "e" + strconv.Itoa(exponent)
	case exponent >= 0:
		return sign + digits + strings.Repeat("0", exponent)
	case point > 0:
		return sign + digits[:point] + "." + digits[point:]
	}
	return sign + "0." + strings.Repeat("0", -point) + digits
}

// Same reports whether two texts are equal, or are valid and have the same canonical form.
func Same(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	first, firstErr := Parse(a)
	second, secondErr := Parse(b)
	return firstErr == nil && secondErr == nil && first.Canonical() == second.Canonical()
}
