package text

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"
)

func inUTF16(t *testing.T, order unicode.Endianness, text string) string {
	encoded, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

func readByteByByte(content string) (string, error) {
	text, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(content))))
	return string(text), err
}

func TestFilesAsNotepadAndPowerShellSaveThem(t *testing.T) {
	long := strings.Repeat("a😀ü\r\n", 5000)
	for _, want := range []string{"", "\n", "a\n", "a😀\n", "pass=wört\r\n", "a\ufffdb", "\n上", long} {
		for _, content := range []string{
			want, ByteOrderMark + want,
			inUTF16(t, unicode.LittleEndian, want), inUTF16(t, unicode.BigEndian, want),
		} {
			for _, decode := range []func(string) (string, error){Decode, readByteByByte} {
				if got, err := decode(content); got != want || err != nil {
					t.Errorf("%.40q: %.40q, %v", content, got, err)
				}
			}
		}
	}
}

func TestInvalidUTF8IsLeftToTheCaller(t *testing.T) {
	const want = "s\xe9cret\xff"
	for _, content := range []string{want, ByteOrderMark + want} {
		if got, err := Decode(content); got != want || err != nil {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
}

func TestDamagedUTF16IsRefused(t *testing.T) {
	for name, content := range map[string]string{
		"half a unit":             "\xff\xfea\x00b",
		"half a pair at the end":  "\xff\xfea\x00\x3d\xd8",
		"half a pair":             "\xff\xfea\x00\x3d\xd8b\x00",
		"damage beside U+FFFD":    "\xfe\xff\xff\xfd\xde\x00",
		"an appended line":        "\xff\xfea\x00\n\x00b=1\n",
		"an appended empty line":  "\xff\xfea\x00\n\x00b=12\n\n",
		"UTF-32 with a byte mark": "\xff\xfe\x00\x00a\x00\x00\x00",
	} {
		for _, decode := range []func(string) (string, error){Decode, readByteByByte} {
			if got, err := decode(content); !errors.Is(err, ErrEncoding) {
				t.Errorf("%s: %q, %v", name, got, err)
			}
		}
	}
}

func TestFileInUTF16WithoutAMarkIsRefused(t *testing.T) {
	for _, content := range []string{"p\x00w\x00", "\x00a\xd8\x3d\xde\x00\x00\n"} {
		if got, err := Decode(content); err == nil || !strings.Contains(err.Error(), "without a byte order mark") {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
}
