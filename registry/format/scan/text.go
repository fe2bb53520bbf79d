package scan

import "encoding/binary"

const (
	// ShortTextBytes is the longest text whose test for ASCII is part of the step of its field.
	ShortTextBytes = 64
	// These amounts take about as long as the visit of a value.
	asciiBytesPerStep = 64
	utf8BytesPerStep  = 8
)

// IsASCII is for short texts. It is small enough to be inlined.
func IsASCII(text []byte) bool {
	var seen uint64
	if last := len(text) - 8; last >= 0 {
		seen = binary.LittleEndian.Uint64(text[last:])
		for i := 0; i < last; i += 8 {
			seen |= binary.LittleEndian.Uint64(text[i : i+8])
		}
	} else {
		for _, c := range text {
			seen |= uint64(c)
		}
	}
	return seen&highBits == 0
}

// Text sets Err unless the bytes are UTF-8.
func (s *State) Text(text []byte) (ok bool) {
	if !s.Spend(1 + len(text)/asciiBytesPerStep) {
		return false
	}
	for ; len(text) >= 32; text = text[32:] {
		words := binary.LittleEndian.Uint64(text) | binary.LittleEndian.Uint64(text[8:]) |
			binary.LittleEndian.Uint64(text[16:]) | binary.LittleEndian.Uint64(text[24:])
		if words&highBits != 0 {
			break
		}
	}
	if len(text) < 32 && IsASCII(text) {
		return true
	}
	if s.Spend(len(text)/utf8BytesPerStep) && !isUTF8(text) {
		s.Fail("the string is not UTF-8")
	}
	return s.Err == nil
}

// isUTF8 runs an automaton. On text that is not ASCII, it is twice as fast as utf8.Valid, and it has no
// branch that depends on the characters.
func isUTF8(text []byte) bool {
	state := uint64(between)
	for ; len(text) >= 4; text = text[4:] {
		state = transitions[text[0]] >> (state & stateMask)
		state = transitions[text[1]] >> (state & stateMask)
		state = transitions[text[2]] >> (state & stateMask)
		state = transitions[text[3]] >> (state & stateMask)
	}
	for _, c := range text {
		state = transitions[c] >> (state & stateMask)
	}
	return state&stateMask == between
}

// A state is the offset of the six bits that have its next state, in the transitions of a byte.
const (
	invalid = 6 * iota // it is 0, so that every transition that is not listed leads to it
	between
	needsOne
	needsTwo
	needsThree
	afterE0
	afterED
	afterF0
	afterF4

	stateMask = 63
)

// transitions has the well-formed byte sequences of RFC 3629.
var transitions = func() (table [256]uint64) {
	for _, t := range [...]struct{ from, low, high, to uint64 }{
		{between, 0x00, 0x7f, between},
		{between, 0xc2, 0xdf, needsOne},
		{between, 0xe0, 0xe0, afterE0},
		{between, 0xe1, 0xec, needsTwo},
		{between, 0xed, 0xed, afterED},
		{between, 0xee, 0xef, needsTwo},
		{between, 0xf0, 0xf0, afterF0},
		{between, 0xf1, 0xf3, needsThree},
		{between, 0xf4, 0xf4, afterF4},
		{needsOne, 0x80, 0xbf, between},
		{needsTwo, 0x80, 0xbf, needsOne},
		{needsThree, 0x80, 0xbf, needsTwo},
		{afterE0, 0xa0, 0xbf, needsOne},
		{afterED, 0x80, 0x9f, needsOne},
		{afterF0, 0x90, 0xbf, needsTwo},
		{afterF4, 0x80, 0x8f, needsTwo},
	} {
		for c := t.low; c <= t.high; c++ {
			table[c] |= t.to << t.from
		}
	}
	return table
}()
