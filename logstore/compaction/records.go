package compaction

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/logstore/logfile"
)

const (
	// growthRatio and growthBytes bound a batch that the cleaner compresses again, as
	// a multiple of its size plus a constant. One that would be larger is kept as it is.
	growthRatio = 3
	growthBytes = 8 << 20
)

// keyScanner walks over the records of a batch and hashes their keys, without holding either.
type keyScanner struct {
	batch.Scanner
	hash hash.Hash
	sum  [sha256.Size]byte
}

func (s *keyScanner) open(v batch.View, b batch.Bounds) {
	if s.hash == nil {
		s.hash = sha256.New()
	}
	s.Open(v, b)
	s.Keys = s.hash
}

func (s *keyScanner) next() bool {
	s.hash.Reset()
	return s.Next()
}

// slot is the entry of the current record in the offset map.
func (s *keyScanner) slot() slot {
	sum := s.hash.Sum(s.sum[:0])
	return slot{binary.BigEndian.Uint64(sum), binary.BigEndian.Uint64(sum[8:]), s.Offset + 1}
}

func (r *cleaner) bounds() batch.Bounds { return batch.Bounds{MaxRecordBytes: r.maxRecordBytes} }

// mapBatch puts the keys of a batch into the map. An undecodable batch adds none. Consumers may not
// get its records, so they must not replace others.
func (r *cleaner) mapBatch(v batch.View, from int64) (full bool, err error) {
	r.batchKeys = r.batchKeys[:0]
	direct := int64(v.RecordCount()) > min(limits.CleanerBatchKeys, r.mapBytes/batchKeysPart/SlotBytes)
	if direct {
		_, err = v.Summarize(r.bounds())
	}
	if err == nil {
		s := &r.scanner
		s.open(v, r.bounds())
		defer s.Close()
		for !full && s.next() {
			r.yielder.worked(s.SizeBytes)
			switch {
			case s.KeyBytes < 0 || s.Offset < from:
			case direct:
				full = !r.keys.put(s.slot())
			default:
				r.batchKeys = append(r.batchKeys, s.slot())
			}
		}
		err = s.Err()
	}
	r.yielder.worked(yieldCheckBytes)
	if undecodable(err) {
		return false, nil
	}
	for i := 0; i < len(r.batchKeys) && err == nil && !full; i++ {
		if i%prefetchKeys == 0 {
			r.keys.prefetch(r.batchKeys[i:min(i+prefetchKeys, len(r.batchKeys))])
		}
		r.yielder.worked(0)
		full = !r.keys.put(r.batchKeys[i])
	}
	return full, err
}

// selection is the records of a batch that stay.
type selection struct {
	words      []uint64 // one bit for each record
	count      int32
	tombstones bool

	// These records stay unless the map has a newer offset for their keys.
	pendingKeys []slot
	pending     []candidate
}

// candidate is a record by its place in its batch.
type candidate struct {
	index     int
	tombstone bool
}

func (s *selection) reset() {
	*s = selection{words: s.words[:0], pendingKeys: s.pendingKeys[:0], pending: s.pending[:0]}
}

func (s *selection) add(c candidate) {
	s.words[c.index/64] |= 1 << (c.index % 64)
	s.count++
	s.tombstones = s.tombstones || c.tombstone
}

func (s *selection) has(index int) bool { return s.words[index/64]>>(index%64)&1 != 0 }

// lookUp decides on the pending records.
func (s *selection) lookUp(keys *offsetMap) {
	keys.prefetch(s.pendingKeys)
	for i, key := range s.pendingKeys {
		if key.next > keys.newest(key) {
			s.add(s.pending[i])
		}
	}
	s.pendingKeys, s.pending = s.pendingKeys[:0], s.pending[:0]
}

// selectRecords notes in r.kept which records of the batch stay. It matches Kafka's
// Cleaner.shouldRetainRecord.
func (r *cleaner) selectRecords(v batch.View) error {
	kept, superseded := &r.kept, &r.keys.superseded
	kept.reset()
	if superseded.hasAll(v) {
		r.stats.recordsRead += int64(v.RecordCount())
		return nil
	}
	s := &r.scanner
	s.open(v, r.bounds())
	defer s.Close()
	covered := superseded.covers(v)
	if covered {
		s.Keys = nil
	}
	horizon, hasHorizon := v.DeleteHorizonMs()
	dropsTombstones := hasHorizon && r.nowMs >= horizon && !r.keepsTombstones
	for index := 0; s.next(); index++ {
		r.yielder.worked(s.SizeBytes)
		r.stats.recordsRead++
		if index%64 == 0 {
			kept.words = append(kept.words, 0)
		}
		record := candidate{index: index, tombstone: s.ValueBytes < 0}
		switch {
		case v.IsControl() || s.Offset > r.keys.latest:
			kept.add(record)
		case s.KeyBytes < 0:
			r.stats.recordsWithoutKey++
		case record.tombstone && dropsTombstones:
		case !covered:
			kept.pendingKeys = append(kept.pendingKeys, s.slot())
			kept.pending = append(kept.pending, record)
			if len(kept.pending) == prefetchKeys {
				kept.lookUp(r.keys)
			}
		case !superseded.has(s.Offset):
			kept.add(record)
		}
	}
	kept.lookUp(r.keys)
	r.yielder.worked(yieldCheckBytes)
	return s.Err()
}

// rewrite appends the batch to out with the selected records. A negative horizonMs sets no delete horizon.
func (r *cleaner) rewrite(v batch.View, horizonMs int64) error {
	out, err := v.Rewrite(r.out, batch.Rewrite{
		Encoding: v.Compression().Encoding(), Bounds: r.bounds(), SetHorizon: horizonMs >= 0, HorizonMs: horizonMs,
		MaxBytes: growthRatio*len(v) + growthBytes,
		Keep: func(index int) bool {
			r.yielder.worked(0)
			return r.kept.has(index)
		},
	})
	r.yielder.worked(yieldCheckBytes)
	if err == nil {
		r.out = out
	}
	return err
}

// keepUndecodable copies a batch whose checksum holds but whose records cannot be decoded. It was
// stored without validation, and must not keep the rest of the log from being compacted.
func (r *cleaner) keepUndecodable(v batch.View, err error) (same bool, _ error) {
	if !undecodable(err) {
		return false, err
	}
	// Consumers can read a batch that is only too large. Without a later tombstone, a deleted value
	// in it would be valid again.
	r.keepsTombstones = r.keepsTombstones || tooLarge(err)
	r.out = append(r.out, v...)
	return true, nil
}

func undecodable(err error) bool {
	return errors.Is(err, batch.ErrCorrupt) || errors.Is(err, batch.ErrShort) ||
		errors.Is(err, batch.ErrCompression) || tooLarge(err)
}

func tooLarge(err error) bool {
	return errors.Is(err, batch.ErrTooLarge) || errors.Is(err, batch.ErrOutputTooLarge)
}

// unreadable reports whether an error would recur each time that the log is read.
func unreadable(err error) bool {
	return undecodable(err) || errors.Is(err, logfile.ErrTorn) || errors.Is(err, errTooLarge)
}
