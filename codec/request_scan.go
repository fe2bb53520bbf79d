package codec

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
)

// scanBody checks the limits of a request body before the decoder allocates anything, and returns
// the memory that its entries are assumed to take. Whether the body is complete is left to the
// decoder.
//
// Handlers repeat the name of a topic or group for each entry below it, in messages, map keys and
// records. So an entry also counts the names above it, as far as they are unusually long.
func scanBody(message kmsg.Request, body []byte) (entryBytes int64, err error) {
	if len(body)*limits.RequestEntryBytes <= answerUncountedBytes {
		return 0, nil
	}
	s := scanner{rest: body, flexible: message.IsFlexible()}
	s.value(requestLayout(message.Key(), message.GetVersion()), 0)
	return s.entryBytes, s.err
}

// scanner walks over a body. It stops, with an empty rest, at the first limit that is exceeded and
// where the body is cut off.
type scanner struct {
	rest       []byte
	flexible   bool
	entryBytes int64
	err        error
}

// value skips one value and returns its length if it is a string. nameBytes is what each entry in
// it counts for the names above it.
func (s *scanner) value(f *wireField, nameBytes int) (stringBytes int) {
	switch f.kind {
	case wireFixed:
		s.take(f.size)
	case wireString:
		stringBytes = s.length(2)
		if stringBytes > limits.StringBytes {
			s.stop(fmt.Errorf("%s has %d bytes; a string may have at most %d", f.name, stringBytes, limits.StringBytes))
		}
		s.take(stringBytes)
	case wireBytes:
		s.take(s.length(4))
	case wireArray:
		count := s.length(4)
		if element := &f.fields[0]; element.kind == wireFixed && element.size == 1 {
			s.take(count) // types of acknowledgements are bytes, and have no entry in the response
			break
		}
		s.count(f.name, count, nameBytes)
		for ; count > 0 && len(s.rest) > 0; count-- {
			s.value(&f.fields[0], nameBytes)
		}
	case wireNullableStruct:
		if present := s.take(1); len(present) == 1 && int8(present[0]) != -1 {
			s.fields(f, nameBytes)
		}
	case wireStruct:
		s.fields(f, nameBytes)
	}
	return stringBytes
}

// fields skips a struct. Its first string is taken to be its name.
func (s *scanner) fields(f *wireField, nameBytes int) {
	named := false
	for i := range f.fields {
		n := s.value(&f.fields[i], nameBytes)
		if !named && f.fields[i].kind == wireString {
			named, nameBytes = true, nameBytes+max(n-limits.RequestEntryBytes, 0)
		}
	}
	if !s.flexible {
		return
	}
	for tags := s.uvarint(); tags > 0 && len(s.rest) > 0; tags-- {
		s.uvarint()
		s.take(int(s.uvarint()))
		s.count("tagged fields", 1, 0)
	}
}

func (s *scanner) count(name string, entries, nameBytes int) {
	s.entryBytes += int64(entries) * int64(limits.RequestEntryBytes+nameBytes)
	if s.entryBytes > limits.AnswerBytes {
		s.stop(fmt.Errorf("too many entries in %s: a request may have %d list entries in all, and fewer below a name longer than %d bytes; split the request",
			name, limits.RequestEntries, limits.RequestEntryBytes))
	}
}

// length reads the length of a string, of bytes or of an array, which has the given width in
// versions that are not flexible. It returns 0 for null and for a length beyond the body.
func (s *scanner) length(width int) int {
	var n int
	if s.flexible {
		n = int(s.uvarint()) - 1
	} else if b := s.take(width); len(b) == 2 {
		n = int(int16(binary.BigEndian.Uint16(b)))
	} else if len(b) == 4 {
		n = int(int32(binary.BigEndian.Uint32(b)))
	}
	switch {
	case n < 0, int32(n) < 0: // the decoder reads a compact array length as an int32
		return 0
	case n > len(s.rest):
		s.rest = nil
		return 0
	}
	return n
}

func (s *scanner) uvarint() uint32 {
	n, rest, ok := uvarint(s.rest)
	if !ok {
		rest = nil
	}
	s.rest = rest
	return n
}

func (s *scanner) take(n int) []byte {
	if n > len(s.rest) {
		s.rest = nil
		return nil
	}
	taken := s.rest[:n]
	s.rest = s.rest[n:]
	return taken
}

func (s *scanner) stop(err error) {
	if s.err == nil {
		s.err = err
	}
	s.rest = nil
}
