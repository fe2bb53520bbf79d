package recovery_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/logtest"
	"kaas/logstore/partition"
)

const (
	swapRecords = 19
	inTheRecord = batch.HeaderBytes + 3 // a position in a batch
)

// swapScene is a killed store whose partition has segments of five batches.
type swapScene struct {
	*logtest.Harness
	t       *testing.T
	dir     string
	written []string
}

func newSwapScene(t *testing.T) *swapScene {
	s := &swapScene{Harness: logtest.Start(t), t: t}
	p := s.Partition("t", func(c *logstore.Config) {
		c.SegmentBytes, c.IndexIntervalBytes, c.RetentionMs = 370, 100, -1
	})
	for i := range int32(swapRecords) {
		value := fmt.Sprint(i)
		logtest.Put(t, p, logtest.Produced(7, 0, i, false, value))
		s.written = append(s.written, value)
	}
	testutil.Must(t, partition.WriteSeals(&p.Log))
	s.dir = p.Path()
	s.Kill()
	return s
}

// values reads the log, whose offsets must be the same as before and all be stable.
func (s *swapScene) values() []string {
	s.t.Helper()
	p := s.Partition("t")
	if p.LogStartOffset() != 0 || p.LastStableOffset() != swapRecords || p.HighWatermark() != swapRecords {
		s.t.Errorf("the log goes from %d to %d, and is stable up to %d",
			p.LogStartOffset(), p.HighWatermark(), p.LastStableOffset())
	}
	return logtest.Values(s.t, p)
}

func (s *swapScene) expectAll() {
	s.t.Helper()
	if got := s.values(); !slices.Equal(got, s.written) {
		s.t.Fatalf("the log holds %v, want %v", got, s.written)
	}
}

func (s *swapScene) glob(pattern string) (paths []string) {
	entries, err := s.Volume.List(s.dir)
	testutil.Must(s.t, err)
	for _, e := range entries {
		if ok, _ := filepath.Match(pattern, e.Name); ok {
			paths = append(paths, filepath.Join(s.dir, e.Name))
		}
	}
	return paths
}

func (s *swapScene) read(base int64, suffix string) []byte {
	return readFile(s.t, s.Harness, layout.SegmentFile(s.dir, base, suffix))
}

func (s *swapScene) write(base int64, suffix string, content []byte) {
	writeFile(s.t, s.Harness, layout.SegmentFile(s.dir, base, suffix), content)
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
	f, err := s.Volume.OpenFile(layout.SegmentFile(s.dir, base, layout.LogSuffix+layout.SwapSuffix), vfs.ReadOnly)
	testutil.Must(s.t, err)
	built, err := logfile.BuildIndex(f, int64(len(log)), base)
	testutil.Must(s.t, err)
	testutil.Must(s.t, f.Close())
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
		"for the active segment": func(s *swapScene) { s.write(swapRecords/5*5, swap, nil) },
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
			s.writeSwap(5, testutil.RepairBatches(log), layout.SwapSuffix)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSwapScene(t)
			plant(s)
			planted := readFile(t, s.Harness, s.glob("*" + swap)[0])
			s.Open()
			s.expectAll()
			s.Restart()
			s.expectAll()
			aside := s.glob("*.swap*")
			if len(aside) != 1 || !bytes.Equal(readFile(t, s.Harness, aside[0]), planted) || strings.Count(s.Logs.String(), aside[0]) != 1 {
				t.Errorf("set aside: %v\n%s", aside, s.Logs)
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
				for _, name := range s.glob(fmt.Sprintf("%020d.*", base)) {
					testutil.Must(t, s.Volume.Remove(name))
				}
			}
			s.writeSwap(0, log, c.indexSuffix)
			s.Open()
			var want []string
			for i := range int64(swapRecords) {
				if i >= 10 || slices.Contains(c.kept, i) {
					want = append(want, fmt.Sprint(i))
				}
			}
			if got := s.values(); !slices.Equal(got, want) || len(s.glob("*.swap*")) > 0 {
				t.Errorf("the log holds %v, want %v\n%s", got, want, s.Logs)
			}
		})
	}
}
