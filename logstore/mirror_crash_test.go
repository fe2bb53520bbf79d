package logstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// copyScript takes a copy through a skip to its promotion. It goes on from whatever a crash has
// left, as a broker does. Producer 1's transaction loses its marker in the skip, and producer 2's
// is open at the promotion.
func copyScript(p *Partition) error {
	const skippedTo = 3 << 31
	if p.Mirror().File == nil {
		if err := p.Mirrored().Follow("source", [16]byte{9}, 9); err != nil {
			return err
		}
	}
	steps := []struct {
		below int64 // the step is due while the log ends below this
		run   func() error
	}{
		{1, func() error { return p.Mirrored().Append(0, placed(0, 1, produced(1, 0, 0, true, "skipped"))) }},
		{skippedTo, func() error { return p.Mirrored().SkipTo(skippedTo) }},
		{skippedTo + 1, func() error { return p.Mirrored().Append(p.LogEndOffset(), placed(skippedTo, 2, records("kept"))) }},
		{skippedTo + 2, func() error {
			return p.Mirrored().Append(skippedTo+1, placed(skippedTo+1, 3, produced(2, 0, 0, true, "torn")))
		}},
	}
	for _, step := range steps {
		if p.LogEndOffset() < step.below {
			if err := errors.Join(step.run(), awaitErr(p, p.LogEndOffset())); err != nil {
				return err
			}
		}
	}
	if p.Mirror().File.Following() {
		if err := p.Mirrored().FollowStart(skippedTo); err != nil {
			return err
		}
	}
	if err := p.Mirrored().Promote(); err != nil {
		return err
	}

	aborted, err := p.Reader().Aborted(nil, skippedTo, p.LogEndOffset(), nil)
	m, want := p.Mirror().File, []AbortedTxn{{ProducerID: 2, FirstOffset: skippedTo + 1, LastOffset: skippedTo + 2, LastStableOffset: skippedTo + 3}}
	epoch, end := p.Epochs().EndOffset(9)
	if !slices.Equal(aborted, want) || p.LogStartOffset() != skippedTo || p.LastStableOffset() != skippedTo+3 ||
		epoch != 3 || end != skippedTo+2 || m.PromotedAt != end || len(m.Aborted) != 1 || m.SkippedOffsets != skippedTo-1 {
		return errors.Join(err, fmt.Errorf("start %d, stable offset %d, epoch %d ends at %d, aborted %+v, file %+v",
			p.LogStartOffset(), p.LastStableOffset(), epoch, end, aborted, m))
	}
	return err
}

func TestCopySurvivesACrashAtEveryOperation(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 1))
	disk, config := recordingVolume(t), DefaultConfig()
	following(&config)
	goOn := func(choose func(int) int) error {
		clone, err := disk.Clone(choose)
		if err != nil {
			return err
		}
		found, err := clone.List("/data/t-0")
		if err != nil {
			return err
		}
		logs := new(logBuffer)
		logger := slog.New(slog.NewTextHandler(logs, nil))
		s, err := Open(context.Background(), Options{Dirs: []string{"/data"}, FS: clone, JournalBytes: smallJournal, Logger: logger})
		if err != nil {
			return err
		}
		p, err := s.Ensure("t", topicID, 0, config)
		if err == nil && p.LastStableOffset() > p.LogStartOffset() && p.LogStartOffset() == 0 {
			err = errors.New("the record of an open transaction has become visible")
		}
		if err == nil {
			err = copyScript(p)
		}
		if err != nil {
			err = fmt.Errorf("%w\nthe crash left %v\n%s", err, found, logs)
		}
		return errors.Join(err, s.Close(context.Background()), clone.Close())
	}
	var armed atomic.Bool
	var mu sync.Mutex
	crashes, sampled := 0, testutil.Sample(t, 3)
	fsys := &vfs.Faulty{FS: disk, Before: func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if !armed.Load() || !sampled() {
			return nil
		}
		crashes++
		for _, choose := range []func(int) int{nil, rng.IntN, rng.IntN} {
			if err := goOn(choose); err != nil {
				t.Errorf("crash before %+v: %v", op, err)
			}
		}
		return nil
	}}
	testutil.Must(t, errors.Join(disk.MkdirAll("/data"), disk.SyncDir("/")))
	h := start(t, func(o *Options) { o.Dirs, o.FS, o.JournalBytes = []string{"/data"}, fsys, smallJournal })
	h.makeJournals()
	p := h.partition("t", following)
	armed.Store(true)
	testutil.Must(t, copyScript(p))
	armed.Store(false)
	mu.Lock()
	defer mu.Unlock()
	if crashes < 20 {
		t.Errorf("only %d crashes were tried", crashes)
	}
}
