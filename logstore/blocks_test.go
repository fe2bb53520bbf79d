package logstore

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/journal"
)

// largeRounds is a store whose rounds need two blocks of the journal.
type largeRounds struct {
	*harness
	t          *testing.T
	mem        *vfs.Mem
	pipeline   *commit.Pipeline
	partitions []*Partition
	values     []string // of each partition

	onRead         atomic.Pointer[func(name string) error]
	onJournalWrite atomic.Pointer[func()]
}

const (
	largeRoundLogs       = 80
	largeRoundValueBytes = 40 << 10
	largeRoundHalfBytes  = 8 << 20
)

type readHookFS struct {
	vfs.FS
	rounds *largeRounds
}

type readHookFile struct {
	vfs.File
	name   string
	rounds *largeRounds
}

func (f readHookFS) OpenFile(name string, flags vfs.Flag) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flags)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return file, err
	}
	return readHookFile{file, name, f.rounds}, nil
}

func (f readHookFile) ReadAt(p []byte, at int64) (int, error) {
	if hook := f.rounds.onRead.Load(); hook != nil {
		if err := (*hook)(f.name); err != nil {
			return 0, err
		}
	}
	return f.File.ReadAt(p, at)
}

// newLargeRounds returns when the active half has space for both blocks of the next round.
func newLargeRounds(t *testing.T) *largeRounds {
	r := &largeRounds{t: t, mem: recordingVolume(t)}
	testutil.Must(t, r.mem.MkdirAll("/data"))
	testutil.Must(t, r.mem.SyncDir("/"))
	r.harness = journaled(t, func(op vfs.Op) error {
		if hook := r.onJournalWrite.Load(); hook != nil && op.Kind == vfs.OpWrite &&
			strings.HasSuffix(op.Name, ".journal") {
			(*hook)()
		}
		return nil
	}, func(o *Options) {
		o.FS.(*vfs.Faulty).FS = r.mem
		o.FS, o.JournalBytes = readHookFS{o.FS, r}, largeRoundHalfBytes
		// A busy machine must not look like a slow volume, on which these batches skip the journal.
		o.Uptime = func() time.Duration { return time.Second }
	})
	r.pipeline = r.s.dirs[0].Commits
	for i := range largeRoundLogs {
		r.partitions = append(r.partitions, r.partition(fmt.Sprint("t", i)))
	}
	for range 20 {
		r.round(nil)
		// A write-back can answer the waiters while their block is still being written.
		r.pipeline.Committer.Wait()
		awaitWriteBack(t, r.pipeline)
		if r.halvesHaveGrown() && r.pipeline.Status().UsedBytes < largeRoundHalfBytes/2 {
			return r
		}
	}
	t.Fatal("the halves of the journal do not grow")
	return nil
}

func (r *largeRounds) halvesHaveGrown() bool {
	for _, name := range journal.Names {
		f, err := r.mem.OpenFile("/data/"+name, vfs.ReadOnly)
		if err != nil {
			r.t.Fatal(err)
		}
		size, err := f.Size()
		if err := errors.Join(err, f.Close()); err != nil {
			r.t.Fatal(err)
		}
		if size < largeRoundHalfBytes {
			return false
		}
	}
	return true
}

// round commits a batch in every partition with one round. afterFirstBlock runs on the round's
// goroutine, between its two turns.
func (r *largeRounds) round(afterFirstBlock func()) {
	value := strings.Repeat(string(rune('a'+len(r.values))), largeRoundValueBytes)
	r.values = append(r.values, value)
	// The waiter of an earlier round keeps the goroutine from taking some of the logs early.
	parked, resume := make(chan struct{}), make(chan struct{})
	gate := r.partition("gate")
	resumeGate := holdRounds(r.pipeline)
	r.appendAndAwait(gate, "g", func() {
		close(parked)
		<-resume
	})
	resumeGate()
	<-parked
	var committed sync.WaitGroup
	for i, p := range r.partitions {
		committed.Add(1)
		r.appendAndAwait(p, value, func() {
			if i == 0 && afterFirstBlock != nil {
				afterFirstBlock()
			}
			committed.Done()
		})
	}
	close(resume)
	committed.Wait()
}

func (r *largeRounds) appendAndAwait(p *Partition, value string, done func()) {
	result, err := p.AppendRecords(records(value), AppendOptions{})
	if err != nil {
		r.t.Fatal(err)
	}
	p.WhenCommitted(&Waiter{Offset: result.LastOffset + 1, Done: func(_ *Waiter, err error) {
		if err != nil {
			r.t.Error(err)
		}
		done()
	}})
}

// expectAllAfterPowerFailure also checks the checksums of the blocks, which the replay reads.
func (r *largeRounds) expectAllAfterPowerFailure() {
	clone, err := r.mem.Clone(nil)
	if err != nil {
		r.t.Fatal(err)
	}
	s, err := Open(r.t.Context(), Options{Dirs: []string{"/data"}, FS: clone, Cleaner: byHand})
	if err != nil {
		r.t.Fatal(err)
	}
	for _, p := range r.partitions {
		expect(r.t, s.Get(p.Topic, 0), r.values...)
	}
	if err := errors.Join(s.Close(r.t.Context()), clone.Close()); err != nil {
		r.t.Fatal(err)
	}
}

func TestNextBlockIsFilledDuringAWrite(t *testing.T) {
	t.Parallel()
	r := newLargeRounds(t)
	last := r.partitions[largeRoundLogs-1]
	var lastWasRead atomic.Bool
	r.onRead.Store(new(func(name string) error {
		if strings.Contains(name, last.Topic+"-0") {
			lastWasRead.Store(true)
		}
		return nil
	}))
	writing, proceed := make(chan struct{}), make(chan struct{})
	writes := 0
	r.onJournalWrite.Store(new(func() {
		if writes++; writes == 2 { // the first is that of the gate
			close(writing)
			<-proceed
		}
	}))
	var round sync.WaitGroup
	round.Go(func() { r.round(nil) })
	<-writing
	testutil.Await(t, "the second block is filled", lastWasRead.Load)
	for _, p := range r.partitions {
		if p.HighWatermark() == p.LogEndOffset() {
			t.Errorf("the records of %s are visible before their block is written", p.Topic)
		}
	}
	close(proceed)
	round.Wait()
	r.onJournalWrite.Store(nil)
	r.expectAllAfterPowerFailure()
}

// After Forget, a compaction or a move changes the log's files. An entry from before must not follow.
func TestForgetDropsThePreparedBlock(t *testing.T) {
	t.Parallel()
	r := newLargeRounds(t)
	last := r.partitions[largeRoundLogs-1]
	before := r.pipeline.Counters.JournalBytes.Load()
	r.round(func() {
		last.Files().Sync()
		if err := r.pipeline.Forget(commit.AllSegments, last.Commits()); err != nil {
			t.Error(err)
		}
	})
	r.pipeline.Committer.Wait()
	batches := (r.pipeline.Counters.JournalBytes.Load() - before) / largeRoundValueBytes
	if batches != largeRoundLogs-1 {
		t.Errorf("the journal got %d batches, want all but the forgotten one of %d", batches, largeRoundLogs)
	}
	r.expectAllAfterPowerFailure()
}

func TestUnreadableLogStaysOutOfItsBlock(t *testing.T) {
	t.Parallel()
	for name, index := range map[string]int{"first block": 10, "prepared block": largeRoundLogs - 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newLargeRounds(t)
			var failed atomic.Bool
			r.onRead.Store(new(func(name string) error {
				if strings.Contains(name, fmt.Sprintf("/t%d-0", index)) && !failed.Swap(true) {
					return errors.New("unreadable")
				}
				return nil
			}))
			before := r.pipeline.Counters.JournalBytes.Load()
			r.round(nil)
			batches := (r.pipeline.Counters.JournalBytes.Load() - before) / largeRoundValueBytes
			if batches != largeRoundLogs-1 {
				t.Errorf("the journal got %d batches, want all but one of %d", batches, largeRoundLogs)
			}
			r.expectAllAfterPowerFailure()
		})
	}
}

// Workers publish and announce a block of so many logs.
func TestBlockOfManyLogs(t *testing.T) {
	t.Parallel()
	r := &largeRounds{t: t, harness: journaled(t, nil)}
	for i := range 200 {
		r.partitions = append(r.partitions, r.partition(fmt.Sprint("t", i)))
		put(t, r.partitions[i], records("first"))
	}
	resume := holdRounds(r.s.dirs[0].Commits)
	var committed sync.WaitGroup
	for _, p := range r.partitions {
		committed.Add(1)
		r.appendAndAwait(p, "second", func() {
			if p.HighWatermark() != 2 {
				t.Errorf("%s has answered before its record is visible", p.Topic)
			}
			committed.Done()
		})
	}
	resume()
	committed.Wait()
}
