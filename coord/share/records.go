package share

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// A key of __share_group_state begins with the type of its record, and a value with its version.
const (
	snapshotRecord = 0
	updateRecord   = 1

	typeBytes        = 2
	batchBytes       = 20
	completeCountTag = 0
)

var errMalformed = errors.New("the record is malformed")

func appendKey(b []byte, recordType int16, key Key) []byte {
	b = kbin.AppendString(kbin.AppendInt16(b, recordType), key.Group)
	return kbin.AppendInt32(kbin.AppendUuid(b, key.TopicID), key.Partition)
}

// readKey returns a key whose group shares the reader's bytes.
func readKey(r *kbin.Reader) (recordType int16, key Key) {
	return r.Int16(), Key{Group: r.UnsafeString(), TopicID: r.Uuid(), Partition: r.Int32()}
}

// appendValue writes a ShareSnapshotValue, or a ShareUpdateValue, which lacks the state epoch and the times.
func appendValue(b []byte, recordType int16, snapshotEpoch int32, s *State, nowMs int64) []byte {
	b = kbin.AppendInt32(kbin.AppendInt16(b, 0), snapshotEpoch)
	if recordType == snapshotRecord {
		b = kbin.AppendInt32(b, s.StateEpoch)
	}
	b = kbin.AppendInt64(kbin.AppendInt32(b, s.LeaderEpoch), s.StartOffset)
	if recordType == snapshotRecord {
		b = kbin.AppendInt64(kbin.AppendInt64(b, s.CreatedMs), nowMs)
	}
	b = kbin.AppendCompactArrayLen(b, len(s.Batches))
	for _, batch := range s.Batches {
		b = kbin.AppendInt64(kbin.AppendInt64(b, batch.First), batch.Last)
		b = append(kbin.AppendInt16(kbin.AppendInt8(b, int8(batch.State)), batch.DeliveryCount), 0)
	}
	if s.CompleteCount == -1 {
		return append(b, 0)
	}
	return kbin.AppendInt32(append(b, 1, completeCountTag, 4), s.CompleteCount)
}

// readValue overwrites s, and reuses the memory of its batches.
func readValue(r *kbin.Reader, recordType int16, s *State) (snapshotEpoch int32, err error) {
	if version := r.Int16(); version != 0 {
		return 0, fmt.Errorf("the record has the unknown version %d", version)
	}
	*s = State{CompleteCount: -1, Batches: s.Batches[:0]}
	snapshotEpoch = r.Int32()
	if recordType == snapshotRecord {
		s.StateEpoch = r.Int32()
	}
	s.LeaderEpoch, s.StartOffset = r.Int32(), r.Int64()
	if recordType == snapshotRecord {
		s.CreatedMs = r.Int64()
		r.Int64() // the time of the write
	}
	n := int(r.CompactArrayLen())
	s.Batches = slices.Grow(s.Batches, max(0, min(n, len(r.Src)/batchBytes)))
	for ; n > 0 && r.Ok(); n-- {
		s.Batches = append(s.Batches, StateBatch{First: r.Int64(), Last: r.Int64(), State: DeliveryState(r.Int8()), DeliveryCount: r.Int16()})
		readTags(r)
	}
	s.CompleteCount = readTags(r)
	if !r.Ok() || s.StartOffset < NoOffset || slices.ContainsFunc(s.Batches, StateBatch.invalid) {
		return 0, errMalformed
	}
	return snapshotEpoch, nil
}

// readTags skips tagged fields, and returns the count of completed records, or -1.
func readTags(r *kbin.Reader) (completeCount int32) {
	completeCount = -1
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		if field := (kbin.Reader{Src: r.Span(int(r.Uvarint()))}); tag == completeCountTag && len(field.Src) == 4 {
			completeCount = field.Int32()
		}
	}
	return completeCount
}

// Marshal returns the state as the value of a snapshot record.
func (s *State) Marshal() []byte { return appendValue(nil, snapshotRecord, 0, s, s.CreatedMs) }

// Unmarshal is the reverse of Marshal. It ignores bytes after the value.
func (s *State) Unmarshal(value []byte) error {
	_, err := readValue(&kbin.Reader{Src: value}, snapshotRecord, s)
	return err
}

// DecodeRecord reads a record for people. It returns Kafka's name of its type. A tombstone's value is nil.
func DecodeRecord(rawKey, rawValue []byte) (name string, key, value any, err error) {
	r := kbin.Reader{Src: rawKey}
	recordType, key := readKey(&r)
	if name = map[int16]string{snapshotRecord: "ShareSnapshot", updateRecord: "ShareUpdate"}[recordType]; name == "" || !r.Ok() {
		return "", nil, nil, errMalformed
	}
	if rawValue == nil {
		return name, key, nil, nil
	}
	var state State
	_, err = readValue(&kbin.Reader{Src: rawValue}, recordType, &state)
	return name, key, state, err
}
