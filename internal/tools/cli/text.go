package cli

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf8"

	"kaas/internal/base/textenc"
)

const (
	byteOrderMark = textenc.ByteOrderMark
	// inputBufferBytes is also how much of the first line is used to detect the encoding.
	inputBufferBytes = 64 << 10
)

var (
	errTooLong  = errors.New("too long")
	errEncoding = textenc.ErrEncoding
)

// lineReader splits a stream into the lines that an editor would show. It converts UTF-16, and drops
// byte order marks and the CR of CRLF. CR alone ends a line only in input without any LF, because it
// may be part of a value. A line that is binary data stays as it is.
type lineReader struct {
	in       *bufio.Reader
	maxBytes int
	// verbatim turns all of that off: lines end at LF, and nothing else is touched.
	verbatim bool
	// end is 0 before the first line.
	end byte
}

func newLineReader(in io.Reader, maxBytes int, verbatim bool) *lineReader {
	return &lineReader{in: bufio.NewReaderSize(in, inputBufferBytes), maxBytes: maxBytes, verbatim: verbatim}
}

// next returns a line without its end, which the last line may lack, or io.EOF.
func (r *lineReader) next() ([]byte, error) {
	first := r.end == 0 && !r.verbatim
	if r.end == 0 {
		r.end = '\n'
	}
	if first {
		if err := r.detectEncoding(); err != nil {
			return nil, err
		}
	}
	line, err := r.read()
	if first && (err == io.EOF || err == errTooLong) && bytes.IndexByte(line, '\n') < 0 && bytes.IndexByte(line, '\r') >= 0 && !isBinary(line) {
		var rest io.Reader = bytes.NewReader(line)
		if err == errTooLong {
			rest = io.MultiReader(rest, r.in)
		}
		r.in, r.end = bufio.NewReaderSize(rest, inputBufferBytes), '\r'
		line, err = r.read()
	}
	if err != nil && err != io.EOF {
		return nil, err
	}
	// PowerShell's >> appends UTF-16 to a file of any encoding.
	if rest, marked := bytes.CutPrefix(line, []byte("\xff\xfe")); marked && !r.verbatim && isUTF16Line(append(bytes.Clone(rest), 0), binary.LittleEndian) {
		return nil, errEncoding
	}
	line = bytes.TrimSuffix(line, []byte{r.end})
	// Files that were concatenated have a mark in the middle.
	if text := bytes.TrimPrefix(bytes.TrimSuffix(line, []byte("\r")), []byte(byteOrderMark)); len(text) < len(line) && !r.verbatim && !isBinary(text) {
		line = text
	}
	if err == io.EOF {
		r.in.Reset(bytes.NewReader(nil)) // a terminal would wait for a second end of input
		if len(line) == 0 {
			return nil, io.EOF
		}
	}
	return line, nil
}

// read returns a line with its end. With an error, it returns what it has consumed.
func (r *lineReader) read() ([]byte, error) {
	line := []byte{}
	for {
		part, err := r.in.ReadSlice(r.end)
		if line = append(line, part...); len(line) > r.maxBytes {
			return line, errTooLong
		}
		if err != bufio.ErrBufferFull {
			return line, err
		}
	}
}

// isBinary reports whether data is text in no encoding: neither in UTF-8 nor in one such as Latin-1.
func isBinary(data []byte) bool {
	if utf8.Valid(data) {
		return bytes.IndexByte(data, 0) >= 0
	}
	return bytes.ContainsFunc(data, isControl)
}

func isControl(r rune) bool { return r < ' ' && r != '\t' && r != '\r' && r != '\n' }

// detectEncoding waits for no more than the first line, so that a slow writer's records are not held back.
func (r *lineReader) detectEncoding() error {
	var start []byte
	var err error
	for err == nil && len(start) < inputBufferBytes && bytes.IndexByte(start, '\n') < 0 {
		start, err = r.in.Peek(max(len(start)+1, r.in.Buffered()))
	}
	if err == nil {
		start, err = r.in.Peek(r.in.Buffered())
	}
	if err == io.EOF { // Peek has consumed it
		r.in = bufio.NewReaderSize(bytes.NewReader(start), inputBufferBytes)
	} else if err != nil {
		return err
	}
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(start, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(start, []byte("\x00\x00\xfe\xff")):
		return errEncoding
	case bytes.HasPrefix(start, []byte("\xff\xfe")), isUTF16Line(start, binary.LittleEndian):
		order = binary.LittleEndian
	case bytes.HasPrefix(start, []byte("\xfe\xff")), isUTF16Line(start, binary.BigEndian):
		order = binary.BigEndian
	default:
		return nil
	}
	r.in = bufio.NewReaderSize(textenc.NewUTF16Reader(r.in, order), inputBufferBytes)
	return nil
}

// isUTF16Line recognizes UTF-16 without a byte order mark: its first line that is not empty is mostly
// ASCII, and has no control character.
func isUTF16Line(data []byte, order binary.ByteOrder) bool {
	units, ascii := 0, 0
	for ; len(data) >= 2; data = data[2:] {
		unit := rune(order.Uint16(data))
		if isControl(unit) {
			return false
		}
		if units++; unit < utf8.RuneSelf {
			ascii++
		}
		if (unit == '\n' || unit == '\r') && units > 2 {
			return 2*ascii > units
		}
	}
	return len(data) == 0 && units >= 2 && 2*ascii > units
}
