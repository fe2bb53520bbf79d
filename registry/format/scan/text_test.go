package scan

import (
	"bytes"
	"math"
	"testing"
	"unicode/utf8"

	"kaas/internal/testkit/testutil"
)

func TestTextAgreesWithTheStandardLibrary(t *testing.T) {
	t.Parallel()
	// Only the first two bytes of a character have ranges of their own.
	later := []byte{0x00, 0x7f, 0x80, 0xbf, 0xc0, 0xc2}
	text := make([]byte, 4)
	for pair := 0x7f00; pair <= 0xffff; pair++ {
		for i := range len(later) * len(later) {
			text[0], text[1], text[2], text[3] = byte(pair>>8), byte(pair), later[i/len(later)], later[i%len(later)]
			s := State{Steps: math.MaxInt}
			if passes := s.Text(text); passes != utf8.Valid(text) {
				t.Fatalf("%q passes: %v", text, passes)
			}
		}
	}
}

func TestTextsOfAnyLength(t *testing.T) {
	t.Parallel()
	random := testutil.Rand(t)
	for range 50_000 {
		text := bytes.Repeat([]byte("a"), 1+random.IntN(1<<random.IntN(9)))
		changes := random.IntN(4)
		for range changes {
			copy(text[random.IntN(len(text)):], []string{"\x80", "é", "€", "😀"}[random.IntN(4)])
		}
		s := State{Steps: math.MaxInt}
		if s.Text(text) != utf8.Valid(text) || IsASCII(text) != (changes == 0) {
			t.Fatalf("%q gives %v, and is ASCII: %v", text, s.Err, IsASCII(text))
		}
	}
}
