package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
)

// The log of these tests has batches of one record, and five of them in a segment.
var (
	payment      = records("amount=100" + strings.Repeat(".", 100))
	paymentBytes = int64(len(payment))
)

func fivePayments(c *Config) { c.SegmentBytes = int32(5 * paymentBytes) }

func writePayments(t *testing.T, p *Partition, count int) {
	t.Helper()
	for range count {
		await(t, p, put(t, p, bytes.Clone(payment)).LastOffset+1)
	}
	testutil.Must(t, partition.WriteSeals(&p.Log))
}

// flipBits changes the byte at a position of a segment. A second call undoes that.
func flipBits(t *testing.T, p *Partition, base, at int64) {
	t.Helper()
	f, err := p.store.options.FS.OpenFile(layout.SegmentFile(p.Path(), base, layout.LogSuffix), 0)
	testutil.Must(t, err)
	b := make([]byte, 1)
	_, err = f.ReadAt(b, at)
	testutil.Must(t, err)
	b[0] ^= 0x48
	_, err = f.WriteAt(b, at)
	testutil.Must(t, errors.Join(err, f.Datasync(), f.Close()))
}

// mustRefuseOnly reads from each offset. All that is returned must be intact, and begin there.
func mustRefuseOnly(t *testing.T, p *Partition, want ...int64) {
	t.Helper()
	for _, maxBytes := range []int{1, int(5 * paymentBytes / 2), 1 << 20} {
		var refused []int64
		for offset := p.LogStartOffset(); offset < p.HighWatermark(); offset++ {
			s, err := readNoWait(p, offset, maxBytes, true, ReadUncommitted)
			if errors.Is(err, ErrWouldBlock) {
				s, err = readAt(p, offset, maxBytes, true, ReadUncommitted)
			}
			if errors.Is(err, ErrCorruptMessage) {
				refused = append(refused, offset)
				continue
			}
			testutil.Must(t, err)
			rest := make([]byte, s.Len)
			testutil.Must(t, s.CopyTo(rest))
			s.Release()
			for next := offset; next == offset || len(rest) > 0; next++ {
				var v batch.View
				v, rest, err = batch.Next(rest)
				if err != nil || v.Validate() != nil || v.BaseOffset() != next || v.PartitionLeaderEpoch() != 0 {
					t.Fatalf("a read at %d has a bad batch in the place of offset %d: %v", offset, next, err)
				}
			}
		}
		if !slices.Equal(refused, want) {
			t.Fatalf("reads of %d bytes are refused at %v, want %v", maxBytes, refused, want)
		}
	}
}

func hasDamageFile(p *Partition) bool {
	_, err := p.store.options.FS.Stat(filepath.Join(p.Path(), recovery.DamageName))
	return err == nil
}

func TestKnownDamageIsNotServed(t *testing.T) {
	t.Parallel()
	fields := map[string]int64{"base offset": 7, "length": 10, "leader epoch": 15, "magic": 16, "record": 75}
	for field, at := range fields {
		t.Run(field, func(t *testing.T) {
			t.Parallel()
			files := memoryVolume(t)
			h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/a", "/b"}, files })
			p := h.partition("t", fivePayments)
			writePayments(t, p, 17)
			flipBits(t, p, 5, paymentBytes+at)
			flipBits(t, p, 5, 3*paymentBytes+75)
			p.InspectDamage(t.Context(), 6, 7)
			check := func(offsets ...int64) {
				t.Helper()
				p = h.partition("t", fivePayments)
				mustRefuseOnly(t, p, offsets...)
				want := int64(min(len(offsets), 1))
				testutil.Await(t, fmt.Sprint("the gauge is ", want), func() bool {
					return h.s.Counters().ScrubDamagedSegments.Load() == want
				})
				if hasDamageFile(p) != (want > 0) {
					t.Errorf("the file exists: %t", hasDamageFile(p))
				}
			}
			check(6, 8)
			p.Files().CloseIdle(false)
			p.Files().CloseIdle(false)
			check(6, 8)
			other := map[string]string{"/a": "/b", "/b": "/a"}[p.Dir().Path]
			testutil.Must(t, h.s.MoveTo("t", 0, other))
			testutil.Await(t, "the move", func() bool { return p.Dir().Path == other })
			check(6, 8)
			h.crash()
			check(6, 8)

			flipBits(t, p, 5, paymentBytes+at)
			h.restart()
			check(8)
			flipBits(t, p, 5, 3*paymentBytes+75)
			h.restart()
			check()
		})
	}
}

func TestKnownDamageOfTheActiveSegment(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("t", fivePayments)
	writePayments(t, p, 3)
	h.restart()
	p = h.partition("t", fivePayments)
	flipBits(t, p, 0, paymentBytes+75)
	p.InspectDamage(t.Context(), 1, 2)
	mustRefuseOnly(t, p, 1)
	writePayments(t, p, 4)
	mustRefuseOnly(t, p, 1)
	h.restart()
	p = h.partition("t", fivePayments)
	mustRefuseOnly(t, p, 1)

	_, err := p.DeleteRecords(5)
	testutil.Must(t, err)
	testutil.Await(t, "the end of the alarm", func() bool { return h.s.Counters().ScrubDamagedSegments.Load() == 0 })
	h.restart()
	if hasDamageFile(h.partition("t", fivePayments)) {
		t.Error("the file outlives the segment")
	}
}

func TestKnownDamageOutlivesATakeover(t *testing.T) {
	t.Parallel()
	files := memoryVolume(t)
	a, b, c := incarnation(t, files, "/v/a"), incarnation(t, files, "/v/b"), incarnation(t, files, "/v/c")
	p := a.create()
	settings := DefaultConfig()
	fivePayments(&settings)
	p.SetConfig(settings)
	writePayments(t, p, 12)
	flipBits(t, p, 0, 75)
	p.InspectDamage(t.Context(), 0, 1)
	a.kill()
	p, _ = b.takeOver(a.dir(), 1)
	mustRefuseOnly(t, p, 0)
	b.release(c, 2)
	mustRefuseOnly(t, c.adopt(2), 0)
}

func TestCompactionReportsDamage(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.Cleaner = byHand })
	p := h.partition("t", fivePayments, func(c *Config) { c.CleanupDelete = false })
	writePayments(t, p, 17)
	settings := *p.Config()
	settings.CleanupCompact = true
	p.SetConfig(settings)
	flipBits(t, p, 5, 4*paymentBytes+75)
	if err := tryClean(t, p); !errors.Is(err, batch.ErrCorrupt) {
		t.Fatalf("the round ends with %v", err)
	}
	mustRefuseOnly(t, p, 9)
}

func TestRecoveryReportsDamage(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("t", fivePayments)
	writePayments(t, p, 12)
	h.stop()
	flipBits(t, p, 0, 4*paymentBytes+16)
	h.open()
	mustRefuseOnly(t, h.partition("t", fivePayments), 4)
}

func TestDamageFileFormat1(t *testing.T) {
	t.Parallel()
	golden, err := os.ReadFile("testdata/" + recovery.DamageName)
	testutil.Must(t, err)
	h := start(t)
	p := h.partition("t", fivePayments)
	writePayments(t, p, 7)
	h.stop()
	flipBits(t, p, 0, 2*paymentBytes+75)
	name := filepath.Join(p.Path(), recovery.DamageName)
	testutil.Must(t, os.WriteFile(name, golden, 0o600))
	h.open()
	mustRefuseOnly(t, h.partition("t", fivePayments), 2)
	written, err := vfs.ReadFile(vfs.OS, name, 1<<20)
	if err != nil || !bytes.Equal(written, golden) {
		t.Errorf("the file is %q: %v", written, err)
	}

	h.stop()
	testutil.Must(t, os.WriteFile(name, golden[:20], 0o600))
	h.open()
	if !strings.Contains(h.logs.String(), "the list of damaged batches cannot be read") {
		t.Errorf("a damaged file is not reported: %s", h.logs)
	}
}
