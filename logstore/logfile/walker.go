package logfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"

	"kaas/codec/batch"
	"kaas/internal/limits"
)

const (
	// scanSearchFactor times the size of a file, plus scanSearchBytes, is how much a search for the
	// batch after damage may checksum in vain. Record values can imitate any number of headers.
	scanSearchFactor = 8
	scanSearchBytes  = 64 << 20
)

const reasonEIO = "the disk reports an input/output error"

// Positions in a batch header.
const (
	lengthAt          = 8
	magicAt           = 16
	crcAt             = 17
	summedAt          = 21 // the checksum covers the bytes from here on
	lastOffsetDeltaAt = 23
	recordCountAt     = 57
)

// Segment describes the bytes of one segment.
type Segment struct {
	File       io.ReaderAt
	SizeBytes  int64
	BaseOffset int64
	// NextOffset is the base offset of the next segment, or -1 for the active segment.
	NextOffset int64
}

// Batch is a batch whose checksum holds.
type Batch struct {
	// Header is valid until the visit returns. It has the corrected values if Corrected is set.
	Header   batch.View
	Position int64
	// Corrected names a damaged field outside the checksum whose value follows from the rest of the log.
	Corrected string
}

// Damage is a range of bytes without an intact batch.
type Damage struct {
	Position, SizeBytes int64
	// FromOffset and ToOffset enclose the offsets that it may have held. ToOffset is exclusive, and
	// -1 if the damage reaches to the end of the file.
	FromOffset, ToOffset int64
	Reason               string
	Zeros                bool // it holds only zeros
	OneBatch             bool // its length field leads to the next batch
}

// Walker walks over segments, one at a time. The zero value is ready, and keeps its buffer.
type Walker struct {
	// FailOnEIO makes a bad sector an error of the walk. Otherwise it is damage.
	FailOnEIO bool

	window
	segment     Segment
	next        int64 // the offset after the last intact batch
	limit       int64 // no offset of the segment reaches it
	epoch       int32 // of the last intact batch, or math.MaxInt32
	searchBytes int64 // what the search may still checksum in vain
}

// headerCopy is a batch header that a walk may correct.
type headerCopy [batch.HeaderBytes]byte

func (h *headerCopy) view() batch.View { return h[:] }
func (h *headerCopy) size() int64 {
	return int64(h.view().BatchLengthBytes()) + batch.LogOverheadBytes
}
func (h *headerCopy) offsets() int64 { return int64(h.view().LastOffsetDelta()) + 1 }

// Walk visits all batches and damaged ranges in order, and returns the offset after the last batch.
func (w *Walker) Walk(s Segment, visit func(Batch), damaged func(Damage)) (endOffset int64, err error) {
	w.window = window{file: s.File, size: s.SizeBytes, buffer: w.buffer, failOnEIO: w.FailOnEIO}
	w.segment, w.next, w.epoch = s, s.BaseOffset, math.MaxInt32
	w.searchBytes = scanSearchFactor*s.SizeBytes + scanSearchBytes
	if w.limit = s.NextOffset; w.limit < 0 {
		w.limit = s.BaseOffset + min(math.MaxInt32+1, math.MaxInt64-s.BaseOffset)
	}
	h := new(headerCopy)
	for at := int64(0); at < w.size && w.err == nil; {
		corrected, end := "", int64(0)
		reason := w.verify(at, h)
		if reason != "" {
			var whole bool
			if end, whole = w.resume(at, h); whole {
				corrected, reason = "length or magic", ""
			}
		}
		if reason == "" {
			end = at + h.size()
			reason = w.place(h, end, &corrected)
		}
		switch {
		case w.err != nil:
		case reason == "":
			w.next, w.epoch = h.view().LastOffset()+1, h.view().PartitionLeaderEpoch()
			visit(Batch{h.view(), at, corrected})
		default:
			if d := w.describe(at, end, h, reason); w.err == nil {
				damaged(d)
			}
		}
		at = end
	}
	return w.next, w.err
}

// Copy writes the bytes [from, to) of the segment that is being walked. Only a visit may call it.
func (w *Walker) Copy(out io.Writer, from, to int64) (err error) {
	w.each(from, to, func(b []byte) bool {
		_, err = out.Write(b)
		return err == nil
	})
	if err == nil {
		err = w.err
	}
	return err
}

// Bytes returns the batch that is being visited, with its corrected header. If a read fails, so does the walk.
func (w *Walker) Bytes(b Batch) batch.View {
	v := make(batch.View, b.Header.SizeBytes())
	n := copy(v, b.Header)
	w.each(b.Position+int64(n), b.Position+int64(len(v)), func(piece []byte) bool {
		n += copy(v[n:], piece)
		return true
	})
	return v
}

// readHeader reports whether a header with a possible length is at a position.
func (w *Walker) readHeader(at int64, h *headerCopy) bool {
	if w.size-at < batch.HeaderBytes {
		*h = headerCopy{}
		return false
	}
	copy(h[:], w.from(at, batch.HeaderBytes))
	return h[magicAt] == 2 && h.size() >= batch.HeaderBytes && h.size() <= min(w.size-at, limits.RecoveryBatchBytes) &&
		h.offsets() > 0 && h.view().RecordCount() >= 0
}

// verify says why there is no intact batch at a position, or returns "".
func (w *Walker) verify(at int64, h *headerCopy) string {
	switch {
	case w.readHeader(at, h):
		if w.checksum(at+summedAt, at+h.size()) == h.view().CRC() {
			return ""
		}
		return "the batch does not match its CRC"
	case w.size-at < batch.HeaderBytes || h[magicAt] == 2 && h.size() > w.size-at:
		return "the batch is longer than the rest of the file"
	}
	return "there is no valid batch header"
}

// fits reports whether the offsets of a batch lie between an offset and the end of the segment.
func (w *Walker) fits(h *headerCopy, from int64) bool {
	base := h.view().BaseOffset()
	return base >= from && base <= w.limit-h.offsets()
}

// place checks the base offset and the leader epoch, which the checksum does not cover, against the
// batches before and after. It corrects them, or says why the batch has no place.
func (w *Walker) place(h *headerCopy, end int64, corrected *string) string {
	v := h.view()
	if v.BaseOffset() == w.next && w.fits(h, w.next) && v.PartitionLeaderEpoch() == w.epoch {
		return ""
	}
	var after headerCopy
	followed, following := w.readHeader(end, &after), w.segment.NextOffset
	if followed {
		following = after.view().BaseOffset()
		if low, high := w.epoch, after.view().PartitionLeaderEpoch(); low <= high && (v.PartitionLeaderEpoch() < low || v.PartitionLeaderEpoch() > high) {
			v.SetPartitionLeaderEpoch(low)
			*corrected = "leader epoch"
		}
	}
	// Compaction leaves offsets unused, but never in the active segment.
	lastOfLog := end == w.size && w.segment.NextOffset < 0 && w.epoch != math.MaxInt32
	earliestEnd := w.next + h.offsets()
	switch {
	case v.BaseOffset() != w.next && earliestEnd <= w.limit && (following == earliestEnd || lastOfLog):
		v.SetBaseOffset(w.next)
		*corrected = "base offset"
	case !w.fits(h, w.next) || followed && following >= earliestEnd && following <= v.LastOffset():
		return fmt.Sprintf("the base offset %d is out of order", v.BaseOffset())
	}
	return ""
}

// resume finds where the log goes on after the bad batch at a position. whole says that only its
// length or magic was wrong, and that h has been corrected.
func (w *Walker) resume(at int64, h *headerCopy) (end int64, whole bool) {
	ends := func(end int64) bool {
		if end-at < batch.HeaderBytes || end > w.size || h.offsets() <= 0 || *h == (headerCopy{}) || w.checksum(at+summedAt, end) != h.view().CRC() {
			return false
		}
		binary.BigEndian.PutUint32(h[lengthAt:], uint32(end-at-batch.LogOverheadBytes))
		h[magicAt] = 2
		return true
	}
	claimed, floor := at+h.size(), w.next
	if h[magicAt] != 2 && ends(claimed) {
		return claimed, true
	}
	if v := h.view(); h[magicAt] == 2 && v.BaseOffset() == w.next && h.offsets() == int64(v.RecordCount()) {
		floor += h.offsets() // keeps batches inside its record values from being taken for the log's
	}
	found := w.search(at+1, floor)
	if ends(found) {
		return found, true
	}
	if claimed > found && (claimed == w.size || claimed < w.size && w.intact(claimed, floor)) {
		return claimed, false
	}
	return found, false
}

// search returns the position of the first intact batch with offsets from floor on, or the size of the file.
func (w *Walker) search(at, floor int64) int64 {
	for w.size-at >= batch.HeaderBytes && w.err == nil && w.searchBytes > 0 {
		b := w.from(at, batch.HeaderBytes)[magicAt:]
		i := bytes.IndexByte(b, 2)
		if i < 0 {
			at += int64(len(b))
			continue
		}
		if at += int64(i); w.intact(at, floor) {
			return at
		}
		at++
	}
	return w.size
}

func (w *Walker) intact(at, floor int64) bool {
	var h headerCopy
	if !w.readHeader(at, &h) || !w.fits(&h, floor) {
		return false
	}
	if w.checksum(at+summedAt, at+h.size()) == h.view().CRC() {
		return true
	}
	w.searchBytes -= h.size()
	return false
}

func (w *Walker) describe(at, end int64, h *headerCopy, reason string) Damage {
	d := Damage{Position: at, SizeBytes: end - at, FromOffset: w.next, ToOffset: -1, Reason: reason, Zeros: true, OneBatch: at+h.size() == end}
	w.each(at, end, func(b []byte) bool {
		d.Zeros = bytes.Count(b, []byte{0}) == len(b)
		return d.Zeros
	})
	if w.unreadable {
		d.Reason, d.Zeros, w.unreadable = reasonEIO, false, false
	}
	if end < w.size {
		var after headerCopy
		if d.ToOffset = w.next; w.readHeader(end, &after) && w.fits(&after, w.next) {
			d.ToOffset = after.view().BaseOffset()
		}
		w.next = d.ToOffset
	}
	return d
}
