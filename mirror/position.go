package mirror

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/contain"
	"kaas/logstore"
)

// position is one partition's part of one fetch.
//
// A source that was truncated or restored may have other records at offsets that are copied
// already. Two checks find that. Each request names the epoch of the copy's last batch, and the
// source says if that epoch ends earlier in its log. But a source that was set back to a snapshot
// keeps its epoch, and Kafka before 2.7 ignores the field. So on each new connection the last batch
// is first fetched again and compared. Nothing else of the source counts until then.
type position struct {
	route
	index int // among the fetcher's routes
	sent  time.Time

	end       int64 // of the log, when the request was made
	offset    int64 // to fetch
	lastEpoch int32 // -1: the source may not have the last batch
	// last is the header of the batch to compare, or nil if this fetch is for new batches.
	last batch.View
	// unchecked says that there is nothing to compare, on whatever connection.
	unchecked bool

	got *kmsg.FetchResponseTopicPartition // nil: the response lacks the partition

	// What further requests have found out about the response. doubt is why one has failed.
	start      *knownStart // nil: as before
	compaction compaction
	witness    *position
	doubt      trouble
}

func routesAt(positions []*position) []route {
	routes := make([]route, len(positions))
	for i, at := range positions {
		routes[i] = at.route
	}
	return routes
}

func (at *position) hasError(code *kerr.Error) bool {
	return at.got != nil && at.got.ErrorCode == code.Code
}

// succeeded reports whether nothing speaks against the response so far.
func (at *position) succeeded() bool {
	return at.got != nil && at.got.ErrorCode == 0 && at.got.DivergingEpoch.EndOffset < 0 && at.doubt == trouble{}
}

func newPosition(r route, index int, sent time.Time, on connection) *position {
	at := &position{route: r, index: index, sent: sent, end: r.log.LogEndOffset(), lastEpoch: -1}
	at.offset = max(at.end, r.log.Mirror().File.SkippedTo)
	if at.end <= max(r.log.LogStartOffset(), r.log.Mirror().File.SkippedTo, r.progress().sourceStart) {
		at.unchecked = true
		return at
	}
	at.lastEpoch = r.log.Mirrored().RecordEpoch()
	if r.progress().checkedOn == on {
		return at
	}
	last, err := lastHeader(r.log, at.end)
	if err != nil { // it may be only in the bucket; the check of the epoch remains
		r.logger.Debug("cannot read the last copied batch", "error", err)
	}
	if last == nil {
		at.unchecked = true
		return at
	}
	at.last, at.offset = last, at.end-1
	return at
}

// lastHeader returns nil if the batch before end is gone or only fills a gap.
func lastHeader(log *logstore.Partition, end int64) (batch.View, error) {
	last, err := headerAt(log, end-1)
	if last == nil || last.LastOffset() != end-1 || last.IsFiller() {
		return nil, err
	}
	return last, err
}

// apply acts on the response, which has come on the given connection.
func (at *position) apply(on connection) trouble {
	if at.got == nil {
		return waiting("the source's response lacks the partition")
	}
	defer at.haltOnPanic()
	at.work.Lock()
	defer at.work.Unlock()
	if !at.copying() || at.log.LogEndOffset() != at.end {
		return trouble{} // promoted, recovered, or copied from another leader meanwhile
	}
	switch code := kerr.TypedErrorForCode(at.got.ErrorCode); {
	case at.doubt != trouble{}:
		return at.doubt
	case code == kerr.OffsetOutOfRange:
		return at.outOfRange()
	case code == kerr.TopicAuthorizationFailed:
		return stopped("%s", missingACL(code, "Read", "topic"))
	case code != nil:
		return waiting("the source responds with %s", code.Message)
	case at.lastEpoch >= 0 && at.got.DivergingEpoch.EndOffset >= 0:
		return at.diverged("its leader epoch %d ends at offset %d, and the copy ends at %d in epoch %d",
			at.got.DivergingEpoch.Epoch, at.got.DivergingEpoch.EndOffset, at.end, at.lastEpoch)
	case at.got.HighWatermark < at.end:
		// A new leader of Kafka learns the high watermark only from its followers.
		return waiting("the source's high watermark is %d, below the copy's end at %d; if this lasts, "+
			"the source has lost records", at.got.HighWatermark, at.end)
	case at.last != nil:
		return at.compare(on)
	case at.unchecked:
		at.update(func(k *progress) { k.checkedOn = on })
	case at.progress().checkedOn != on:
		return trouble{} // the client has reconnected for this request
	}
	return at.appendBatches()
}

func (at *position) diverged(format string, values ...any) trouble {
	if at.lacksTopicID() {
		return at.stopForGood("the source's topic was created again, truncated or restored: "+format, values...)
	}
	return at.stopForGood("the source was truncated or restored: "+format, values...)
}

// compare checks the source's version of the copy's last batch.
func (at *position) compare(on connection) trouble {
	records := at.got.RecordBatches
	if len(records) < batch.HeaderBytes {
		return trouble{} // the response had no room for it
	}
	if theirs := batch.View(records); theirs.BaseOffset() < at.end && !sameBatch(at.last, theirs) {
		return at.diverged("its batch at offset %d is not the one that was copied", at.end-1)
	}
	at.update(func(k *progress) { k.checkedOn = on })
	return trouble{}
}

// sameBatch compares two headers, either of which compaction may have changed.
func sameBatch(ours, theirs batch.View) bool {
	if theirs.IsFiller() {
		return true
	}
	if ours.BaseOffset() != theirs.BaseOffset() || ours.LastOffset() != theirs.LastOffset() ||
		ours.ProducerID() != theirs.ProducerID() || ours.PartitionLeaderEpoch() != theirs.PartitionLeaderEpoch() {
		return false
	}
	return ours.CRC() == theirs.CRC() || wasCompacted(ours) || wasCompacted(theirs)
}

func wasCompacted(v batch.View) bool {
	_, hasHorizon := v.DeleteHorizonMs()
	return hasHorizon || lacksRecords(v)
}

func lacksRecords(v batch.View) bool { return v.RecordCount() <= v.LastOffsetDelta() }

func (at *position) appendBatches() trouble {
	contain.Point("mirror.copy", at.log.Topic)
	got := at.got
	if t := at.checkIdentity(); t != (trouble{}) {
		return t
	}
	if t := at.checkTombstones(); t != (trouble{}) {
		return t
	}
	if err := at.acceptStart(); err != nil {
		return waiting("%v", err)
	}
	gaps := at.sourceGaps()
	err := at.log.Mirrored().Append(at.end, got.RecordBatches, gaps...)
	if err == nil && len(got.RecordBatches) == 0 && got.HighWatermark == at.offset {
		err = at.log.Mirrored().FillSkipped(gaps...)
	}
	if err == nil {
		err = at.noteLostBeforeCopied()
	}
	// Before fetched, on which a planned promotion waits.
	if err == nil {
		err = at.log.Mirrored().AdoptGap(gaps)
	}
	switch {
	case errors.Is(err, logstore.ErrCopyOverlaps):
		return at.diverged("%v", err)
	case errors.Is(err, logstore.ErrUnsupportedMagic):
		return stopped("%v; only format 2, of Kafka 0.11 and later, can be mirrored: %s", err, at.oldFormatAdvice())
	case errors.Is(err, logstore.ErrCorruptMessage), errors.Is(err, logstore.ErrInvalidRecord):
		return stopped("the source has sent an invalid batch: %v; repair or delete it at the source", err)
	case err != nil:
		return waiting("%v", err)
	}
	at.fetched(at.sent, got.HighWatermark)
	return trouble{}
}

func (at *position) oldFormatAdvice() string {
	const rewrite = "leave the topic out with mirror.topics.exclude and copy it with MirrorMaker 2, which changes its offsets"
	if at.log.Config().CleanupCompact {
		return "the topic is compacted, so old records can be the current values of their keys. Produce " +
			"those keys again at the source and wait for its compaction, or " + rewrite
	}
	return "delete the older records at the source if nobody needs them, or " + rewrite
}
