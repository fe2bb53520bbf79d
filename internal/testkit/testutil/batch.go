package testutil

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/crc32c"
)

// SampleBatch is a batch of one record of 64 bytes.
func SampleBatch() []byte {
	record := kmsg.Record{OffsetDelta: 0, Value: make([]byte, 64)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	batch := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: 1_700_000_000_000, MaxTimestamp: 1_700_000_000_000,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: record.AppendTo(nil)}
	raw := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32c.Sum(raw[21:]))
	return raw
}
