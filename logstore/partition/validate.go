package partition

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/logstore/layout"
)

// Validation checks what needs no state of the log: magic, CRC, sizes, counts, and the fields,
// offsets, timestamps and keys of every record, compressed or not. It matches Kafka's
// UnifiedLog.analyzeAndValidateRecords and LogValidator, except as docs/reference/differences.md lists.
// It changes only the timestamps and the CRC of a batch header, and allocates only to refuse records.

// The errors of validation.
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

// batchRules are what the batches of one append are checked against.
type batchRules struct {
	*layout.Config
	// Topic and Partition are for the messages about records.
	Topic     string
	Partition int32
	// FromClient is false for a coordinator, which may write several batches and control records.
	FromClient bool
	// Budget bounds decompression. It may be nil.
	Budget *batch.Budget
	// Inspector may be nil.
	Inspector batch.Inspector
	// Zstd chooses the encoder of a recoded batch. It may be nil.
	Zstd *batch.ZstdChoice
}

// Checked is one or more whole batches that may be appended, with what the append must know of them.
// It stays valid if an append refuses it for now, so no retry validates it again.
type Checked struct {
	// Records are borrowed. An append writes the base offset and the leader epoch into them.
	Records []byte
	// Offsets is the number of offsets that the batches take.
	Offsets      int64
	MaxTimestamp int64
	// CheckedMs is the time of the check.
	CheckedMs int64
	// LogAppendTime says that the append must call Stamp.
	LogAppendTime bool
	Producers     bool // some batch has a producer id
	Controls      bool // some batch is a control batch
	Decoded       bool // some batch was decompressed
}

// Stamp writes the time of an append into the batches, in place of the producer's timestamps.
func (c *Checked) Stamp(nowMs int64) {
	for rest := c.Records; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		v.SetLogAppendTime(nowMs)
		rest = after
	}
	c.MaxTimestamp = nowMs
}

// validateBatches checks what needs no state of the log. Under CreateTime it corrects the largest
// timestamp of each batch. It matches UnifiedLog.analyzeAndValidateRecords and LogValidator.
func validateBatches(records []byte, c *batchRules, nowMs int64) (Checked, error) {
	if len(records) == 0 {
		return Checked{}, fmt.Errorf("%w: no batch", ErrInvalidRecord)
	}
	checked := Checked{Records: records, MaxTimestamp: -1, CheckedMs: nowMs, LogAppendTime: c.LogAppendTime}
	for rest := records; len(rest) > 0; {
		v, after, err := batch.Next(rest)
		if errors.Is(err, batch.ErrMagic) {
			return Checked{}, fmt.Errorf("%w: %w", ErrUnsupportedMagic, err)
		}
		if err != nil {
			return Checked{}, fmt.Errorf("%w: %w", ErrCorruptMessage, err)
		}
		rest = after
		if c.FromClient && len(rest) > 0 {
			return Checked{}, fmt.Errorf("%w: more than one batch", ErrInvalidRecord)
		}
		if err := checkBatch(v, c); err != nil {
			return Checked{}, err
		}
		largest := v.MaxTimestamp()
		if !c.trusts(v, nowMs) {
			checked.Decoded = checked.Decoded || v.Compression() != batch.None
			if largest, err = checkRecords(v, c, nowMs); err != nil {
				return Checked{}, err
			}
		}
		if !c.LogAppendTime {
			if largest != v.MaxTimestamp() {
				v.SetMaxTimestamp(largest)
			}
			if v.TimestampType() == batch.LogAppendTime {
				v.SetCreateTime()
			}
		}
		checked.Offsets += int64(v.LastOffsetDelta()) + 1
		checked.MaxTimestamp = max(checked.MaxTimestamp, largest)
		checked.Producers = checked.Producers || v.HasProducerID()
		checked.Controls = checked.Controls || v.IsControl()
	}
	if len(records) > int(c.SegmentBytes) {
		return Checked{}, c.largerThanSegment(records)
	}
	return checked, nil
}

func (c *batchRules) largerThanSegment(records []byte) error {
	return fmt.Errorf("%w: %d bytes, segment.bytes is %d", ErrBatchTooLarge, len(records), c.SegmentBytes)
}

// checkBatch looks at the header, in Kafka's order.
func checkBatch(v batch.View, c *batchRules) error {
	if c.FromClient && v.BaseOffset() != 0 {
		return fmt.Errorf("%w: base offset %d, a producer must send 0", ErrInvalidRecord, v.BaseOffset())
	}
	if len(v) > int(c.MaxMessageBytes) {
		return fmt.Errorf("%w: a batch of %d bytes, max.message.bytes is %d", ErrMessageTooLarge, len(v), c.MaxMessageBytes)
	}
	if !v.VerifyCRC() {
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

// recodeBatch checks the one batch of a client, and appends it to dst in the topic's codec
// (LogValidator.validateMessagesAndAssignOffsetsCompressed). The limits on size hold for both batches.
func recodeBatch(dst, records []byte, c *batchRules, nowMs int64) (Checked, error) {
	config, strict := *c.Config, *c
	config.TrustCompressed = false
	strict.Config = &config
	checked, err := validateBatches(records, &strict, nowMs)
	if err != nil {
		return Checked{}, err
	}
	rewrite := batch.Rewrite{
		Encoding: c.Encoding, Choice: c.Zstd, Bounds: c.bounds(), MaxBytes: int(c.MaxMessageBytes),
		Verbatim: true, MaxTimestampMs: checked.MaxTimestamp,
	}
	out, err := batch.View(records).Rewrite(dst, rewrite)
	if err != nil {
		return Checked{}, unreadable(err)
	}
	recoded := batch.View(out[len(dst):])
	if len(recoded) > int(c.SegmentBytes) {
		return Checked{}, c.largerThanSegment(recoded)
	}
	checked.Records, checked.MaxTimestamp = recoded, recoded.MaxTimestamp()
	return checked, nil
}
