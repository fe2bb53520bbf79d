package reopen

import (
	"context"
	"fmt"
	"sync/atomic"

	"kaas/internal/base/absence"
	"kaas/internal/base/contain"
	"kaas/internal/storage/checkpointer"
	"kaas/internal/storage/locallog"
	"kaas/internal/storage/remote"
	"kaas/internal/storage/scrub"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

const (
	// memoryPerRecoveryBytes of the memory limit allow one more concurrent recovery or takeover in
	// a log directory. Each has about 2 MiB of buffers.
	memoryPerRecoveryBytes = 32 << 20
	// keptSnapshotBytes is how much of a log's recovered snapshots may wait for the janitor to start.
	// Each segment allows smallSnapshotBytes more, because writing it out takes several syncs.
	keptSnapshotBytes  = 8 << 10
	smallSnapshotBytes = 256
)

// Options are those of an Opener.
type Options struct {
	Env              *locallog.Env
	Dir              *locallog.LogDir
	MemoryLimitBytes int64
	// Absences tell a continuous backup which records were lost, so that it keeps its copy.
	Absences func() absence.Notes
	// These count the bytes that recoveries have read, and those that they have cut off.
	ScannedBytes, CutBytes *atomic.Int64
}

// Opener opens the logs of one log directory, and bounds the memory of its recoveries. Each
// directory has its own bound, because a recovery on a frozen volume never ends.
type Opener struct {
	Options
	running chan struct{}
	// large is held by the one recovery with many producers, which are not yet in the pool.
	large chan struct{}
}

// New returns the opener of a log directory.
func New(o Options) *Opener {
	return &Opener{
		Options: o,
		running: make(chan struct{}, max(o.MemoryLimitBytes/memoryPerRecoveryBytes, 2)),
		large:   make(chan struct{}, 1),
	}
}

// Reserve waits for the memory of one recovery, for other work that needs as much.
func (o *Opener) Reserve(ctx context.Context) (release func(), err error) {
	select {
	case o.running <- struct{}{}:
		return func() { <-o.running }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// admit waits until t may run.
func (o *Opener) admit(t *recovery.Task) (done func()) {
	o.running <- struct{}{}
	large := false
	t.MaxProducers = o.Env.Memory.Producers.Capacity()
	t.AwaitMemory = func() {
		o.large <- struct{}{}
		large = true
	}
	return func() {
		o.Env.Memory.TrimProducers()
		if large {
			<-o.large
		}
		<-o.running
	}
}

// Task is the recovery of a directory for l, of which nothing is known yet.
func (o *Opener) Task(l *locallog.Log, path string) *recovery.Task {
	return &recovery.Task{
		FS:                 o.Env.FS,
		Logger:             o.Env.Logger,
		Dir:                path,
		NowMs:              o.Env.NowMs(),
		IndexIntervalBytes: o.Env.Memory.IndexIntervalBytes(l.Config(), o.Env.Memory.ActiveBytes()),
		Durable:            -1,
		CleanedTo:          -1,
		UsedByKafka:        o.Dir.UsedByKafka,
		Lost: func(topicID [16]byte, from, to int64) error {
			return o.NoteLost(l, topicID, from, to)
		},
	}
}

// NoteLost makes the backup keep its copy of the offsets [from, to). A log that has lost records
// stays offline without that note.
func (o *Opener) NoteLost(l *locallog.Log, topicID [16]byte, from, to int64) error {
	if from >= to {
		return nil
	}
	name := absence.Log{TopicID: topicID, Index: l.ID}
	if err := o.Absences().NoteLost(name, absence.Range{From: from, To: to}); err != nil {
		return fmt.Errorf("the offsets %d to %d are lost, and the note that makes the backup keep its "+
			"copy cannot be written: %w", from, to-1, err)
	}
	return nil
}

// Open recovers the directory of a log that has no segments yet. The log gets the topic id that the
// directory has.
func (o *Opener) Open(l *locallog.Log, t *recovery.Task) error {
	defer contain.Fatal()
	done := o.admit(t)
	defer done() // after the producers have joined the pool
	state, topicID, err := o.run(l, t)
	if err != nil {
		return err
	}
	l.TopicID = topicID
	return adopt(l, state)
}

// Recover runs t, and returns what it has found for l to adopt.
func (o *Opener) Recover(l *locallog.Log,
	t *recovery.Task) (state *locallog.State, topicID [16]byte, err error) {
	defer contain.Fatal()
	done := o.admit(t)
	defer done()
	return o.run(l, t)
}

func adopt(l *locallog.Log, state *locallog.State) error {
	x := l.BeginExclusive()
	defer x.End()
	return x.Adopt(state)
}

func (o *Opener) run(l *locallog.Log,
	t *recovery.Task) (state *locallog.State, topicID [16]byte, err error) {
	found, err := t.Run()
	o.ScannedBytes.Add(t.ScannedBytes)
	o.CutBytes.Add(t.CutBytes)
	o.Dir.Losses.Gaps.Add(t.Gaps)
	o.Dir.Losses.SetAsideBytes.Add(t.SetAsideBytes)
	if err == nil {
		err = o.Env.Fence.Confirm() // what the recovery has kept becomes visible
	}
	if err != nil {
		return nil, topicID, err
	}
	state = &locallog.State{
		Dir:           o.Dir,
		Path:          t.Dir,
		Remote:        remote.NewList(found.Remote, found.RemoteLost),
		Mirror:        found.Mirror.ForLogEnd(found.EndOffset),
		Gaps:          found.Gaps,
		Producers:     found.Producers,
		Epochs:        found.Epochs,
		Start:         found.LogStart,
		End:           found.EndOffset,
		Synced:        found.EndOffset,
		DirUnsynced:   found.DirUnsynced,
		RecoveryPoint: found.Point,
		RecordedStart: found.StartNoted,
		CleanedTo:     t.CleanedTo,
	}
	if t.CleanedTo > found.EndOffset { // it is about another log of this name
		state.CleanedTo = -1
	}
	if t.Unnoted.To > 0 {
		state.UnrecordedLoss = new(t.Unnoted)
	}
	served := t.Durable >= 0 // this process has served the log, in place or before a move
	segments := map[*recovery.Segment]*segment.Segment{}
	for _, f := range found.Segments {
		segments[f] = segment.Recovered(o.Env.Segments, t.Dir, f, served)
		state.Segments = append(state.Segments, segments[f])
	}
	for _, s := range found.Seals {
		seal := locallog.Seal{Segment: segments[s.Segment], End: s.SnapshotOffset}
		if s.Snapshot != nil {
			seal.Snapshot = producer.Encoded(s.Snapshot)
		}
		state.Seals = append(state.Seals, seal)
	}
	if rest := t.Unwritten; rest != nil { // the file has no space for what the journal has committed
		err := segments[found.Active()].RestoreBuffer(o.Dir.Commits.Tails, locallog.TailOwner{Log: l}, rest)
		if err != nil {
			return nil, topicID, err
		}
		o.Env.Logger.Debug("records are served from memory", "dir", t.Dir, "reason", rest)
		state.Synced = rest.FirstOffset()
	}
	if found.HasDamageFile || len(found.Damaged) > 0 {
		scrub.Restore(o.Env, t.Dir, state.Segments, found.Damaged)
	}
	return state, found.TopicID, nil
}

// WriteLargeSnapshots follows Open at a start. The snapshots that the recoveries of all logs make
// can exceed the memory before the janitor runs.
func WriteLargeSnapshots(l *locallog.Log, t *recovery.Task) {
	if t.SnapshotBytes <= keptSnapshotBytes+smallSnapshotBytes*len(l.Segments().All) {
		return
	}
	if err := checkpointer.WriteSeals(l); err != nil {
		l.Logger().Warn("producer snapshot not written; retrying later", "error", err)
	}
}
