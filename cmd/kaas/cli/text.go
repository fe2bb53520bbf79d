package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"unicode/utf8"

	"kaas/internal/text"
)

const inputBufferBytes = 64 << 10

var errTooLong = errors.New("too long")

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
	// long is the buffer for a line that in does not hold in one piece.
	long []byte
}

func newLineReader(in io.Reader, maxBytes int, verbatim bool) *lineReader {
	return &lineReader{in: bufio.NewReaderSize(in, inputBufferBytes), maxBytes: maxBytes, verbatim: verbatim}
}

// next returns a line without its end, which the last line may lack, or io.EOF.
func (r *lineReader) next() ([]byte, error) {
	line, err := r.borrow()
	return bytes.Clone(line), err
}

// convertIfMarked spares input without a byte order mark the copies of a conversion.
func (r *lineReader) convertIfMarked() error {
	start, err := r.in.Peek(1)
	if err == nil && start[0] >= text.ByteOrderMark[0] { // the marks of UTF-16 begin with higher bytes
		r.in = bufio.NewReaderSize(text.NewReader(r.in), inputBufferBytes)
	}
	return err
}

// borrow is next for a caller that needs the line only until the next call.
func (r *lineReader) borrow() ([]byte, error) {
	first := r.end == 0 && !r.verbatim
	if first {
		if err := r.convertIfMarked(); err != nil {
			return nil, err
		}
	}
	r.end = cmp.Or(r.end, '\n')
	line, err := r.read()
	if first && (err == io.EOF || err == errTooLong) && bytes.IndexByte(line, '\n') < 0 && bytes.IndexByte(line, '\r') >= 0 && !isBinary(line) {
		var rest io.Reader = bytes.NewReader(bytes.Clone(line))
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
	if !r.verbatim && bytes.HasPrefix(line, []byte("\xff\xfe")) && bytes.IndexByte(line, 0) >= 0 {
		return nil, text.ErrEncoding
	}
	line = bytes.TrimSuffix(line, []byte{r.end})
	// Files that were concatenated have a mark in the middle.
	if text := text.TrimMark(bytes.TrimSuffix(line, []byte("\r"))); len(text) < len(line) && !r.verbatim && !isBinary(text) {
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
	r.long = r.long[:0]
	for {
		line, err := r.in.ReadSlice(r.end)
		if len(r.long) > 0 || err == bufio.ErrBufferFull {
			r.long = append(r.long, line...)
			line = r.long
		}
		if len(line) > r.maxBytes {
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
