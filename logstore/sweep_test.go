package logstore

import (
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/partition"
)

const sweptSegments = 3 * limits.IdleSegmentOpens

// startWithClosedSegments returns a log with sweptSegments sealed segments, none of them open.
func startWithClosedSegments(t *testing.T) (*harness, *Partition) {
	t.Helper()
	h := start(t, func(o *Options) { o.FS, o.Cleaner = unsynced{vfs.OS}, byHand })
	config := func(c *Config) { c.SegmentBytes, c.RetentionMs = 100, -1 }
	p := h.partition("t", config)
	for range sweptSegments + 1 {
		put(t, p, records("v"))
	}
	h.restart()
	return h, h.partition("t", config)
}

// readSealed reads from each sealed segment. The caller releases the slices.
func readSealed(t *testing.T, p *Partition) []Slice {
	t.Helper()
	var held []Slice
	for offset := range int64(sweptSegments) {
		s, err := readAt(p, offset, 1, true, ReadUncommitted)
		if err != nil {
			t.Error(err)
			break
		}
		held = append(held, s)
	}
	return held
}

func releaseSlices(held []Slice) {
	for i := range held {
		held[i].Release()
	}
}

// passSeconds advances the clock of a synctest bubble, and waits for the sweeps of that time.
func passSeconds(seconds time.Duration) {
	time.Sleep(seconds * time.Second)
	synctest.Wait()
}

// The last open may ask for a sweep at a time when that can close nothing. The segments must
// still be closed afterwards, although nothing asks again.
func TestSweepsResumeAfterAnObstacle(t *testing.T) {
	t.Parallel()
	// Each obstacle opens all sealed segments, and keeps them open for as long as wait runs.
	for name, obstacle := range map[string]func(t *testing.T, p *Partition, wait func()){
		"a write holds the partition": func(t *testing.T, p *Partition, wait func()) {
			locks := partition.ForTests(&p.Log)
			locks.Volume.Lock()
			defer locks.Volume.Unlock()
			locks.Append.Lock()
			defer locks.Append.Unlock()
			releaseSlices(readSealed(t, p))
			wait()
		},
		"the segment list is being changed": func(t *testing.T, p *Partition, wait func()) {
			defer p.BeginEditAnyway().End()
			releaseSlices(readSealed(t, p))
			wait()
		},
		"responses hold the segments": func(t *testing.T, p *Partition, wait func()) {
			defer releaseSlices(readSealed(t, p))
			wait()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h, p := startWithClosedSegments(t)
				obstacle(t, p, func() {
					passSeconds(5)
					if open := h.s.segments.Cache.OpenFiles(); open != sweptSegments {
						t.Errorf("%d files are open during the obstacle, want %d", open, sweptSegments)
					}
				})
				passSeconds(3)
				if open := h.s.segments.Cache.OpenFiles(); open != 0 {
					t.Errorf("%d files are open after the obstacle, want 0", open)
				}
			})
		})
	}
}

// A few open segments do not keep the sweeps going, or a slow consumer would have its segment
// closed between any two fetches.
func TestSweepsEndWhileFewSegmentsAreOpen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, p := startWithClosedSegments(t)
		held := readSealed(t, p)
		releaseSlices(held[1:])
		defer releaseSlices(held[:1])
		passSeconds(5)
		if err := readsBatchAt(p, 1); err != nil {
			t.Fatal(err)
		}
		passSeconds(5)
		if open := h.s.segments.Cache.OpenFiles(); open != 2 {
			t.Errorf("%d files are open, want the held one and the one that was just read", open)
		}
	})
}
