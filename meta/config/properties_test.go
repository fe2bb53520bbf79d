package config

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"kaas/internal/text"
)

func propertyMap(data []byte) (map[string]string, error) {
	properties, err := parseProperties(data)
	got := map[string]string{}
	for _, p := range properties {
		got[p.key] = p.value
	}
	return got, err
}

func inUTF16(order binary.AppendByteOrder, text string) []byte {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

// The expected values are those of java.util.Properties.load.
func TestPropertiesAreReadAsInJava(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]map[string]string{
		"a=1\nb:2\nc 3\nd\t = \f4\ne":   {"a": "1", "b": "2", "c": "3", "d": "4", "e": ""},
		"a==1\nb : =2\nc = 3 # 4 ":      {"a": "=1", "b": "=2", "c": "3 # 4 "},
		"a=1\na=2":                      {"a": "2"},
		"# a=1\n  ! b=2\n\n \t\nc=3":    {"c": "3"},
		"# not continued \\\na=1":       {"a": "1"},
		"a=1,\\\n    2,\\\n\t3\nb=4":    {"a": "1,2,3", "b": "4"},
		"a=1\\\n# 2\nb=3":               {"a": "1# 2", "b": "3"},
		"a=1\\\n\nb=2":                  {"a": "1", "b": "2"},
		"a=1\\\\\nb=2\\\\\\\n3":         {"a": `1\`, "b": `2\3`},
		"a=1\\ \nb=2":                   {"a": "1 ", "b": "2"},
		"a=1\\":                         {"a": "1"},
		"lo\\\n  ng=1\nb\\\n =\\\n 2":   {"long": "1", "b": "2"},
		`a\=b\:c\ d=\t\n\r\f\q\#`:       {"a=b:c d": "\t\n\r\fq#"},
		"a=\\u00e9\\uD83D\\uDE00":       {"a": "é😀"},
		"a=\\u00\\\n  41":               {"a": "A"},
		`log.dirs=C:\kafka\data,D:\\ok`: {"log.dirs": `C:kafkadata,D:\ok`},
		"=1":                            {"": "1"},
		"a=${b}\nb=${a}":                {"a": "${b}", "b": "${a}"},
	} {
		for name, data := range map[string][]byte{
			"LF":       []byte(content),
			"CRLF":     []byte(strings.ReplaceAll(content, "\n", "\r\n")),
			"CR":       []byte(strings.ReplaceAll(content, "\n", "\r")),
			"BOM":      []byte(text.ByteOrderMark + content),
			"UTF-16LE": inUTF16(binary.LittleEndian, text.ByteOrderMark+strings.ReplaceAll(content, "\n", "\r\n")),
			"UTF-16BE": inUTF16(binary.BigEndian, text.ByteOrderMark+content),
		} {
			if got, err := propertyMap(data); err != nil || !maps.Equal(got, want) {
				t.Errorf("%q in %s: %q, %v; want %q", content, name, got, err, want)
			}
		}
	}
}

func TestPropertiesInUTF8AndLatin1(t *testing.T) {
	t.Parallel()
	got, err := propertyMap([]byte("a=Z\xfcrich\nb=Zürich\n" + text.ByteOrderMark + "c=3"))
	if want := map[string]string{"a": "Zürich", "b": "Zürich", "c": "3"}; err != nil || !maps.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestDamagedPropertiesAreAnError(t *testing.T) {
	t.Parallel()
	wide := string(inUTF16(binary.LittleEndian, text.ByteOrderMark+"a=1\r\n"))
	for text, want := range map[string]string{
		"a=1\nb=C:\\users\\secret": `line 2: \u`,
		"a=\\u123":                 `line 1: \u`,
		"a=\\u+123":                `line 1: \u`,
		"a=1\nb=2\n" + wide:        "line 3 has a NUL byte",
		wide[2:]:                   "UTF-16 without a byte order mark",
		wide + "secret=22\n":       "mixes encodings",
		wide + "secret=2\n":        "mixes encodings",
	} {
		if _, err := propertyMap([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	if _, _, err := LoadBroker([]string{"/dev/zero"}, nil, nil); err == nil || !strings.Contains(err.Error(), "larger than") {
		t.Errorf("an endless file: %v", err)
	}
}

func TestBackslashInAKeyOfLibrdkafka(t *testing.T) {
	t.Parallel()
	got, err := parseProperties([]byte(`sasl.password=p\u\ss\` + "\n" + `ssl.key.password=a\\b`))
	if want := []property{{"sasl.password", `p\u\ss\`, 1}, {"ssl.key.password", `a\b`, 2}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
