package partition

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/vfs"
	"kaas/logstore/segment"
)

func inTurn(all []int, work func(int)) {
	for _, p := range all {
		work(p)
	}
}

// TestJanitorTasks: each is done when it is asked for, once, or in its time; what was asked for before a stop is done by it.
func TestJanitorTasks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		upMs := func() int64 { return time.Since(begun).Milliseconds() }
		var did []string
		var mu sync.Mutex // checkpoints have their own goroutine
		note := func(what string) {
			mu.Lock()
			defer mu.Unlock()
			did = append(did, fmt.Sprint(upMs(), " ", what))
		}
		env := segment.NewEnv(vfs.NewMem(), slog.New(slog.DiscardHandler), time.Now, new(segment.LookupCounters))
		j := NewJanitor(env, JanitorTasks[int]{
			WriteOut:   func(p int) { note(fmt.Sprint("write out ", p)) },
			MakeSpare:  func(p int) { note(fmt.Sprint("spare ", p)) },
			Remove:     func(dir string) { note("remove " + dir) },
			DiskFull:   func() { note("full") },
			CloseIdle:  func() { note("close idle") },
			Checkpoint: func() { note("checkpoint") },
			Retention:  func() { note("retention") },
			Each:       inTurn,

			CheckpointMs: 100, FirstRetentionMs: 130, RetentionMs: 300, UpMs: upMs,
		})
		j.Sealed(1)
		j.Sealed(1)
		j.Start()
		at := func(ms int64) {
			time.Sleep(time.Duration(ms-upMs()) * time.Millisecond)
			synctest.Wait()
		}
		g := segment.New(env, "/d", 0)
		g.Acquire() // a reader
		at(10)
		j.DeleteLater(250, []*segment.Segment{g})
		j.Full()
		j.Spare(2)
		j.Remove("a")
		at(249)
		if env.Cache.RemoveObsolete(); !g.Acquire() {
			t.Error("a deleted segment went before its time")
		}
		g.Release()
		at(251)
		g.Release() // the reader's, the last one
		if g.Acquire() {
			t.Error("a deleted segment stays")
		}
		at(450)
		j.Remove("b")
		j.Stop()
		want := []string{
			"0 write out 1", "10 full", "10 spare 2", "10 remove a", "100 checkpoint", "130 retention", "200 checkpoint", "300 checkpoint",
			"400 checkpoint", "430 retention", "450 remove b",
		}
		if !slices.Equal(did, want) {
			t.Errorf("did  %q\nwant %q", did, want)
		}
	})
}

func TestLongCheckpointDelaysNoOtherTask(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, written := make(chan struct{}), make(chan int)
		env := segment.NewEnv(vfs.NewMem(), slog.New(slog.DiscardHandler), time.Now, new(segment.LookupCounters))
		got := 0
		j := NewJanitor(env, JanitorTasks[int]{
			WriteOut: func(p int) { written <- p },
			Checkpoint: func() {
				close(began)
				got = <-written
			},
			Each:         inTurn,
			CheckpointMs: 100, FirstRetentionMs: 1000, UpMs: func() int64 { return 0 },
		})
		j.Start()
		<-began
		j.Sealed(7)
		j.Stop()
		if got != 7 {
			t.Errorf("log %d was written out during the checkpoint, want 7", got)
		}
	})
}
