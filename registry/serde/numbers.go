package serde

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"kaas/registry/format/avroschema"
)

// decimalDigits bounds the digits and the scale of a decimal, because converting between bases takes
// more than linear time. The largest precision that a column of PostgreSQL can declare is 1,000.
const decimalDigits = 4000

var errDecimalTooLong = fmt.Errorf("a number has more than %d digits", decimalDigits)

var numberSyntax = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(-?(?:0|[1-9]\d*))(?:\.(\d+))?(?:[eE]([-+]?\d+))?$`)
})

// decimal is the number unscaled / 10^scale.
type decimal struct {
	unscaled *big.Int
	scale    int
}

// parseDecimal reads a number of JSON, and keeps its trailing zeros.
func parseDecimal(text string) (decimal, error) {
	parts := numberSyntax().FindStringSubmatch(text)
	if parts == nil {
		return decimal{}, fmt.Errorf("%.60q is not a number", text)
	}
	digits := parts[1] + parts[2]
	exponent, err := strconv.ParseInt(cmp.Or(parts[3], "0"), 10, 32)
	scale := len(parts[2]) - int(exponent)
	if err != nil || max(len(digits), scale, -scale) > decimalDigits {
		return decimal{}, errDecimalTooLong
	}
	unscaled, _ := new(big.Int).SetString(digits, 10) // the syntax is checked
	return decimal{unscaled, scale}, nil
}

// decimalOf reads big-endian two's complement.
func decimalOf(data []byte, scale int64) (decimal, error) {
	if len(data) > decimalDigits/2 || scale > decimalDigits || scale < -decimalDigits {
		return decimal{}, errDecimalTooLong
	}
	n := new(big.Int).SetBytes(data)
	if len(data) > 0 && data[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
	}
	return decimal{n, int(scale)}, nil
}

// bytes returns the shortest two's complement that has at least minBytes.
func (d decimal) bytes(minBytes int) []byte {
	n := d.unscaled
	negative := n.Sign() < 0
	if negative {
		n = new(big.Int).Not(n)
	}
	data := n.FillBytes(make([]byte, max(n.BitLen()/8+1, minBytes)))
	if negative {
		for i := range data {
			data[i] = ^data[i]
		}
	}
	return data
}

func (d decimal) digits() string { return strings.TrimPrefix(d.unscaled.String(), "-") }

// withScale returns false if digits would be lost.
func (d decimal) withScale(scale int) (_ decimal, exact bool) {
	shift := int64(scale - d.scale)
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(max(shift, -shift)), nil)
	if shift >= 0 {
		return decimal{power.Mul(power, d.unscaled), scale}, true
	}
	quotient, remainder := new(big.Int).QuoRem(d.unscaled, power, new(big.Int))
	return decimal{quotient, scale}, remainder.Sign() == 0
}

// appendTo writes a number from which parseDecimal gets the same scale.
func (d decimal) appendTo(dst []byte) []byte {
	if d.unscaled.Sign() < 0 {
		dst = append(dst, '-')
	}
	digits := d.digits()
	switch {
	case d.scale == 0:
		return append(dst, digits...)
	case d.scale < 0:
		return fmt.Appendf(dst, "%se%d", digits, -d.scale)
	}
	digits = strings.Repeat("0", max(d.scale+1-len(digits), 0)) + digits
	point := len(digits) - d.scale
	return append(dst, digits[:point]+"."+digits[point:]...)
}

func isIntegerLiteral(text string) bool {
	for i := range len(text) {
		if c := text[i]; c == '.' || c == 'e' || c == 'E' {
			return false
		}
	}
	return true
}

// parseInteger also takes whole numbers such as 5.0 and 1e3.
func parseInteger(text string, bits int) (int64, error) {
	digits := text
	if !isIntegerLiteral(text) {
		d, err := parseDecimal(text)
		if err != nil {
			return 0, err
		}
		d, exact := d.withScale(0)
		if !exact {
			return 0, fmt.Errorf("%.60s is not a whole number", text)
		}
		digits = d.unscaled.String()
	}
	n, err := strconv.ParseInt(digits, 10, bits)
	if err != nil {
		return 0, fmt.Errorf("%.60s is out of range for an integer of %d bits", text, bits)
	}
	return n, nil
}

// parseFloat rounds a fraction to the nearest value, since hardly any has an exact one. It refuses a
// number that would become infinite or zero, and a whole number that would become another.
func parseFloat(text string, bits int) (float64, error) {
	if text == "NaN" {
		return math.Float64frombits(0x7ff8 << 48), nil // the one that Java and Python write
	}
	f, err := strconv.ParseFloat(text, bits)
	if err == nil && f != 0 && text[len(text)-1] != '0' && text[len(text)-1] != '.' && strings.IndexByte(text, '.') >= 0 {
		return f, nil // the usual fraction
	}
	if errors.Is(err, strconv.ErrSyntax) {
		return 0, fmt.Errorf("%.60q is not a number", text)
	}
	mantissa, _, hasExponent := strings.Cut(strings.ToLower(text), "e")
	if err != nil || f == 0 && strings.ContainsAny(mantissa, "123456789") {
		return 0, fmt.Errorf("%.60s is out of range for a floating-point number of %d bits", text, bits)
	}
	whole, fraction, _ := strings.Cut(text, ".")
	if hasExponent || avroschema.IsFloatName(text) || strings.Trim(fraction, "0") != "" {
		return f, nil
	}
	// A large value has three usual spellings: its shortest, that of the double, and the exact one.
	switch shown := strconv.FormatFloat(f, 'f', -1, bits); whole {
	case shown, strconv.FormatFloat(f, 'f', -1, 64), strconv.FormatFloat(f, 'f', 0, 64):
		return f, nil
	default:
		return 0, fmt.Errorf("%.60s would become %.60s as a floating-point number of %d bits", text, shown, bits)
	}
}

// appendFloat uses an exponent where JavaScript does, and writes the numbers that JSON lacks as strings.
func appendFloat(dst []byte, f float64, bits int) []byte {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case f == 0 && math.Signbit(f):
		return append(dst, "-0.0"...) // many parsers read -0 as the integer 0
	case f != 0 && size < 1e-6, size >= 1e21:
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}
