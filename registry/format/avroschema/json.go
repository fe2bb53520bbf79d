package avroschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
)

// ErrLimit is wrapped by the error for a schema that exceeds a limit of depth, values or steps.
var ErrLimit = errors.New("it exceeds a limit")

// get returns the member if it has this kind, and otherwise nil.
func get(members []*jsontree.Value, name string, kind jsontree.Kind) *jsontree.Value {
	if m := jsontree.Find(members, name); m != nil && m.Kind == kind {
		return m
	}
	return nil
}

// text returns the member if it is a string, and otherwise "".
func text(members []*jsontree.Value, name string) string {
	if m := get(members, name, jsontree.String); m != nil {
		return m.Text
	}
	return ""
}

var errTooDeep = fmt.Errorf("%w: its JSON has a depth of more than %d", ErrLimit, jsontree.MaxDepth)

// readJSON reads as Avro's Java library does. Unless it is strict, it ignores what follows the schema.
func (p *Parser) readJSON(text string, strict bool) (*jsontree.Value, error) {
	data := withoutComments([]byte(text))
	decoder := json.NewDecoder(bytes.NewReader(data))
	var first json.RawMessage
	err := decoder.Decode(&first)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, errors.New("its JSON ends too early")
	}
	if err != nil {
		if err = jsontree.Locate(data, err); errors.Is(err, jsontree.ErrTooDeep) {
			return nil, errTooDeep
		}
		return nil, err
	}
	if rest := bytes.TrimLeft(data[decoder.InputOffset():], " \t\r\n"); strict && len(rest) > 0 {
		line := 1 + bytes.Count(data[:len(data)-len(rest)], []byte("\n"))
		return nil, fmt.Errorf("line %d is not valid JSON: more text follows the schema", line)
	}
	return jsontree.ParseLenient(first, p.admitValue)
}

func (p *Parser) admitValue(depth int) error {
	p.values++
	if p.values > limits.AvroValues {
		return fmt.Errorf("%w: with its references it has more than %d JSON values", ErrLimit, limits.AvroValues)
	}
	if depth > jsontree.MaxDepth {
		return errTooDeep
	}
	return nil
}

// withoutComments overwrites comments with spaces, and keeps the lines. Java's parser allows them,
// so many .avsc files begin with a licence.
func withoutComments(data []byte) []byte {
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"':
			i = jsontree.StringEnd(data, i) - 1
		case '/':
			comment := commentAt(data[i:])
			if comment == nil {
				return data // the decoder reports the slash
			}
			for j := range comment {
				if comment[j] != '\n' {
					comment[j] = ' '
				}
			}
		}
	}
	return data
}

// commentAt returns the comment that data begins with, or nil.
func commentAt(data []byte) []byte {
	if bytes.HasPrefix(data, []byte("//")) {
		if end := bytes.IndexAny(data, "\r\n"); end >= 0 {
			return data[:end]
		}
		return data
	}
	if rest, ok := bytes.CutPrefix(data, []byte("/*")); ok {
		if end := bytes.Index(rest, []byte("*/")); end >= 0 {
			return data[:end+len("/**/")]
		}
	}
	return nil
}

// JavaStyle prints a value as Java does.
var JavaStyle = jsontree.Style{Number: javaNumber}

// IsFloatName reports whether text names one of the numbers that JSON lacks.
func IsFloatName(text string) bool { return text == "NaN" || text == "Infinity" || text == "-Infinity" }

// javaNumber keeps an integer as it is, and prints any other number as Java prints a double.
func javaNumber(literal string) string {
	switch {
	case IsFloatName(literal):
		return `"` + literal + `"`
	case literal == "-0":
		return "0"
	case !strings.ContainsAny(literal, ".eE"):
		return literal
	}
	f, err := strconv.ParseFloat(literal, 64)
	if err != nil { // Java's "Infinity" would be read again as a string
		return literal
	}
	return javaDouble(f)
}

func javaDouble(f float64) string {
	digits, suffix := strconv.FormatFloat(f, 'f', -1, 64), ""
	if size := math.Abs(f); size != 0 && (size < 1e-3 || size >= 1e7) {
		digits, suffix, _ = strings.Cut(strconv.FormatFloat(f, 'E', -1, 64), "E")
		exponent, _ := strconv.Atoi(suffix) // it is a number, with a sign and padding that Java omits
		suffix = "E" + strconv.Itoa(exponent)
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return digits + suffix
}
