package textenc

import "testing"

func TestDecode(t *testing.T) {
	for _, text := range []string{"a😀\n", ByteOrderMark + "a😀\n", "\xff\xfea\x00\x3d\xd8\x00\xde\n\x00", "\x00a\xd8\x3d\xde\x00\x00\n"} {
		if got, err := Decode(text); got != "a😀\n" || err != nil {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
	for _, text := range []string{"a\x00b", "a\x00\x3d\xd8", "a\x00\x3d\xd8b\x00", "a\x00\n\x00b=1\n", "a\x00\n\x00b=12\n\n"} {
		if got, err := Decode(text); err != ErrEncoding {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}
