package schemalog

import (
	"errors"
	"log/slog"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/registry"
	"kaas/registry/state"
)

// position says how far an image has read which log. The zero value has read none.
type position struct {
	// log is a digest of the topic's id and its losses. It is never zero for a real log.
	log [16]byte
	// end is the next offset to read.
	end int64
	// lastOffset and lastCRC identify the last batch with records. A log that went back and has
	// grown again has another batch there. lastOffset is -1 before the first one.
	lastOffset int64
	lastCRC    uint32
}

// chunk is a leader's answer to a position.
type chunk struct {
	log [16]byte
	// restart says that the position is not one of this log. The batches are then its first ones.
	restart bool
	// losses are set with restart.
	losses []loss
	// next is the offset after this chunk, and end the end of the committed log. If they are
	// equal, the leader has confirmed that it still is one.
	next, end int64
	batches   []byte
}

// loss is a run of records that are gone although compaction has not removed them.
type loss struct {
	lastOffset int64
	cause      string
}

var errChecksum = errors.New("the batch's checksum is wrong")

// reader applies the chunks of one round.
type reader struct {
	image    *state.Image
	editor   *state.Editor // nil until something has changed
	position position
	// whole is set if the image is built from the log's start. Only then are gaps harmless.
	whole bool

	losses, skipped int
	// firstLoss and firstSkip are log attributes.
	firstLoss, firstSkip []any
}

// read applies a chunk, and reports whether the image has reached the end.
func (r *reader) read(c *chunk) (done bool, err error) {
	if c.restart {
		*r = reader{image: &state.Image{}, position: position{log: c.log, lastOffset: -1}, whole: true}
		for _, lost := range c.losses {
			r.lose(lost.lastOffset, errors.New(lost.cause))
		}
	}
	for rest := c.batches; len(rest) > 0; {
		var view batch.View
		if view, rest, err = batch.Next(rest); err != nil {
			return false, unreadable(r.position.end, err)
		}
		if !r.whole && (view.BaseOffset() != r.position.end || view.RecordCount() != view.LastOffsetDelta()+1) {
			return r.startOver()
		}
		r.apply(view)
	}
	if !r.whole && c.next != r.position.end {
		return r.startOver()
	}
	r.position.end = c.next
	return c.next >= c.end, nil
}

// startOver follows a gap. Compaction may have removed a tombstone there, whose record the image has.
func (r *reader) startOver() (done bool, err error) {
	r.position = position{}
	return false, nil
}

func (r *reader) apply(view batch.View) {
	r.position.end = view.LastOffset() + 1
	if view.RecordCount() > 0 {
		r.position.lastOffset, r.position.lastCRC = view.BaseOffset(), view.CRC()
	}
	if !view.VerifyCRC() {
		r.lose(view.BaseOffset(), errChecksum)
		return
	}
	if view.IsControl() {
		return
	}
	records := view.Stream(batch.Bounds{MaxBytes: limits.CoordLoadBatchBytes})
	defer records.Close()
	for records.Next() {
		record := records.Record()
		err := r.edit().Apply(record.Offset, state.Record{Key: record.Key, Value: record.Value})
		if err == nil {
			continue
		}
		if r.skipped == 0 {
			r.firstSkip = []any{"firstOffset", record.Offset, "error", err}
		}
		r.skipped++
	}
	if err := records.Err(); err != nil {
		r.lose(view.BaseOffset(), err)
	}
}

func (r *reader) lose(offset int64, cause error) {
	r.edit().Lost(offset, cause)
	if r.losses == 0 {
		r.firstLoss = []any{"firstOffset", offset, "error", cause}
	}
	r.losses++
}

func (r *reader) edit() *state.Editor {
	if r.editor == nil {
		r.editor = r.image.Edit()
	}
	return r.editor
}

func (r *reader) result() *state.Image {
	if r.editor != nil {
		r.image, r.editor = r.editor.Image(), nil
	}
	return r.image
}

// report logs what a finished round has found.
func (r *reader) report(logger *slog.Logger, before *snapshot) {
	if r.whole && r.position.end < before.position.end {
		logger.Warn("the topic _schemas has gone back; clients may have cached ids that it no longer has",
			"endOffset", r.position.end, "earlierEndOffset", before.position.end)
	}
	if r.whole && r.position.end > 0 {
		logger.Info("schemas loaded", "versions", r.image.Counts().Versions, "endOffset", r.position.end)
	}
	if r.skipped > 0 {
		logger.Warn("records of _schemas were skipped", append(r.firstSkip, "skipped", r.skipped)...)
	}
	if r.losses > 0 && r.image.Counts().Unaccepted > 0 {
		logger.Error("records of _schemas are lost; no schema is registered until they are restored, "+
			"or the loss is accepted", append(r.firstLoss, "losses", r.losses)...)
	}
}

func unreadable(offset int64, err error) error {
	return failed(registry.ErrStorage, "it cannot be read at offset %d: %v; if this lasts, run kaas doctor", offset, err)
}
