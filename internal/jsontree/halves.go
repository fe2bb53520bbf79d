package jsontree

import (
	"unicode/utf16"
	"unicode/utf8"
)

// A string may escape half of a surrogate pair, as JavaScript does with a text that was cut inside an
// emoji. A Tape keeps such a half as the three bytes that UTF-8 would give its number, a form known as
// WTF-8. So it is one character, and differs from every other.

// DecodeRune is utf8.DecodeRuneInString for a string that may have such halves.
func DecodeRune(text string) (r rune, size int) {
	if beginsWithHalf(text) {
		return 0xd000 | rune(text[1]&0x3f)<<6 | rune(text[2]&0x3f), 3
	}
	return utf8.DecodeRuneInString(text)
}

// RuneCount is utf8.RuneCountInString for a string of a Tape.
func RuneCount(text string) (count int) {
	for i := range len(text) {
		if utf8.RuneStart(text[i]) {
			count++
		}
	}
	return count
}

func beginsWithHalf(text string) bool {
	return len(text) >= 3 && text[0] == 0xed && text[1]&0xe0 == 0xa0 && !utf8.RuneStart(text[2])
}

func appendRune(dst []byte, r rune) []byte {
	if utf16.IsSurrogate(r) {
		return append(dst, 0xed, 0x80|byte(r>>6&0x3f), 0x80|byte(r&0x3f))
	}
	return utf8.AppendRune(dst, r)
}
