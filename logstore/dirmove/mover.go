// Package dirmove moves logs between the log directories of one broker (AlterReplicaLogDirs,
// KIP-113). A log is copied into a future directory while it serves. When little is left, appends
// are paused, and the copy takes its place. docs/dev/formats/operations.md lists the steps, and
// what a crash between them leaves.
package dirmove

import (
	"context"
	"errors"
	"path/filepath"
	"sync"

	"kaas/internal/clock"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/reopen"
	"kaas/logstore/volume"
)

// Store is what a move needs of the store that has the log.
type Store interface {
	// HoldCompaction keeps the log's segments from being rewritten until resume is called.
	HoldCompaction(l *partition.Log) (resume func())
	// Moved says that the log is now served from another log directory.
	Moved(l *partition.Log, from *partition.LogDir)
	// NotMoved says that the checkpoint files of a log directory list the log wrongly.
	NotMoved(l *partition.Log, to *partition.LogDir)
}

// Mover runs the moves of a store, each on a goroutine.
type Mover struct {
	store    Store
	throttle *clock.Throttle
	ctx      context.Context
	cancel   context.CancelFunc
	work     sync.WaitGroup

	mu sync.Mutex
	// +checklocks:mu
	moves map[*partition.Log]*move
}

// New returns a mover that copies at most so many bytes a second. 0 is no limit.
func New(store Store, bytesPerSecond float64) *Mover {
	m := &Mover{store: store, throttle: clock.NewThrottle(bytesPerSecond), moves: map[*partition.Log]*move{}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// SetRate changes the limit, also for running moves.
func (m *Mover) SetRate(bytesPerSecond float64) { m.throttle.SetRate(bytesPerSecond) }

// Stop interrupts the running moves, which the next start continues, and lets no other begin.
func (m *Mover) Stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cancel()
}

// Wait returns when no move is running.
func (m *Mover) Wait() { m.work.Wait() }

// Begin starts a move to the log directory of an opener. It first cancels a move to another one.
func (m *Mover) Begin(l *partition.Log, to *reopen.Opener) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for v := m.moves[l]; v != nil; v = m.moves[l] {
		if v.to == to {
			return nil
		}
		m.mu.Unlock()
		v.cancel()
		<-v.done
		m.mu.Lock()
	}
	if l.Dir() == to.Dir {
		return nil
	}
	if m.ctx.Err() != nil {
		return l.Wrap(partition.ErrClosed)
	}
	name := layout.AsideDir(l.Topic, l.ID, checkpoint.RandomUUID(), layout.FutureDirSuffix)
	future := filepath.Join(to.Dir.Path, name)
	v := &move{store: m.store, log: l, to: to, future: future, done: make(chan struct{})}
	v.ctx, v.cancel = context.WithCancel(m.ctx)
	v.copier = volume.Copier{FS: l.Env.FS, Dir: v.future, Step: func(bytes int) error {
		v.copiedBytes.Add(int64(bytes))
		if v.paused { // producers are waiting
			return v.ctx.Err()
		}
		return m.throttle.Wait(v.ctx, bytes)
	}}
	m.moves[l] = v
	m.work.Go(func() { m.run(v) })
	return nil
}

func (m *Mover) run(v *move) {
	l := v.log
	logger := l.Logger().With("from", l.Dir().Path, "to", v.to.Dir.Path)
	logger.Info("partition is being moved")
	resume := m.store.HoldCompaction(l)
	err := v.run()
	resume()
	switch {
	case err == nil:
		logger.Info("partition moved", "bytes", v.copiedBytes.Load())
	case m.ctx.Err() != nil:
		logger.Info("the log store is stopping; the move continues at the next start")
	default:
		err = errors.Join(err, l.Env.FS.RemoveAll(v.future))
		logger.Warn("partition not moved; repeat the request", "error", err)
	}
	v.cancel()
	m.mu.Lock()
	delete(m.moves, l)
	m.mu.Unlock()
	close(v.done)
}

func (m *Mover) moveOf(l *partition.Log) *move {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.moves[l]
}

// Progress returns the log directory to which l is being moved, or "", and how much is there.
func (m *Mover) Progress(l *partition.Log) (dir string, copiedBytes, copiedEnd int64) {
	if v := m.moveOf(l); v != nil {
		return v.to.Dir.Path, v.copiedBytes.Load(), v.copiedEnd.Load()
	}
	return "", 0, 0
}

// Await returns when the running move of l, if there is one, has ended.
func (m *Mover) Await(l *partition.Log) {
	if v := m.moveOf(l); v != nil {
		<-v.done
	}
}

// Cancel is Await that gives the move up. A move takes an edit, so call both outside one.
func (m *Mover) Cancel(l *partition.Log) {
	if v := m.moveOf(l); v != nil {
		v.cancel()
		<-v.done
	}
}
