package logstore

import (
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// recallVolume records which files of a partition are replaced.
type recallVolume struct {
	*vfs.Faulty
	mu       sync.Mutex
	replaced []string
}

func newRecallVolume(t *testing.T) *recallVolume {
	v := &recallVolume{}
	v.Faulty = &vfs.Faulty{FS: memoryVolume(t), Before: func(op vfs.Op) error {
		v.mu.Lock()
		defer v.mu.Unlock()
		name, temporary := strings.CutSuffix(op.Name, layout.TemporarySuffix)
		if temporary && filepath.Dir(name) == "/v/b/t-0" {
			v.replaced = append(v.replaced, filepath.Base(name))
		}
		return nil
	}}
	return v
}

func (v *recallVolume) take() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	names := slices.Compact(v.replaced)
	v.replaced = nil
	return names
}

func (v *recallVolume) recallAt(s *Store, upMs int64) []string {
	v.take()
	recallDue(s, upMs)
	return v.take()
}

func (v *recallVolume) contents(t *testing.T, dir string) map[string]string {
	entries, err := v.List(dir)
	testutil.Must(t, err)
	contents := map[string]string{}
	for _, e := range entries {
		content, err := vfs.ReadFile(v, filepath.Join(dir, e.Name), 1<<20)
		testutil.Must(t, err)
		contents[e.Name] = string(content)
	}
	return contents
}

func TestRecallReplacesSmallFilesOnceAndChangesNothing(t *testing.T) {
	t.Parallel()
	v := newRecallVolume(t)
	a, b := incarnation(t, v, "/v/a"), incarnation(t, v, "/v/b")
	b.s.dirs[0].OnCephFS = true
	var h history
	p := a.create()
	h.write(t, p, 6)
	h.deleteRecords(t, p, 1)
	a.release(b, 1)
	released := b.s.upMs()
	p = b.adopt(1)
	before := v.contents(t, p.Path())

	if got := v.recallAt(b.s, released+recallDelayMs-1); len(got) > 0 {
		t.Errorf("replaced too early: %v", got)
	}
	want := []string{
		"00000000000000000000.index", "00000000000000000000.kaas-txnindex",
		"00000000000000000000.timeindex", "00000000000000000006.snapshot",
		layout.HandoverName, checkpoint.EpochsName, layout.LogStartName,
	}
	if got := v.recallAt(b.s, math.MaxInt64); !slices.Equal(got, want) {
		t.Errorf("replaced %v, want %v", got, want)
	}
	if got := v.recallAt(b.s, math.MaxInt64); len(got) > 0 {
		t.Errorf("replaced again: %v", got)
	}
	if after := v.contents(t, p.Path()); !maps.Equal(before, after) {
		t.Errorf("the files were %q, and are %q", before, after)
	}

	h.write(t, p, 6)
	b.release(a, 2)
	testutil.Must(t, recallFiles(&p.Log)) // it may come after the partition has left
	h.expect(t, a.adopt(2))
	b.expectQuiet()
}

func TestTakeoverNeedsNoRecall(t *testing.T) {
	t.Parallel()
	v := newRecallVolume(t)
	a, b := incarnation(t, v, "/v/a"), incarnation(t, v, "/v/b")
	b.s.dirs[0].OnCephFS = true
	new(history).write(t, a.create(), 6)
	p, _ := b.takeOver(a.dir(), 1)
	if at := p.recallAtMs.Load(); at != 0 {
		t.Errorf("a recall is planned at %d", at)
	}
}

func TestRecallBesideAppendsAndReleases(t *testing.T) {
	t.Parallel()
	v := memoryVolume(t)
	from, to := incarnation(t, v, "/v/a"), incarnation(t, v, "/v/b")
	var h history
	p := from.create()
	for epoch := int32(1); epoch <= 20; epoch++ {
		failed := make(chan error, 1)
		go func() {
			var err error
			for err == nil && p.Err() == nil {
				err = recallFiles(&p.Log)
			}
			failed <- err
		}()
		h.write(t, p, 7)
		from.release(to, epoch)
		testutil.Must(t, <-failed)
		p = to.adopt(epoch)
		h.expect(t, p)
		from, to = to, from
	}
	from.expectQuiet()
	to.expectQuiet()
}
