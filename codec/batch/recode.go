package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrOutputTooLarge is a rewritten batch above Rewrite.MaxBytes.
var ErrOutputTooLarge = errors.New("batch: the encoded batch exceeds the limit")

// Rewrite says how View.Rewrite encodes a batch again.
type Rewrite struct {
	Encoding Encoding
	Bounds   Bounds
	// Choice, if not nil, may use a faster zstd encoder for up to writerChunkBytes of records.
	Choice *ZstdChoice
	// Keep selects records by their index in the batch; nil keeps all.
	Keep func(index int) bool
	// With SetHorizon, HorizonMs, which is not negative, becomes the delete horizon (KIP-534). It takes the place of the base
	// timestamp, and the deltas of the records follow it.
	SetHorizon bool
	HorizonMs  int64
	MaxBytes   int // of the new batch; 0: no bound
	// Verbatim copies all records without parsing them again, so it excludes Keep and SetHorizon.
	// MaxTimestampMs must then be what Summarize has found.
	Verbatim       bool
	MaxTimestampMs int64
}

// Rewrite appends the batch to dst with some or all of its records, and with the offsets and producer
// fields that it had (MemoryRecords.filterTo). The records stream from the decompressor to the
// compressor. A Scanner or Summarize must have found them sound: only their lengths are checked here.
func (v View) Rewrite(dst []byte, o Rewrite) ([]byte, error) {
	start, shift, horizonMs := len(dst), int64(0), int64(-1)
	if o.SetHorizon {
		shift, horizonMs = v.BaseTimestamp()-o.HorizonMs, o.HorizonMs
	}
	reserved, err := reserveWriter(v, &o)
	if err != nil {
		return nil, err
	}
	defer reserved.release()
	w := openWriter(append(dst, v[:HeaderBytes]...), o.Encoding)
	defer w.close()
	w.choice = o.Choice
	if o.MaxBytes > 0 {
		w.limit = start + o.MaxBytes
	}
	var s Scanner
	s.Open(v, o.Bounds)
	defer s.Close()
	kept, maxMs := int(v.RecordCount()), o.MaxTimestampMs
	var last []byte
	if o.Verbatim {
		last = s.copyAll(w)
	} else {
		kept, maxMs = s.copyKept(w, o.Keep, shift)
	}
	err = s.Err()
	if err == nil {
		dst, err = w.finish(last)
	}
	if errors.Is(err, ErrOutputTooLarge) {
		err = fmt.Errorf("%w of %d bytes", err, o.MaxBytes)
	}
	if err != nil {
		return nil, err
	}
	View(dst[start:]).seal(o.Encoding.Codec, kept, maxMs, horizonMs)
	return dst, nil
}

// copyAll writes the remaining bytes to w. Those of an uncompressed batch are returned instead, so
// that the compressor can read them in place.
func (s *Scanner) copyAll(w *writer) (last []byte) {
	if s.in == nil {
		return s.chunk
	}
	for s.refill() {
		_, s.err = w.Write(s.chunk)
	}
	return nil
}

// copyKept writes the selected records to w, with shift added to their timestamp deltas.
func (s *Scanner) copyKept(w *writer, keep func(int) bool, shift int64) (kept int, maxMs int64) {
	maxMs = NoTimestamp
	for index := 0; s.begin(); index, s.left = index+1, s.left-1 {
		if keep != nil && !keep(index) {
			s.pass(s.SizeBytes, nil)
			continue
		}
		end := s.position() + s.SizeBytes
		attributes, delta := s.byte(), s.varlong()
		rest := end - s.position()
		var encoded [binary.MaxVarintLen64]byte
		n := binary.PutVarint(encoded[:], delta+shift)
		w.plain = append(binary.AppendVarint(w.plain, int64(1+n+rest)), attributes)
		w.plain = append(w.plain, encoded[:n]...)
		s.pass(rest, w)
		kept, maxMs = kept+1, max(maxMs, s.view.timestampOf(delta))
	}
	return kept, maxMs
}

// seal makes a copied header fit the new records behind it. A negative horizonMs sets no delete horizon.
func (v View) seal(codec Compression, records int, maxMs, horizonMs int64) {
	v[attributesAt+1] = v[attributesAt+1]&^compressionMask | byte(codec)
	binary.BigEndian.PutUint32(v[lengthAt:], uint32(len(v)-LogOverheadBytes))
	binary.BigEndian.PutUint32(v[recordCountAt:], uint32(records))
	if v.TimestampType() == CreateTime {
		binary.BigEndian.PutUint64(v[maxTimestampAt:], uint64(maxMs))
	}
	if horizonMs >= 0 {
		binary.BigEndian.PutUint64(v[baseTimestampAt:], uint64(horizonMs))
		v[attributesAt+1] |= deleteHorizonBit
	}
	v.sum()
}

// AppendEmpty appends v without records: it stands for its offsets and its producer's last sequence
// (DefaultRecordBatch.writeEmptyHeader).
func AppendEmpty(dst []byte, v View) []byte {
	start := len(dst)
	dst = append(dst, v[:HeaderBytes]...)
	out := View(dst[start:])
	binary.BigEndian.PutUint32(out[lengthAt:], HeaderBytes-LogOverheadBytes)
	binary.BigEndian.PutUint32(out[recordCountAt:], 0)
	noTimestamp := int64(NoTimestamp)
	binary.BigEndian.PutUint64(out[baseTimestampAt:], uint64(noTimestamp))
	out[attributesAt+1] &^= compressionMask | deleteHorizonBit
	out.sum()
	return dst
}
