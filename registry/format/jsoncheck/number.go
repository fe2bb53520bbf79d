package jsoncheck

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"math/big"
	"strconv"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/registry/format"
)

const (
	// maxExponent keeps the arithmetic on exponents within 64 bits.
	maxExponent = 1 << 58
	// smallDivisorDigits leaves room in 64 bits for one more digit of a remainder.
	smallDivisorDigits = 18
	// bigDivisionSteps is the least work of a division with math/big.
	bigDivisionSteps = 100
	// digitsPerStep are parsed, or divided, in one step.
	digitsPerStep = 4
)

// decimal is exactly sign × 0.digits × 10^point. An exponent is never expanded, so 1e999999999 costs
// no more than its text. Each number has one form: the digits neither begin nor end with 0, and zero
// is the zero value.
type decimal struct {
	sign   int
	digits []byte
	point  int64
}

// digitBuffer keeps the digits of a usual number off the heap.
type digitBuffer [40]byte

// decimal reads a valid literal.
func (r *run) decimal(literal string, buffer *digitBuffer) decimal {
	if !r.spend(1 + len(literal)/digitsPerStep) {
		return decimal{}
	}
	sign, digits, point := 1, buffer[:0], int64(0)
	inFraction := false
	at := 0
	for ; at < len(literal) && literal[at] <= '9'; at++ { // up to the e or E
		switch c := literal[at]; {
		case c == '-':
			sign = -1
		case c == '.':
			inFraction = true
		case c != '0' || len(digits) > 0:
			digits = append(digits, c)
			if !inFraction {
				point++
			}
		case inFraction:
			point--
		}
	}
	if len(digits) == 0 {
		return decimal{}
	}
	if at < len(literal) {
		exponent, err := strconv.ParseInt(literal[at+1:], 10, 64)
		if err != nil || exponent > maxExponent || exponent < -maxExponent {
			r.stop(format.ErrOutOfSteps)
			return decimal{}
		}
		point += exponent
	}
	for digits[len(digits)-1] == '0' {
		digits = digits[:len(digits)-1]
	}
	return decimal{sign, digits, point}
}

// exponent is the power of 10 by which the digits, as an integer, are multiplied.
func (d decimal) exponent() int64 { return d.point - int64(len(d.digits)) }

func (d decimal) compare(other decimal) int {
	switch {
	case d.sign != other.sign:
		return cmp.Compare(d.sign, other.sign)
	case d.point != other.point:
		return d.sign * cmp.Compare(d.point, other.point)
	}
	return d.sign * bytes.Compare(d.digits, other.digits)
}

func (r *run) isInteger(at int) bool {
	literal := r.tape.Text(at)
	for i := range len(literal) {
		if c := literal[i]; c == '.' || c > '9' || i > smallDivisorDigits {
			var buffer digitBuffer
			return r.decimal(literal, &buffer).exponent() >= 0
		}
	}
	return true
}

type numberRules struct {
	bounds     []bound
	multipleOf *divisor
}

type bound struct {
	keyword string
	value   decimal
	// side is 1 for a minimum, and -1 for a maximum.
	side      int
	inclusive bool
	// want is for a mismatch.
	want string
}

type divisor struct {
	exponent int64
	// digits is the divisor without its exponent. small has the same value, or 0 if that is too large.
	digits *big.Int
	small  uint64
	text   string
}

func (b *builder) numberRules(s *library.Schema) *numberRules {
	if cmp.Or(s.Minimum, s.ExclusiveMinimum, s.Maximum, s.ExclusiveMaximum, s.MultipleOf) == nil {
		return nil
	}
	rules := &numberRules{}
	add := func(limit *big.Rat, keyword, relation string, side int, inclusive bool) {
		if limit != nil {
			value, text := b.decimalOf(limit)
			rules.bounds = append(rules.bounds, bound{keyword, value, side, inclusive, relation + " " + text})
		}
	}
	add(s.Minimum, "minimum", "at least", 1, true)
	add(s.ExclusiveMinimum, "exclusiveMinimum", "more than", 1, false)
	add(s.Maximum, "maximum", "at most", -1, true)
	add(s.ExclusiveMaximum, "exclusiveMaximum", "less than", -1, false)
	if s.MultipleOf != nil {
		rules.multipleOf = b.divisorOf(s.MultipleOf)
	}
	b.keep(nameBytes)
	return rules
}

// decimalOf takes a number that was written in JSON, which therefore has a finite number of digits.
func (b *builder) decimalOf(number *big.Rat) (_ decimal, text string) {
	fractionDigits, _ := number.FloatPrec()
	text = number.FloatString(fractionDigits)
	r := run{steps: math.MaxInt}
	d := r.decimal(text, new(digitBuffer))
	d.digits = bytes.Clone(d.digits)
	text = shorten(text)
	b.keep(rulesBytes + len(d.digits) + len(text))
	return d, text
}

func (b *builder) divisorOf(number *big.Rat) *divisor {
	value, text := b.decimalOf(number)
	digits, ok := new(big.Int).SetString(string(value.digits), 10)
	if !ok {
		b.err = errors.New("a multipleOf is 0")
		return nil
	}
	d := &divisor{exponent: value.exponent(), digits: digits, text: text}
	if len(value.digits) <= smallDivisorDigits {
		d.small = digits.Uint64()
	}
	return d
}

func (r *run) checkNumber(rules *numberRules, at int) bool {
	var buffer digitBuffer
	d := r.decimal(r.tape.Text(at), &buffer)
	for i := range rules.bounds {
		b := &rules.bounds[i]
		if order := d.compare(b.value); order != b.side && !(order == 0 && b.inclusive) {
			return r.fail(failure{reason: outOfBounds, keyword: b.keyword, at: at, rule: b})
		}
	}
	if rules.multipleOf != nil && !r.isMultiple(d, rules.multipleOf) {
		return r.fail(failure{reason: notMultiple, keyword: "multipleOf", at: at, rule: rules.multipleOf})
	}
	return true
}

// isMultiple asks whether the divisor's digits divide the number's digits, followed by as many zeros
// as the exponents differ. With a negative difference they cannot, because the digits do not end in 0.
// Zeros only supply the factors 2 and 5, and the divisor has fewer of each than it has bits.
func (r *run) isMultiple(d decimal, by *divisor) bool {
	if d.sign == 0 {
		return true
	}
	zeros := int(max(min(d.exponent()-by.exponent, int64(by.digits.BitLen())), -1))
	length := len(d.digits) + zeros
	if zeros < 0 || !r.spend(length/digitsPerStep) {
		return false
	}
	if by.small == 0 {
		if !r.spend(bigDivisionSteps + length*length/1000) {
			return false
		}
		n, _ := new(big.Int).SetString(string(d.digits)+string(bytes.Repeat([]byte("0"), zeros)), 10)
		return n.Mod(n, by.digits).Sign() == 0
	}
	remainder := uint64(0)
	for _, digit := range d.digits {
		remainder = (10*remainder + uint64(digit-'0')) % by.small
	}
	for ; zeros > 0 && remainder != 0; zeros-- {
		remainder = 10 * remainder % by.small
	}
	return remainder == 0
}
