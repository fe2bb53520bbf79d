package segment

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
)

// Records searches the records of one batch by time.
type Records struct {
	Env   *Env
	Batch batch.View
	Name  string // of the batch's segment or partition, for the log
	// MaxRecordBytes is as in Lookup.
	MaxRecordBytes int32
}

// FirstSince returns the first record at or after timestampMs in [start, limit).
func (r Records) FirstSince(timestampMs, start, limit int64) (TimestampOffset, bool, error) {
	return r.first(func(s *batch.Scanner) bool {
		return s.TimestampMs >= timestampMs && s.Offset >= start && s.Offset < limit
	})
}

// Largest returns the first record from start on with the largest timestamp.
func (r Records) Largest(start int64) (best TimestampOffset, ok bool, err error) {
	best = TimestampOffset{TimestampMs: -1, LeaderEpoch: r.Batch.PartitionLeaderEpoch()}
	_, _, err = r.first(func(s *batch.Scanner) bool {
		if s.Offset >= start && s.TimestampMs > best.TimestampMs {
			best.Offset, best.TimestampMs, ok = s.Offset, s.TimestampMs, true
		}
		return false
	})
	return best, ok, err
}

// first decodes the batch and returns the first record that matches. A batch that was stored without
// validation may hold something else than records: no consumer gets one from it, and no answer comes from it, but those of the
// other batches must.
func (r Records) first(match func(*batch.Scanner) bool) (none TimestampOffset, ok bool, err error) {
	v := r.Batch
	r.Env.lookups.TimeLookupBatches.Add(1)
	var s batch.Scanner
	s.Open(v, batch.Bounds{MaxRecordBytes: r.MaxRecordBytes})
	defer s.Close()
	next, found := v.BaseOffset(), false
	for !found && s.Next() {
		next, found = s.Offset+1, match(&s)
	}
	switch err := s.Err(); {
	case errors.Is(err, batch.ErrRecordTooLarge):
		return none, false, fmt.Errorf("offset %d: %w", next, err)
	case errors.Is(err, batch.ErrTooLarge):
		// Consumers can read the rest of it. The first offset that was not looked at makes them miss no record.
		r.passOver(err)
		s.Offset, s.TimestampMs = min(next, v.LastOffset()), v.MaxTimestamp()
		found = match(&s)
	case err != nil:
		r.passOver(err)
	}
	if !found {
		return none, false, nil
	}
	return TimestampOffset{Offset: s.Offset, TimestampMs: s.TimestampMs, LeaderEpoch: v.PartitionLeaderEpoch()}, true, nil
}

func (r Records) passOver(err error) {
	r.Env.lookups.UndecodableBatches.Add(1)
	r.Env.logger.Debug("timestamp lookup skips a batch", "log", r.Name, "offset", r.Batch.BaseOffset(), "reason", err)
}
