package batch

import (
	"errors"
	"fmt"
	"slices"
)

// Inspector looks at the content of records while Summarize checks them, so that a batch is
// decompressed only once.
type Inspector interface {
	// Inspect gets each sound record with its place in the batch. The slices are valid during the call,
	// and nil stands for null. The pass may start again at the first record. If Inspect returns false,
	// it ends with ErrOverBudget.
	Inspect(index int32, key, value []byte, headers RawHeaders) bool
}

// RawHeaders are the sound headers of a record as they are encoded, beginning with their count.
type RawHeaders []byte

// Last returns the value of the last header with this name, or nil.
func (h RawHeaders) Last(name string) []byte {
	if len(h) == 1 {
		return nil
	}
	return h.search(name)
}

func (h RawHeaders) search(name string) (found []byte) {
	d := decoder{b: h}
	for range d.varint() {
		key, value := d.bytes(), d.bytes()
		if string(key) == name {
			found = value
		}
	}
	return found
}

// errLargeRecord ends a pass that has reserved no memory for a record of more than smallBytes.
var errLargeRecord = errors.New("batch: a large record needs memory")

// SummarizeWith is Summarize that also passes every record to an inspector, which may be nil.
//
// A record that lies within one chunk of the decompressor is not copied. Any other is put together in a
// buffer. For a large one that needs a reservation, which must precede that of the decompressor, so
// the pass starts again.
func (v View) SummarizeWith(b Bounds, inspector Inspector) (Summary, error) {
	sum, err := v.summarize(b, inspector, smallBytes)
	if err != errLargeRecord {
		return sum, err
	}
	if b.Budget != nil && b.Budget.NoWait {
		return sum, ErrOverBudget
	}
	m := memory()
	most := min(streamedRecordBytes, m.largestBytes)
	reserved, err := m.reserve(m.writing, most, false)
	if err != nil {
		return sum, err
	}
	defer reserved.release()
	sum, err = v.summarize(b, inspector, most)
	if err == errLargeRecord {
		err = fmt.Errorf("%w of %d bytes for one record in a topic with schema validation", ErrTooLarge, most)
	}
	return sum, err
}

// nextInspected is Next that passes the record to the inspector.
func (s *Scanner) nextInspected(mostBytes int) bool {
	if !s.begin() {
		return false
	}
	body := s.wholeRecord(mostBytes)
	if s.err != nil {
		return false
	}
	// The record's fields are read from its body, as if that were the chunk.
	in, chunk, at := s.in, s.chunk, s.at
	s.in, s.chunk, s.at = nil, body, 0
	sound := s.fields()
	s.in, s.chunk, s.at = in, chunk, at
	if !sound {
		return false
	}
	d := decoder{b: body[1:]}
	d.varint() // timestamp delta
	d.varint() // offset delta
	key, value := d.bytes(), d.bytes()
	if !s.inspector.Inspect(s.view.RecordCount()-s.left-1, key, value, d.b) {
		s.err = ErrOverBudget
	}
	return s.err == nil
}

// wholeRecord moves to the end of the record that begin has found, and returns its bytes.
func (s *Scanner) wholeRecord(mostBytes int) []byte {
	if end := s.at + s.SizeBytes; end <= len(s.chunk) {
		body := s.chunk[s.at:end]
		s.at = end
		return body
	}
	if s.in == nil {
		s.corrupt(errRecordsEnd)
		return nil
	}
	if s.SizeBytes > mostBytes {
		s.err = errLargeRecord
		return nil
	}
	record := &s.in.record
	record.b = slices.Grow(record.b[:0], s.SizeBytes)
	s.pass(s.SizeBytes, record)
	return record.b
}
