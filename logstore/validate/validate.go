package validate

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
)

// Errors of Records and Keys.
var (
	ErrCorruptMessage         = errors.New("corrupt message")
	ErrMessageTooLarge        = errors.New("message too large")
	ErrBatchTooLarge          = errors.New("batch larger than a segment")
	ErrInvalidRecord          = errors.New("invalid record")
	ErrInvalidTimestamp       = errors.New("invalid timestamp")
	ErrUnsupportedMagic       = errors.New("unsupported message format (magic 0 and 1)")
	ErrUnsupportedCompression = errors.New("unsupported compression type")
)

// ErrWrongCRC is the ErrCorruptMessage of a batch that does not match its CRC.
var ErrWrongCRC = fmt.Errorf("%w: the CRC32C is wrong", ErrCorruptMessage)

// Rules are the limits of a partition.
type Rules struct {
	SegmentBytes         int32
	MaxMessageBytes      int32
	TimestampBeforeMaxMs int64 // negative: no limit
	TimestampAfterMaxMs  int64
	LogAppendTime        bool
	FromClient           bool // not a coordinator, which may write several batches and control records
	// Compacted: the records of a client must have keys, since what has none could never be dropped.
	Compacted bool
	Decode    bool   // the records of a client are decoded whatever TrustCompressed says
	Topic     string // of the messages about records
	Partition int32
	Stamped   bool // the records were here before
	// Validated: Check or Recode has passed the batch, so its CRC and records are not looked at again.
	Validated bool
	// TrustCompressed takes a plausible header of a compressed batch for its records (compression.validation.enable=false).
	TrustCompressed bool
	MaxRecordBytes  int32         // max.decompressed.message.bytes; 0: no limit
	Budget          *batch.Budget // of decompression; may be nil
}

// Info is what validation found; it is a value, so an append allocates nothing.
type Info struct {
	Records      int64 // offsets that the batches take
	MaxTimestamp int64
	AppendTimeMs int64 // -1: CreateTime
	Producers    bool  // some batch has a producer id
	Controls     bool
	Decoded      bool // a batch was decompressed
}

// Records checks what can be checked without the partition's state, and stamps the batches. It matches
// UnifiedLog.analyzeAndValidateRecords and LogValidator.
func Records(records []byte, c *Rules, nowMs int64) (Info, error) {
	return check(records, c, nowMs, true)
}

// Check is the costly part of Records, for a later call of that with Validated. It does not stamp the append time.
func Check(records []byte, c *Rules, nowMs int64) (Info, error) {
	return check(records, c, nowMs, false)
}

func check(records []byte, c *Rules, nowMs int64, stamp bool) (Info, error) {
	info := Info{MaxTimestamp: -1, AppendTimeMs: -1}
	if len(records) == 0 {
		return info, fmt.Errorf("%w: no batch", ErrInvalidRecord)
	}
	for rest := records; len(rest) > 0; {
		v, after, err := batch.Next(rest)
		if errors.Is(err, batch.ErrMagic) {
			return info, fmt.Errorf("%w: %w", ErrUnsupportedMagic, err)
		}
		if err != nil {
			return info, fmt.Errorf("%w: %w", ErrCorruptMessage, err)
		}
		rest = after
		if c.FromClient && len(rest) > 0 {
			return info, fmt.Errorf("%w: more than one batch", ErrInvalidRecord)
		}
		if err := checkBatch(v, c); err != nil {
			return info, err
		}
		largest := v.MaxTimestamp()
		if !c.Validated && !c.trusts(v, nowMs) {
			info.Decoded = info.Decoded || v.Compression() != batch.None
			if largest, err = checkRecords(v, c, nowMs); err != nil {
				return info, err
			}
		}
		switch {
		case c.LogAppendTime && stamp:
			v.SetLogAppendTime(nowMs)
			info.AppendTimeMs = nowMs
		case largest != v.MaxTimestamp():
			v.SetMaxTimestamp(largest)
		}
		if !c.LogAppendTime && v.TimestampType() == batch.LogAppendTime {
			v.SetCreateTime()
		}
		info.Records += int64(v.LastOffsetDelta()) + 1
		info.MaxTimestamp = max(info.MaxTimestamp, v.MaxTimestamp())
		info.Producers = info.Producers || v.HasProducerID()
		info.Controls = info.Controls || v.IsControl()
	}
	if len(records) > int(c.SegmentBytes) {
		return info, fmt.Errorf("%w: %d bytes, segment.bytes is %d", ErrBatchTooLarge, len(records), c.SegmentBytes)
	}
	return info, nil
}

// checkBatch looks at the header, in Kafka's order.
func checkBatch(v batch.View, c *Rules) error {
	if c.FromClient && v.BaseOffset() != 0 {
		return fmt.Errorf("%w: base offset %d, a producer must send 0", ErrInvalidRecord, v.BaseOffset())
	}
	if len(v) > int(c.MaxMessageBytes) {
		return fmt.Errorf("%w: a batch of %d bytes, max.message.bytes is %d", ErrMessageTooLarge, len(v), c.MaxMessageBytes)
	}
	if !c.Validated && !v.VerifyCRC() {
		return ErrWrongCRC
	}
	if v.Compression() > batch.Zstd {
		return fmt.Errorf("%w: id %d", ErrUnsupportedCompression, v.Compression())
	}
	if v.LastOffsetDelta() < 0 || v.RecordCount() <= 0 {
		return fmt.Errorf("%w: %d records, last offset delta %d", ErrInvalidRecord, v.RecordCount(), v.LastOffsetDelta())
	}
	if c.FromClient {
		switch {
		case int64(v.LastOffsetDelta())+1 != int64(v.RecordCount()):
			return fmt.Errorf("%w: %d records, last offset delta %d", ErrInvalidRecord, v.RecordCount(), v.LastOffsetDelta())
		case v.IsControl():
			return fmt.Errorf("%w: clients may not write control records", ErrInvalidRecord)
		case v.HasProducerID() && v.BaseSequence() < 0:
			return fmt.Errorf("%w: producer %d without a sequence", ErrInvalidRecord, v.ProducerID())
		}
	}
	return nil
}
