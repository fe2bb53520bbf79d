package assignment

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"kaas/internal/crc32c"
	"kaas/internal/limits"
)

// Format is the version of the files. docs/dev/formats/cluster.md describes them.
const Format = 1

const (
	magic           = "kaas-assignment"
	entrySuffix     = ".entry"
	temporarySuffix = ".tmp"
)

// ErrDamaged says that a file of the log is missing or holds something else than it should.
var ErrDamaged = errors.New("the assignment log is damaged")

// header is the first line of an entry, and the content of head.
type header struct {
	number     int64
	id, parent uint64 // random; parent is the id of the entry before
	snapshot   int64  // the number of the newest snapshot; number if this entry is one
	bodyBytes  int
	bodySum    uint32
}

func (h header) encode() []byte {
	line := fmt.Appendf(nil, "%s %d %d %016x %016x %d %d %08x", magic, Format, h.number, h.id, h.parent, h.snapshot, h.bodyBytes, h.bodySum)
	return fmt.Appendf(line, " %08x\n", crc32c.Sum(line))
}

// MarshalText implements encoding.TextMarshaler.
func (h header) MarshalText() ([]byte, error) { return h.encode(), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *header) UnmarshalText(text []byte) (err error) {
	*h, _, err = parseHeader(text)
	return err
}

func encodeEntry(h *header, body []byte) []byte {
	h.bodyBytes, h.bodySum = len(body), crc32c.Sum(body)
	return append(append(h.encode(), body...), '\n')
}

// parseHeader also returns the length of the line.
func parseHeader(b []byte) (h header, length int, err error) {
	line := b[:bytes.IndexByte(b, '\n')+1]
	fields := strings.Fields(string(line))
	if len(fields) < 3 || fields[0] != magic || fields[len(fields)-1] != fmt.Sprintf("%08x", crc32c.Sum(line[:max(len(line)-10, 0)])) {
		return h, 0, fmt.Errorf("%w: the first line does not match its checksum", ErrDamaged)
	}
	if fields[1] != strconv.Itoa(Format) {
		return h, 0, fmt.Errorf("it has format %q, and this kaas reads format %d; run the release that wrote it", fields[1], Format)
	}
	_, err = fmt.Sscanf(string(line), magic+" 1 %d %x %x %d %d %x", &h.number, &h.id, &h.parent, &h.snapshot, &h.bodyBytes, &h.bodySum)
	if err != nil || h.snapshot < 1 || h.snapshot > h.number || h.bodyBytes < 0 || h.bodyBytes > limits.AssignmentEntryBytes {
		return h, 0, fmt.Errorf("%w: the first line is not valid", ErrDamaged)
	}
	return h, len(line), nil
}

func entryName(number int64) string { return fmt.Sprintf("%020d%s", number, entrySuffix) }

// temporaryName begins with the entry's number, so that leftovers are removed along with old entries.
func temporaryName(number int64, id uint64) string {
	return fmt.Sprintf("%020d.%016x%s", number, id, temporarySuffix)
}

// parseName returns the number of an entry or of a temporary file, and 0 for any other name.
func parseName(name string) (number int64, isEntry bool) {
	digits, _, _ := strings.Cut(name, ".")
	number, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || len(digits) != 20 {
		return 0, false
	}
	return number, name == entryName(number)
}
