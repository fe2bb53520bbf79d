package cli

import (
	"encoding/binary"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"kaas/internal/testkit/testutil"
	"kaas/internal/text"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

// asSaved returns a text in the forms in which editors and shells save it.
func asSaved(content string) []string {
	var forms []string
	for _, end := range []string{"\n", "\r\n", "\r"} {
		plain := strings.ReplaceAll(content, "\n", end)
		marked := text.ByteOrderMark + plain
		forms = append(forms, plain, marked, inUTF16(binary.LittleEndian, marked), inUTF16(binary.BigEndian, marked))
	}
	return forms
}

func allLines(in io.Reader, verbatim bool) (lines []string, err error) {
	for r := newLineReader(in, 100, verbatim); ; {
		line, err := r.next()
		if err != nil {
			return lines, err
		}
		lines = append(lines, string(line))
	}
}

func TestLinesAsAnEditorShowsThem(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for _, want := range [][]string{{"a:one", "", "b:zwö 😀 ", "上"}, {"one"}, {"", "one"}, slices.Repeat([]string{"many lines"}, 20_000)} {
		text := strings.Join(want, "\n")
		for _, form := range append(asSaved(text), asSaved(text+"\n")...) {
			if got, err := allLines(strings.NewReader(form), false); err != io.EOF || !slices.Equal(got, want) {
				t.Errorf("%.60q: got %d lines %.20q, %v", form, len(got), got[:min(len(got), 5)], err)
			}
		}
	}
	for input, want := range map[string][]string{
		"":                               nil,
		text.ByteOrderMark:               nil,
		"\ufeffa\r\n\ufeffb\n":           {"a", "b"},
		"sp\xe4t\r\n":                    {"sp\xe4t"},
		"a\rb\n":                         {"a\rb"},
		"\x00\xff\r\n\x01\xff\r\n":       {"\x00\xff\r", "\x01\xff\r"},
		"\x00\x00\x00\x00\x01a\rb":       {"\x00\x00\x00\x00\x01a\rb"},
		"a\x00b\x00\nc\x00\n":            {"a\x00b\x00", "c\x00"},
		"\xff\xfea\x00\r\x00\n\x00":      {"a"},
		"\xfe\xff\xd8\x3d\xde\x00\x00\n": {"😀"},
	} {
		if got, err := allLines(iotest.OneByteReader(strings.NewReader(input)), false); err != io.EOF || !slices.Equal(got, want) {
			t.Errorf("%q: got %q, %v", input, got, err)
		}
	}
	wide := inUTF16(binary.LittleEndian, text.ByteOrderMark+"a\r\n")
	for _, input := range []string{wide + "b", wide + "bcd\n", wide + "\x00\xd8b\x00", "\xff\xfe\x00\x00a\x00\x00\x00"} {
		if got, err := allLines(strings.NewReader(input), false); err != text.ErrEncoding || len(got) > 1 {
			t.Errorf("%q: got %q, %v", input, got, err)
		}
	}
	if got, err := allLines(strings.NewReader("\xff\xfea\r\n\ufeffb\r"), true); err != io.EOF || !slices.Equal(got, []string{"\xff\xfea\r", "\ufeffb\r"}) {
		t.Errorf("verbatim: got %q, %v", got, err)
	}
}

func TestLineDoesNotWaitForTheNext(t *testing.T) {
	t.Parallel()
	for _, input := range []string{"a\n", inUTF16(binary.LittleEndian, text.ByteOrderMark+"a\r\n")} {
		in := io.MultiReader(strings.NewReader(input), readerFunc(func([]byte) (int, error) {
			t.Errorf("%q: read past the line", input)
			return 0, io.EOF
		}))
		if line, err := newLineReader(in, 100, false).next(); err != nil || string(line) != "a" {
			t.Errorf("%q: got %q, %v", input, line, err)
		}
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestReadPassword(t *testing.T) {
	t.Parallel()
	const want = " geheim-ü "
	for _, form := range slices.Concat(asSaved(want), asSaved(want+"\n"), asSaved(want+"\n\n")) {
		if got, err := ReadPassword(Options{In: strings.NewReader(form)}, ""); err != nil || got != want {
			t.Errorf("%q: got %q, %v", form, got, err)
		}
	}
	for _, input := range append(asSaved("one\ntwo\n"), "", text.ByteOrderMark+"\r\n", "\none", "a\x00\x00b", "p\x00w\x00", "s\xe9cret", "\xff\xfea", strings.Repeat("x", 70_000)) {
		if got, err := ReadPassword(Options{In: strings.NewReader(input)}, ""); err == nil {
			t.Errorf("%.20q was read as %.20q", input, got)
		}
	}
}

func TestAppendedUTF16IsRefused(t *testing.T) {
	t.Parallel()
	input := "first\n" + inUTF16(binary.LittleEndian, text.ByteOrderMark+"a\r\nb\r\n")
	if lines, err := allLines(strings.NewReader(input), false); err != text.ErrEncoding || !slices.Equal(lines, []string{"first"}) {
		t.Errorf("got %q, %v", lines, err)
	}
}

func TestNumberOfTheWrongTypeInARecord(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		`{"value":5}`:                  "value is 5, a string (in quotes) is needed",
		`{"value":"","partition":1.5}`: "partition is 1.5, a whole number",
	} {
		if _, err := decodeRecord([]byte(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
}
