package reopen

import (
	"context"
	"fmt"
	"sync/atomic"

	"kaas/internal/contain"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/scrub"
	"kaas/logstore/volume"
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
	Env              *partition.Env
	Dir              *partition.LogDir
	MemoryLimitBytes int64
	// Absences tell a continuous backup which records were lost, so that it keeps its copy.
	Absences func() volume.Absences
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

// admit waits until the recovery may run, and limits its memory.
func (o *Opener) admit(in *recovery.Input) (done func()) {
	o.running <- struct{}{}
	large := false
	in.MaxProducers = o.Env.Memory.Producers.Capacity()
	in.AwaitMemory = func() {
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

func (o *Opener) input(l *partition.Log, path string, mode recovery.Mode, known recovery.Known) recovery.Input {
	known.UsedByKafka = o.Dir.UsedByKafka
	return recovery.Input{
		FS:                 o.Env.FS,
		Logger:             o.Env.Logger,
		Dir:                path,
		Mode:               mode,
		Known:              known,
		NowMs:              o.Env.NowMs(),
		IndexIntervalBytes: o.Env.Memory.IndexIntervalBytes(l.Config(), o.Env.Memory.ActiveBytes()),
		Lost: func(topicID [16]byte, from, to int64) error {
			return o.NoteLost(l, topicID, from, to)
		},
	}
}

// NoteLost makes the backup keep its copy of the offsets [from, to). A log that has lost records
// stays offline without that note.
func (o *Opener) NoteLost(l *partition.Log, topicID [16]byte, from, to int64) error {
	if from >= to {
		return nil
	}
	name := volume.AbsentLog{TopicID: topicID, Index: l.ID}
	if err := o.Absences().NoteLost(name, volume.AbsentRange{From: from, To: to}); err != nil {
		return fmt.Errorf("the offsets %d to %d are lost, and the note that makes the backup keep its "+
			"copy cannot be written: %w", from, to-1, err)
	}
	return nil
}

// Open recovers the directory of a log that has no segments yet. The log gets the topic id that the
// directory has.
func (o *Opener) Open(l *partition.Log, mode recovery.Mode,
	known recovery.Known) (*recovery.Result, recovery.Stats, error) {
	defer contain.Fatal()
	in := o.input(l, l.Path(), mode, known)
	done := o.admit(&in)
	defer done() // after the producers have joined the pool
	state, stats, err := o.run(l, in)
	if err != nil {
		return nil, stats, err
	}
	l.TopicID = state.Found.TopicID
	return state.Found, stats, adopt(l, state)
}

// Recover recovers the files at path of a log that this process has served. The caller checks the
// state, and lets l adopt it.
func (o *Opener) Recover(l *partition.Log, path string, known recovery.Known,
	served recovery.Served) (*partition.State, error) {
	defer contain.Fatal()
	in := o.input(l, path, recovery.InPlace, known)
	in.Served = served
	done := o.admit(&in)
	defer done()
	state, _, err := o.run(l, in)
	return state, err
}

func adopt(l *partition.Log, state *partition.State) error {
	x := l.BeginExclusive()
	defer x.End()
	return x.Adopt(state)
}

func (o *Opener) run(l *partition.Log, in recovery.Input) (*partition.State, recovery.Stats, error) {
	found, stats, err := recovery.Run(in)
	o.ScannedBytes.Add(stats.ScannedBytes)
	o.CutBytes.Add(stats.CutBytes)
	o.Dir.Losses.Gaps.Add(stats.Losses)
	o.Dir.Losses.SetAsideBytes.Add(stats.SetAsideBytes)
	if err == nil {
		err = o.Env.Fence.Confirm() // what the recovery has kept becomes visible
	}
	if err != nil {
		return nil, stats, err
	}
	state, err := partition.NewState(l, o.Dir, found, in.Mode)
	if err == nil && (found.HasDamageFile || len(found.Damaged) > 0) {
		scrub.Restore(o.Env, in.Dir, state.Segments, found.Damaged)
	}
	return state, stats, err
}

// WriteLargeSnapshots follows Open at a start. The snapshots that the recoveries of all logs make
// can exceed the memory before the janitor runs.
func WriteLargeSnapshots(l *partition.Log, stats recovery.Stats) {
	if stats.SnapshotBytes <= keptSnapshotBytes+smallSnapshotBytes*len(l.Segments().All) {
		return
	}
	if err := partition.WriteSeals(l); err != nil {
		l.Logger().Warn("producer snapshot not written; retrying later", "error", err)
	}
}
