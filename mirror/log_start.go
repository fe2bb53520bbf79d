package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/batch"
	"kaas/codec/offsetgap"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
)

// A fetch response does not say why the source's log start has moved. If the source has lost the
// records, the copy may be the only one. So no start is followed before ListOffsets has been asked,
// in which a source that is kaas lists its losses.

// knownStart is what the source has said about one of its log starts.
type knownStart struct {
	offset  int64
	lost    checkpoint.Lost
	gaps    offsetgap.List
	epoch   int32 // of the leader
	askedOn connection
	askedAt time.Time
}

// findLogStarts fills position.start, or position.doubt. OFFSET_OUT_OF_RANGE does not say at which
// end. Either case has lasting effects, and ListOffsets names topics without their ids. So it then
// checks that the source is still the same.
func (f *fetcher) findLogStarts(ctx context.Context, positions []*position, on connection) {
	var asked []*position
	var outside []string
	for _, at := range positions {
		if at.hasError(kerr.OffsetOutOfRange) {
			asked, outside = append(asked, at), append(outside, at.log.Topic)
		} else if at.succeeded() && at.last == nil && !f.knowsStart(at, on) {
			asked = append(asked, at)
		}
	}
	if len(asked) == 0 {
		return
	}
	var described sourceMetadata
	starts, err := f.source.listOffsets(ctx, f.node, routesAt(asked), timestampEarliest)
	if err == nil && len(outside) > 0 {
		slices.Sort(outside)
		described, err = f.source.metadata(ctx, slices.Compact(outside))
	}
	for _, at := range asked {
		start, listed := starts[at.key()]
		switch {
		case err != nil:
			at.doubt = f.source.explainBroker(f.node, err)
		case !listed:
			at.doubt = waiting("the source does not tell its log start")
		case at.hasError(kerr.OffsetOutOfRange):
			at.got.LogStartOffset = start.offset
			_, at.doubt = f.locate(at.partition, described)
		}
		at.start = &knownStart{
			offset: min(start.offset, at.got.LogStartOffset), lost: start.lost, gaps: start.gaps,
			epoch: at.leaderEpoch, askedOn: on, askedAt: time.Now(),
		}
	}
}

// knowsStart is false on a new connection, because the source finds its losses when it starts. While
// records are kept it expires, because a DeleteRecords for them need not move the log start. Records
// that a response lacks may have been lost since. A new leader epoch may come with a gap. Consumers
// may widen that until the source has passed it.
func (f *fetcher) knowsStart(at *position, on connection) bool {
	if !at.hasNoRecords() && at.findCompaction().missing {
		return false
	}
	k := at.progress()
	if k.start == nil {
		return false
	}
	beforeGap := at.log.Gaps().ResumeAt() > at.end
	if beforeGap && len(at.got.RecordBatches) > 0 {
		return false
	}
	return k.start.offset == at.got.LogStartOffset && k.start.askedOn == on &&
		k.start.epoch == at.leaderEpoch &&
		(k.kept == "" && !beforeGap || time.Since(k.start.askedAt) < f.syncInterval)
}

// sourceGaps returns the newest list of the offsets that the source has left unused after losses.
func (at *position) sourceGaps() offsetgap.List {
	if start := cmp.Or(at.start, at.progress().start); start != nil {
		return start.gaps
	}
	return nil
}

// acceptStart decides how far the copy follows position.start. Caller: work.
func (at *position) acceptStart() error {
	if at.start == nil {
		return nil
	}
	start, lost, keptAt := at.start.offset, at.start.lost, at.log.Mirror().File.KeptAt
	if start == keptAt { // the source may have lost its note, or been downgraded
		lost.Ranges = append(slices.Clone(lost.Ranges), checkpoint.LostRange{To: start})
	}
	deletedTo, kept := start, ""
	for _, r := range lost.Wanted(start) {
		from := max(r.From, at.log.LogStartOffset())
		first, end, err := recordSpan(at.log, from, min(r.To, at.end))
		if err != nil {
			return err
		}
		if first < end && (kept == "" || from < start && deletedTo == start) {
			deletedTo = min(start, from)
			kept = fmt.Sprintf("the source has lost the offsets %d to %d, and the records that were "+
				"copied from them are kept here; read them here or promote the topic, or give them "+
				"up by deleting the source's records before offset %d", first, end-1, r.To)
		}
	}
	keptAt = 0
	if deletedTo < start {
		keptAt = start
	}
	if err := at.log.Mirrored().NoteKept(keptAt); err != nil {
		return err
	}
	at.update(func(k *progress) {
		if kept != "" && kept != k.kept {
			at.logger.Error("the source has lost records", "problem", kept)
		}
		k.start, k.kept = at.start, kept
		k.sourceStart, k.deletedTo = start, deletedTo
	})
	return nil
}

// lostAtSource counts the offsets in [from, to) that the source has listed as lost for this response.
func (at *position) lostAtSource(from, to int64) (count int64) {
	if at.start == nil {
		return 0
	}
	for _, r := range at.start.lost.Ranges {
		count += max(min(r.To, to)-max(r.From, from), 0)
	}
	return count
}

// noteLostBeforeCopied reports the lost offsets that the copy has just passed.
func (at *position) noteLostBeforeCopied() error {
	from, to := max(at.offset, at.got.LogStartOffset), at.log.LogEndOffset()
	count := at.lostAtSource(from, to)
	if count == 0 {
		return nil
	}
	at.logger.Warn("the source has lost records before they were copied; going on behind them",
		"offsets", count, "from", from, "to", to)
	return at.log.Mirrored().NoteSkipped(count)
}

// recordSpan narrows the offsets [from, to) by the fillers and markers at both ends. Offsets that
// the source lost before they were copied are fillers here, and must not be reported as kept. The
// span is empty if there is no record. A log is only read forwards, so the end is found by halving.
func recordSpan(log *logstore.Partition, from, to int64) (first, end int64, err error) {
	first, err = firstRecord(log, from, to)
	if err != nil || first >= to {
		return 0, 0, err
	}
	last, end := first, to // last has a record, and [end, to) has none
	for last+1 < end {
		middle := last + (end-last)/2
		found, err := firstRecord(log, middle, end)
		if err != nil {
			return 0, 0, err
		}
		if found < end {
			last = found
		} else {
			end = middle
		}
	}
	return first, end, nil
}

// firstRecord returns the first offset in [from, to) that may have more than a filler or a marker,
// or else to.
func firstRecord(log *logstore.Partition, from, to int64) (int64, error) {
	if from < to && log.Reader().IsRemote(from) {
		return from, nil
	}
	for from < to {
		header, err := headerAt(log, from)
		if header == nil || header.BaseOffset() >= to {
			return to, err
		}
		if header.RecordCount() > 0 && !header.IsControl() {
			return max(from, header.BaseOffset()), nil
		}
		from = header.LastOffset() + 1
	}
	return to, nil
}

// headerAt returns the header of the first batch that ends at or behind the offset, or nil.
func headerAt(log *logstore.Partition, offset int64) (found batch.View, err error) {
	s, err := log.Reader().Read(logstore.ReadRequest{
		Offset:      offset,
		MaxBytes:    batch.HeaderBytes,
		MinOneBatch: true,
		Isolation:   logstore.ReadLogEnd,
	})
	if err != nil || s.Len == 0 {
		return nil, err
	}
	defer s.Release()
	err = log.Reader().EachHeader(&s, false, func(header batch.View) bool {
		if header.LastOffset() >= offset {
			found = slices.Clone(header[:batch.HeaderBytes])
		}
		return found == nil
	})
	return found, err
}

func (at *position) outOfRange() trouble {
	start := at.got.LogStartOffset
	if start <= at.offset {
		return at.diverged("it does not have the copy's end, offset %d in leader epoch %d", at.end, at.lastEpoch)
	}
	if at.progress().topicWasGone {
		return at.recreated()
	}
	if err := at.acceptStart(); err != nil {
		return waiting("%v", err)
	}
	if start <= at.end {
		return trouble{}
	}
	if k := at.progress(); k.deletedTo < start {
		return stopped("%s. Until then nothing more is copied, because the offsets %d to %d are in "+
			"neither cluster", k.kept, at.end, start-1)
	}
	if err := at.log.Mirrored().SkipTo(start); err != nil {
		return waiting("%v", err)
	}
	if at.end > 0 {
		at.logger.Warn("the source has deleted records before they were copied; going on behind them",
			"from", at.end, "to", start)
	}
	return trouble{}
}
