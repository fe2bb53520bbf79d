package schemalog

import (
	"context"
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/coord"
	"kaas/coord/shardlog"
	"kaas/logstore"
	"kaas/registry"
	"kaas/registry/state"
)

var errOtherWriter = errors.New("the topic _schemas has changed behind the schema registry")

// writer is the state of one load of the shard. The shard's goroutine owns it.
type writer struct {
	partition *local
	// editor has all decided records, committed or not.
	editor *state.Editor
	// end is the log's end as far as the editor knows. unappended is set while it has more.
	end        int64
	unappended bool
	// mirrored says whether the log had followed a source at the load.
	mirrored bool
	// rollbacks are those that the log had behind it at the load.
	rollbacks []state.Rollback
	// highestMark is the highest id that the volume knew of at the load.
	highestMark int32
	// err refuses all changes.
	err error
}

// image returns what a change is decided against. Whenever the log has nothing beyond the broker's
// own image, the shard goes on from that, and so keeps no second copy of the schemas.
func (w *writer) image() *state.Image {
	s := w.partition.owner.current.Load()
	if !w.unappended && s.from == w.partition && s.position.end == w.partition.log.LogEndOffset() {
		w.editor, w.end = s.image.Edit(), s.position.end
		return s.image
	}
	return w.editor.Image()
}

// shardLog is the partition as the shard's log. A load takes the broker's image in place of a replay.
type shardLog struct {
	coord.Log
	partition *local
}

func (p *local) shardLog() coord.Log {
	if c := p.owner.o.Cluster; c != nil {
		return shardLog{shardlog.NewFenced(p.log, c.ConfirmFence), p}
	}
	return shardLog{shardlog.New(p.log), p}
}

// Replay returns when the log is writable, and the broker's image has all of it. In a mirrored copy
// that is after the promotion.
func (l shardLog) Replay(ctx context.Context, _ func(batch.View) error) (endOffset int64, err error) {
	p, owner := l.partition, l.partition.owner
	for r := owner.startRound(); ; r = owner.nextRound() {
		s, err := owner.await(ctx, r)
		if ctx.Err() != nil || owner.ctx.Err() != nil {
			return 0, coord.ErrNotCoordinator
		}
		if err != nil || s.from != p || p.log.ReadOnly() { // the requests report why
			continue
		}
		if end := p.log.LogEndOffset(); s.position.end != end {
			p.log.WhenCommitted(&logstore.Waiter{Offset: end, Done: func(*logstore.Waiter, error) { owner.trigger() }})
			continue
		}
		w := &writer{partition: p, editor: s.image.Edit(), end: s.position.end, mirrored: p.log.Mirror().File != nil}
		if w.rollbacks, err = p.rollbacks(); err != nil {
			return 0, err
		}
		if w.highestMark, err = p.marks.load(owner.o.Images.Load().Topics(), w.mirrored); err != nil {
			return 0, fmt.Errorf("the highest schema ids: %w", err)
		}
		p.writer.Store(w)
		return w.end, nil
	}
}

// Append refuses batches that were decided without some of the log's records. The shard then loads again.
func (l shardLog) Append(batches []byte) (endOffset int64, err error) {
	p := l.partition
	w := p.writer.Load()
	if p.log.LogEndOffset() != w.end || w.mirrored != (p.log.Mirror().File != nil) {
		return 0, errOtherWriter
	}
	if endOffset, err = l.Log.Append(batches); err == nil {
		w.end, w.unappended = endOffset, false
	}
	return endOffset, err
}

// MaxBatchBytes leaves out what the log would refuse as larger than a segment.
func (l shardLog) MaxBatchBytes() int {
	return min(l.Log.MaxBatchBytes(), int(l.partition.log.Config().SegmentBytes))
}

// machine implements coord.Machine.
type machine struct {
	owner  *Log
	writer *writer // nil until Loaded
}

// Loaded skips ids before any other change.
func (m *machine) Loaded(t *coord.Turn) {
	w := m.owner.local.Load().writer.Load()
	m.writer = w
	for _, rollback := range w.rollbacks {
		rollback.HighestID = w.highestMark
		m.skipIDs(t, rollback)
	}
}

func (m *machine) skipIDs(t *coord.Turn, rollback state.Rollback) {
	w := m.writer
	records := state.SkipIDs(w.editor.Image(), rollback)
	if len(records) == 0 {
		return
	}
	if err := w.partition.marks.raiseFor(records); err != nil { // the gap is safe in the topic meanwhile
		m.owner.o.Logger.Warn("the gap in the schema ids is not saved outside _schemas", "error", err)
	}
	if err := emit(t, records); err != nil {
		w.err = failed(registry.ErrStorage, "ids cannot be skipped after the %s: %v", rollback.Event, err)
		m.owner.o.Logger.Error("the schema registry refuses changes", "error", w.err)
		return
	}
	t.Reply(func(err error) {
		if err == nil {
			m.owner.o.Logger.Warn("the schema registry has skipped ids, because clients may have cached "+
				"some that were lost", "event", rollback.Event)
			m.owner.trigger()
		}
	})
}

// Replay gets only the records that the machine emits.
func (m *machine) Replay(r *coord.Record) error {
	m.writer.unappended = true
	return m.writer.editor.Apply(r.Offset, state.Record{Key: r.Key, Value: r.Value})
}

// ReplayMarker implements coord.Machine. The registry has no transactions.
func (m *machine) ReplayMarker(int64, int16, bool) error { return nil }

// DamageHandler implements coord.Machine.
func (*machine) DamageHandler() func(offset int64, err error) { return nil }

// Unloaded implements coord.Machine.
func (m *machine) Unloaded(error) {
	if m.writer != nil {
		m.writer.partition.writer.Store(nil)
	}
}

func emit(t *coord.Turn, records []state.Record) error {
	converted := make([]coord.Record, len(records))
	for i, r := range records {
		converted[i] = coord.Record{Key: r.Key, Value: r.Value}
	}
	return t.Emit(converted...)
}

// decide runs one change, and answers when all that the result depends on is committed.
func (m *machine) decide(t *coord.Turn, change []byte, done func([]byte, error)) {
	if m.writer.err != nil {
		done(nil, m.writer.err)
		return
	}
	marks := &m.writer.partition.marks
	records, result := state.DecideAbove(m.writer.image(), change, marks.floor)
	if len(records) > 0 {
		if err := marks.raiseFor(records); err != nil {
			done(nil, failed(registry.ErrStorage, "its highest id cannot be saved: %v; try again", err))
			return
		}
		if err := emit(t, records); err != nil {
			done(nil, failed(registry.ErrTooLarge, "a batch has at most %d bytes; make the change in smaller steps", t.Room()))
			return
		}
	}
	t.Reply(func(err error) {
		if err != nil {
			done(nil, unknownOutcome(err))
			return
		}
		m.owner.trigger()
		done(result, nil)
	})
}

// submit implements leader.
func (p *local) submit(ctx context.Context, change []byte) ([]byte, error) {
	if p.log.ReadOnly() {
		return nil, failed(registry.ErrReadOnly, "the topic _schemas is mirrored from another cluster; "+
			"make the change there, or run kaas mirror promote")
	}
	if err := p.owner.Err(); errors.Is(err, registry.ErrStorage) {
		// The cause may have gone since the last round.
		if _, err := p.owner.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	answered := make(chan answer, 1)
	done := func(result []byte, err error) { answered <- answer{result, err} }
	p.owner.shards.Submit(0, coord.Event[*machine]{
		Run:     func(m *machine, t *coord.Turn) { m.decide(t, change, coord.Once2(t, done)) },
		Refused: func(err error) { done(nil, refused(err)) },
	})
	return awaitAnswer(ctx, answered)
}

type answer struct {
	body []byte
	err  error
}

func awaitAnswer(ctx context.Context, answered <-chan answer) ([]byte, error) {
	select {
	case a := <-answered:
		return a.body, a.err
	case <-ctx.Done():
		return nil, fmt.Errorf("the leader of _schemas has not answered in time: %w", ctx.Err())
	}
}

// refused is the error for a change that has not run, or has panicked. One that has run is answered
// by its Reply.
func refused(err error) error {
	switch {
	case errors.Is(err, coord.ErrLogFailed):
		return unknownOutcome(err)
	case errors.Is(err, coord.ErrNotCoordinator):
		return errMoving
	}
	return errLoading
}

func unknownOutcome(err error) error {
	if errors.Is(err, coord.ErrNotCoordinator) {
		return failed(registry.ErrNoLeader, "its leader changed before the commit; try again")
	}
	return failed(registry.ErrStorage, "the change was not committed: %v; try again", err)
}
