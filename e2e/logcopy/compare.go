package logcopy

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrAhead is the one difference that a read from a deposed leader of the source can cause too.
var ErrAhead = errors.New("the copy is ahead of the source")

// PrefixOf returns an error unless the log has exactly the source's batches and committed records,
// from the source's start to its own end. The source must have been read later than the log.
func (log *Log) PrefixOf(source *Log) error {
	if err := log.within(source); err != nil {
		return err
	}
	outside := func(b Batch) bool { return b.Last < source.Start || b.First >= log.End }
	ours := slices.DeleteFunc(slices.Clone(log.Batches), outside)
	theirs := slices.DeleteFunc(slices.Clone(source.Batches), outside)
	for i := range min(len(ours), len(theirs)) {
		if !bytes.Equal(ours[i].Bytes, theirs[i].Bytes) {
			return fmt.Errorf("the copy's batch at offset %d differs from the source's at %d",
				ours[i].First, theirs[i].First)
		}
	}
	if len(ours) != len(theirs) {
		return fmt.Errorf("the copy has %d batches from offset %d to %d, and the source has %d",
			len(ours), source.Start, log.End, len(theirs))
	}
	got := log.committedOffsets(source.Start, log.Stable)
	want := source.committedOffsets(source.Start, log.Stable)
	if !slices.Equal(got, want) {
		return fmt.Errorf("read_committed gets the offsets %v from the copy, and %v from the source", got, want)
	}
	return nil
}

// CompactedPrefixOf is PrefixOf for logs that each side compacts by itself. A record that only one
// side has must have a successor with its key on the other.
func (log *Log) CompactedPrefixOf(source *Log) error {
	if err := log.within(source); err != nil {
		return err
	}
	if err := log.covers(source, log.Stable); err != nil {
		return fmt.Errorf("the copy %w", err)
	}
	if err := source.covers(log, log.Stable); err != nil {
		return fmt.Errorf("the source %w", err)
	}
	return nil
}

func (log *Log) within(source *Log) error {
	if log.Start > source.Start || log.Stable > source.Stable || log.End > source.End {
		return fmt.Errorf("%w: its start, last stable offset and end are %d, %d and %d, "+
			"and the source's only %d, %d and %d",
			ErrAhead, log.Start, log.Stable, log.End, source.Start, source.Stable, source.End)
	}
	return nil
}

func (log *Log) committedOffsets(from, to int64) (offsets []int64) {
	for _, record := range log.Committed {
		if from <= record.Offset && record.Offset < to {
			offsets = append(offsets, record.Offset)
		}
	}
	return offsets
}

// covers requires each record of other below end, or a later one with its key.
func (log *Log) covers(other *Log, end int64) error {
	byOffset, lastOfKey := map[int64]*kgo.Record{}, map[string]int64{}
	for _, record := range log.Committed {
		byOffset[record.Offset] = record
		lastOfKey[string(record.Key)] = record.Offset
	}
	for _, want := range other.Committed {
		if want.Offset < log.Start || want.Offset >= end {
			continue
		}
		got := byOffset[want.Offset]
		if got == nil && lastOfKey[string(want.Key)] <= want.Offset {
			return fmt.Errorf("lacks offset %d, and has no later record with its key", want.Offset)
		}
		if got != nil && !sameRecord(got, want) {
			return fmt.Errorf("has another record at offset %d", want.Offset)
		}
	}
	return nil
}

func sameRecord(a, b *kgo.Record) bool {
	return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) &&
		a.Timestamp.Equal(b.Timestamp) && a.LeaderEpoch == b.LeaderEpoch
}
