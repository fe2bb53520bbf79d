package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"kaas/internal/limits"
	"kaas/internal/text"
)

// This file reads the format of java.util.Properties.load. The Go libraries for it differ from
// the JDK in continuation lines and escapes, and a setting that is misread falls back to its
// default.

// property is one logical line of a properties file.
type property struct {
	key, value string
	line       int // where it begins, from 1
}

// propertiesSpace is what java.util.Properties takes for white space.
const propertiesSpace = " \t\f"

// readProperties returns the properties of a file in their order. Errors never quote its text.
func readProperties(path string) ([]property, error) {
	data, err := readSmallFile(path)
	if err != nil {
		return nil, err
	}
	properties, err := parseProperties(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return properties, nil
}

func readSmallFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(f, limits.ConfigFileBytes+1))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	if len(data) > limits.ConfigFileBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes, the limit for configuration files", path, limits.ConfigFileBytes)
	}
	return data, nil
}

func parseProperties(data []byte) ([]property, error) {
	content, err := text.Decode(string(data))
	if err != nil {
		return nil, err
	}
	content = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(content)
	var (
		properties    []property
		logical       strings.Builder
		number, first int
	)
	// The added line end closes a continuation at the end of the file.
	for line := range strings.SplitSeq(content+"\n", "\n") {
		number++
		line = text.TrimMark(line) // files that were concatenated have a mark in the middle
		if !utf8.ValidString(line) {
			line = text.DecodeLatin1(line) // the encoding of java.util.Properties
		}
		line = strings.TrimLeft(line, propertiesSpace)
		if logical.Len() == 0 {
			if line == "" || line[0] == '#' || line[0] == '!' {
				continue
			}
			first = number
			if key, value := splitProperty(line); slices.Contains(unescapedKeys, key) {
				properties = append(properties, property{key, value, first})
				continue
			}
		}
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 1 {
			logical.WriteString(line[:len(line)-1])
			continue
		}
		logical.WriteString(line)
		key, value := splitProperty(logical.String())
		logical.Reset()
		key, keyOK := unescape(key)
		value, valueOK := unescape(value)
		if !keyOK || !valueOK {
			return nil, fmt.Errorf(`line %d: \u must be followed by four hexadecimal digits; write \\ for a backslash`, first)
		}
		properties = append(properties, property{key, value, first})
	}
	return properties, nil
}

// splitProperty splits at the first "=", ":" or white space that is not escaped.
func splitProperty(line string) (key, value string) {
	for i := 0; i < len(line); i++ {
		if line[i] == '\\' {
			i++
		} else if strings.IndexByte("=:"+propertiesSpace, line[i]) >= 0 {
			value = strings.TrimLeft(line[i:], propertiesSpace)
			if value != "" && (value[0] == '=' || value[0] == ':') {
				value = strings.TrimLeft(value[1:], propertiesSpace)
			}
			return line[:i], value
		}
	}
	return line, ""
}

// unescape replaces backslash escapes. It works on UTF-16, because two \u escapes may be the
// halves of one character.
func unescape(text string) (string, bool) {
	if !strings.Contains(text, `\`) {
		return text, true
	}
	in := utf16.Encode([]rune(text))
	out := make([]uint16, 0, len(in))
	for i := 0; i < len(in); i++ {
		c := in[i]
		if c == '\\' && i+1 < len(in) {
			i++
			switch c = in[i]; c {
			case 't':
				c = '\t'
			case 'n':
				c = '\n'
			case 'r':
				c = '\r'
			case 'f':
				c = '\f'
			case 'u':
				if i+4 >= len(in) {
					return "", false
				}
				n, err := strconv.ParseUint(string(utf16.Decode(in[i+1:i+5])), 16, 16)
				if err != nil {
					return "", false
				}
				c, i = uint16(n), i+4
			}
		}
		out = append(out, c)
	}
	return string(utf16.Decode(out)), true
}
