package logstore

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// swapScene is a killed store whose partition has segments of five batches.
type swapScene struct {
	*harness
	t   *testing.T
	dir string
}

func newSwapScene(t *testing.T) *swapScene {
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, memoryVolume(t) })
	s := &swapScene{h, t, loss{}.fill(t, h)}
	h.kill()
	return s
}

func (s *swapScene) read(base int64, suffix string) []byte {
	return contentOf(s.t, s.o.FS, layout.SegmentFile(s.dir, base, suffix))
}

func (s *swapScene) write(base int64, suffix string, content []byte) {
	succeed(s.t, vfs.WriteFileAtomic(s.o.FS, layout.SegmentFile(s.dir, base, suffix), s.dir, content))
}

func (s *swapScene) batches(offsets ...int64) (log []byte) {
	for _, offset := range offsets {
		rest := s.read(offset/5*5, layout.LogSuffix)
		for batch.View(rest).BaseOffset() < offset {
			rest = rest[batch.View(rest).SizeBytes():]
		}
		log = append(log, rest[:batch.View(rest).SizeBytes()]...)
	}
	return log
}

// writeSwap writes a swap file and, as a cleaner does, its time index.
func (s *swapScene) writeSwap(base int64, log []byte, indexSuffix string) {
	s.write(base, layout.LogSuffix+layout.SwapSuffix, log)
	f, err := s.o.FS.OpenFile(layout.SegmentFile(s.dir, base, layout.LogSuffix+layout.SwapSuffix), vfs.ReadOnly)
	succeed(s.t, err)
	built, err := logfile.BuildIndex(f, int64(len(log)), base)
	succeed(s.t, err)
	succeed(s.t, f.Close())
	s.write(base, layout.TimeIndexSuffix+indexSuffix, index.EncodeTimes(built.Times.View()))
}

func TestStraySwapFileReplacesNothing(t *testing.T) {
	t.Parallel()
	const swap = layout.LogSuffix + layout.SwapSuffix
	for name, plant := range map[string]func(*swapScene){
		"empty":                  func(s *swapScene) { s.writeSwap(5, nil, layout.SwapSuffix) },
		"short":                  func(s *swapScene) { s.writeSwap(5, s.batches(5), layout.SwapSuffix) },
		"a later range":          func(s *swapScene) { s.write(0, swap, s.read(5, layout.LogSuffix)) },
		"the last batch":         func(s *swapScene) { s.write(5, swap, s.batches(9)) },
		"inside a segment":       func(s *swapScene) { s.writeSwap(2, s.batches(2, 9), layout.SwapSuffix) },
		"no log inside":          func(s *swapScene) { s.write(2, swap, []byte("notes")) },
		"for the active segment": func(s *swapScene) { s.write(lossRecords/5*5, swap, nil) },
		"beyond the end":         func(s *swapScene) { s.write(1000, swap, s.batches(9)) },
		"a later range with its index": func(s *swapScene) {
			s.write(0, swap, s.read(5, layout.LogSuffix))
			s.write(0, layout.TimeIndexSuffix+layout.SwapSuffix, s.read(5, layout.TimeIndexSuffix))
		},
		"damaged": func(s *swapScene) {
			log := s.batches(5, 9)
			log[inTheRecord] ^= 1
			s.writeSwap(5, log, layout.SwapSuffix)
		},
		"other records": func(s *swapScene) {
			log := s.batches(9)
			log[inTheRecord] ^= 1
			s.writeSwap(5, fixCRC(log), layout.SwapSuffix)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSwapScene(t)
			plant(s)
			planted := contentOf(t, s.o.FS, filesMatching(t, s.o.FS, s.dir, "*"+swap)[0])
			s.open()
			succeed(t, loss{}.check(t, s.partition("t"), nil))
			s.restart()
			succeed(t, loss{}.check(t, s.partition("t"), nil))
			aside := filesMatching(t, s.o.FS, s.dir, "*.swap*")
			if len(aside) != 1 || !bytes.Equal(contentOf(t, s.o.FS, aside[0]), planted) || strings.Count(s.logs.String(), aside[0]) != 1 {
				t.Errorf("set aside: %v\n%s", aside, s.logs)
			}
		})
	}
}

// Kafka's cleaner renames the log before its indexes, and may drop the last batches or all.
func TestInterruptedCompactionsAreFinished(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kept, gone  []int64
		indexSuffix string
	}{
		"nothing removed":             {[]int64{3, 9}, nil, layout.SwapSuffix},
		"only later records are left": {[]int64{9}, nil, layout.SwapSuffix},
		"one removed":                 {[]int64{9}, []int64{0}, layout.SwapSuffix},
		"indexes renamed":             {[]int64{3, 9}, []int64{0, 5}, ""},
		"Kafka, indexes not renamed":  {[]int64{3, 9}, nil, layout.CleanedSuffix},
		"Kafka, short":                {[]int64{3, 7}, []int64{0}, layout.SwapSuffix},
		"Kafka, empty":                {nil, []int64{0, 5}, layout.SwapSuffix},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSwapScene(t)
			log := s.batches(c.kept...)
			for _, base := range c.gone {
				removeMatching(t, s.o.FS, s.dir, fmt.Sprintf("%020d.*", base))
			}
			s.writeSwap(0, log, c.indexSuffix)
			s.open()
			var want []string
			for i := range int64(lossRecords) {
				if i >= 10 || slices.Contains(c.kept, i) {
					want = append(want, fmt.Sprint(i))
				}
			}
			if got := values(t, s.partition("t"), 0, ReadCommitted); !slices.Equal(got, want) || len(filesMatching(t, s.o.FS, s.dir, "*.swap*")) > 0 {
				t.Errorf("the log holds %v, want %v\n%s", got, want, s.logs)
			}
		})
	}
}

func TestTakeoverSetsAStraySwapFileAside(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a, b, c := incarnation(t, m, "/v/a"), incarnation(t, m, "/v/b"), incarnation(t, m, "/v/c")
	var h history
	old := a.create()
	h.write(t, old, 60)
	segments := old.Segments().All
	later := contentOf(t, m, segments[1].Path(layout.LogSuffix))
	succeed(t, vfs.WriteFileAtomic(m, segments[0].Path(layout.LogSuffix+layout.SwapSuffix), old.Path(), later))
	p, _ := b.takeOver(a.dir(), 1)
	h.expect(t, p)
	p, _ = c.takeOver(b.dir(), 2)
	h.expect(t, p)
	if aside := filesOf(t, m, p.Path(), layout.DamagedSuffix); len(aside) != 1 || !strings.Contains(b.logs.String(), "stray swap file") {
		t.Errorf("set aside: %v\n%s", aside, b.logs)
	}
}
