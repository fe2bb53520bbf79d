package partition

import (
	"errors"
	"fmt"
	"strings"

	"kaas/codec/batch"
	"kaas/internal/clock"
	"kaas/internal/limits"
)

// RecordError says what is wrong with one record of a refused batch (KIP-467).
type RecordError struct {
	BatchIndex int32  // the record's place in the batch, from 0
	Message    string // Kafka's wording: producers log it
}

// RejectedError is wrapped by the error of a check that refused records for
// their content. It carries what the answer of a Produce can say; Cause is one
// of the sentinels.
type RejectedError struct {
	Cause   error
	Message string        // for the whole batch
	Records []RecordError // at most limits.RecordErrors
}

func (e *RejectedError) Error() string { return e.Cause.Error() + ": " + e.Message }

func (e *RejectedError) Unwrap() error { return e.Cause }

const (
	// minRecordBytes is the smallest record: seven fields of one byte (DefaultRecord).
	minRecordBytes = 7
	// plausibleRatio: compressed batches whose records would have to be packed better than that are looked into.
	plausibleRatio = 4
	// noRecordLimit is the default of max.decompressed.message.bytes.
	noRecordLimit = 1<<31 - 9
)

// trusts says whether the header of a batch is taken for its records. A coordinator's is. A client's
// is only under TrustCompressed, when no other setting needs the records and the header is plausible.
func (c *batchRules) trusts(v batch.View, nowMs int64) bool {
	if !c.FromClient {
		return c.LogAppendTime || v.IsControl() || c.inBounds(v.BaseTimestamp(), nowMs) && c.inBounds(v.MaxTimestamp(), nowMs)
	}
	if !c.TrustCompressed || v.Compression() == batch.None || c.CleanupCompact || c.Inspector != nil {
		return false
	}
	if c.MaxDecompressedBytes > 0 && c.MaxDecompressedBytes < noRecordLimit {
		return false
	}
	if int64(v.RecordCount())*minRecordBytes > plausibleRatio*int64(len(v)-batch.HeaderBytes) || v.TimestampType() == batch.LogAppendTime {
		return false
	}
	first, largest := v.BaseTimestamp(), v.MaxTimestamp()
	return c.LogAppendTime || largest >= max(first, 0) && c.inBounds(first, nowMs) && c.inBounds(largest, nowMs)
}

func (c *batchRules) inBounds(timestampMs, nowMs int64) bool {
	early, late := nowMs-timestampMs, timestampMs-nowMs
	return timestampMs == batch.NoTimestamp ||
		(early <= c.TimestampBeforeMaxMs || c.TimestampBeforeMaxMs < 0) && (late <= c.TimestampAfterMaxMs || c.TimestampAfterMaxMs < 0)
}

func (c *batchRules) bounds() batch.Bounds {
	return batch.Bounds{MaxRecordBytes: c.MaxDecompressedBytes, Budget: c.Budget}
}

// checkRecords refuses the batch if one of its records is bad, and otherwise returns their largest
// timestamp. A good batch takes one pass. A second one names the records that break a rule of the topic.
func checkRecords(v batch.View, c *batchRules, nowMs int64) (largestMs int64, err error) {
	sum, err := v.SummarizeWith(c.bounds(), c.Inspector)
	if err != nil {
		return 0, unreadable(err)
	}
	timed := sum.MinTimestampMs <= sum.MaxTimestampMs
	outOfBounds := timed && !c.LogAppendTime && !(c.inBounds(sum.MinTimestampMs, nowMs) && c.inBounds(sum.MaxTimestampMs, nowMs))
	stampedByClient := v.TimestampType() == batch.LogAppendTime
	if outOfBounds || stampedByClient || c.CleanupCompact && sum.NullKeys {
		err = listFaults(v, c, nowMs)
	}
	return sum.MaxTimestampMs, err
}

// unreadable turns an error of the batch package into the refusal that the producer gets.
func unreadable(err error) error {
	cause := ErrInvalidRecord
	switch {
	case errors.Is(err, batch.ErrOverBudget):
		return err
	case errors.Is(err, batch.ErrTooLarge), errors.Is(err, batch.ErrOutputTooLarge):
		cause = ErrMessageTooLarge // a producer can split it
	}
	return &RejectedError{Cause: cause, Message: strings.TrimPrefix(err.Error(), "batch: ")}
}

// listFaults is LogValidator.validateRecord for each record, and processRecordErrors.
func listFaults(v batch.View, c *batchRules, nowMs int64) error {
	var s batch.Scanner
	s.Open(v, c.bounds())
	defer s.Close()
	e, total := RejectedError{Cause: ErrInvalidRecord}, 0
	for index := int32(0); s.Next(); index++ {
		f := c.faultOf(v, &s, nowMs)
		if f == noFault {
			continue
		}
		if f != missingKey {
			e.Cause = ErrInvalidTimestamp
		}
		if total++; total <= limits.RecordErrors {
			e.Records = append(e.Records, RecordError{index, c.describe(f, v, &s, nowMs)})
		}
	}
	switch {
	case s.Err() != nil:
		return unreadable(s.Err())
	case total == 0:
		return nil
	case e.Cause == ErrInvalidTimestamp:
		e.Message = "One or more records have been rejected due to invalid timestamp"
		return &e
	}
	var shown []string
	for _, r := range e.Records[:min(len(e.Records), 3)] {
		shown = append(shown, fmt.Sprintf("RecordError(batchIndex=%d, message='%s')", r.BatchIndex, r.Message))
	}
	e.Message = fmt.Sprintf("One or more records have been rejected due to %d record errors in total, and only showing the first three errors at most: [%s]",
		total, strings.Join(shown, ", "))
	return &e
}

// fault is a rule of the topic that a well-formed record breaks.
type fault uint8

const (
	noFault fault = iota
	missingKey
	timestampOutOfRange
	clientSetAppendTime
)

func (c *batchRules) faultOf(v batch.View, r *batch.Scanner, nowMs int64) fault {
	switch {
	case c.CleanupCompact && r.KeyBytes < 0:
		return missingKey
	case !c.LogAppendTime && r.TimestampMs != batch.NoTimestamp:
		if !c.inBounds(r.TimestampMs, nowMs) {
			return timestampOutOfRange
		}
	case v.TimestampType() == batch.LogAppendTime:
		return clientSetAppendTime
	}
	return noFault
}

func (c *batchRules) describe(f fault, v batch.View, r *batch.Scanner, nowMs int64) string {
	switch f {
	case missingKey:
		return fmt.Sprintf("Compacted topic cannot accept message without key in topic partition %s-%d", c.Topic, c.Partition)
	case timestampOutOfRange:
		// The subtraction overflows for Kafka's default of no lower bound, there as here.
		return fmt.Sprintf("Timestamp %d of message with offset %d is out of range. The timestamp should be within [%d, %d]",
			r.TimestampMs, r.Offset, nowMs-c.TimestampBeforeMaxMs, clock.AddMillis(nowMs, c.TimestampAfterMaxMs))
	}
	kind, key, value := "DefaultRecord", max(r.KeyBytes, 0), max(r.ValueBytes, 0)
	if v.Compression() != batch.None {
		kind, key, value = "PartialDefaultRecord", r.KeyBytes, r.ValueBytes // which tells null from empty
	}
	return fmt.Sprintf("Invalid timestamp type in message %s(offset=%d, timestamp=%d, key=%d bytes, value=%d bytes). Producer should not set timestamp type to LogAppendTime.",
		kind, r.Offset, r.TimestampMs, key, value)
}
