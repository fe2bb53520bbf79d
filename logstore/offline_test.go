package logstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/clock"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/partition"
)

func firstLog(p *Partition) string { return layout.SegmentFile(p.Path(), 0, layout.LogSuffix) }

// losingLog has one record of each kind in losingRecords. It leaves recoveries to the test.
type losingLog struct {
	*harness
	mem *vfs.Mem
	p   *Partition
}

var losingRecords = []string{"below the recovery point", "synced", "journaled", severalBlocks}

func newLosingLog(t *testing.T, network bool) *losingLog {
	l := &losingLog{mem: recordingVolume(t)}
	makeDataDir(t, l.mem)
	l.harness = journaled(t, nil, func(o *Options) {
		o.FS, o.ReopenIntervalMs = l.mem, 3_600_000
		if network {
			o.FS = networkMem{l.mem}
		}
	})
	l.p = l.partition("a")
	put(t, l.p, records(losingRecords[0]))
	l.s.checkpoint()
	put(t, l.p, records(losingRecords[1]))
	l.p.Files().Sync()
	put(t, l.p, records(losingRecords[2]))
	put(t, l.p, records(losingRecords[3]))
	return l
}

func (l *losingLog) loseWrites() {
	testutil.Must(l.t, l.mem.FailWriteBack(firstLog(l.p), unix.ENOSPC))
}

func (l *losingLog) failSync() {
	l.loseWrites()
	l.p.Files().Sync()
	if l.p.Err() == nil {
		l.t.Fatal("the sync succeeded")
	}
}

// replace gives a file other content, in place.
func (l *losingLog) replace(name string, content []byte) {
	f, err := l.mem.OpenFile(name, vfs.Truncate)
	testutil.Must(l.t, err)
	testutil.Must(l.t, errors.Join(f.WriteSync(content, 0), f.Close()))
}

func (l *losingLog) contentOf(name string) []byte {
	content, err := vfs.ReadFile(l.mem, name, 1<<30)
	testutil.Must(l.t, err)
	return content
}

func (l *losingLog) expectWholeAfterRecovery(t *testing.T) {
	t.Helper()
	succeed(t, l.p.recoverInPlace())
	expect(t, l.p, losingRecords...)
	l.stop()
	expectOfSynced(t, l.mem, "a", losingRecords...)
}

func TestOfflineLogServesOnlyIntactBatches(t *testing.T) {
	t.Parallel()
	for _, network := range []bool{false, true} {
		l := newLosingLog(t, network)
		cached := l.contentOf(firstLog(l.p))
		l.failSync()
		clear(cached[4096:]) // the last batch keeps its header
		l.replace(firstLog(l.p), cached)
		for offset := range int64(3) {
			s, err := readAt(l.p, offset, 1<<20, true, ReadUncommitted)
			succeed(t, err)
			l.replace(firstLog(l.p), cached[:len(records(losingRecords[0]))]) // before it is sent
			if n, _, err := logfile.ValidPrefix(content(t, &s), offset, 4); n == 0 || err != nil {
				t.Fatalf("from offset %d: %d intact bytes, %v", offset, n, err)
			}
			s.Release()
			l.replace(firstLog(l.p), cached)
		}
		_, err := readAt(l.p, 3, 1<<20, true, ReadUncommitted)
		if !errors.Is(err, ErrStorage) || errors.Is(err, ErrCorruptMessage) {
			t.Errorf("a read of zeros: %v", err)
		}
		if _, _, err := l.p.Reader().MaxTimestamp(t.Context(), ReadUncommitted); !errors.Is(err, ErrStorage) {
			t.Errorf("a lookup among zeros: %v", err)
		}
		l.expectWholeAfterRecovery(t)
	}
}

func TestColdReadFindsAFailedWriteBack(t *testing.T) {
	t.Parallel()
	for _, sliced := range []bool{false, true} {
		l := newLosingLog(t, false)
		s, err := readAt(l.p, 0, 1<<20, true, ReadUncommitted)
		succeed(t, err)
		l.loseWrites()
		l.p.Segments().Active().Missed()
		if sliced {
			err = s.Load()
		} else {
			_, err = readAt(l.p, 3, 1<<20, true, ReadUncommitted)
		}
		if !errors.Is(err, ErrStorage) {
			t.Fatalf("a read of zeros: %v", err)
		}
		s.Release()
		l.expectWholeAfterRecovery(t)
	}
}

func TestErrorOfAReadersCloseTakesAnIdleLogOffline(t *testing.T) {
	t.Parallel()
	for _, network := range []bool{false, true} { // a volume of unknown type may be on the network too
		l := newLosingLog(t, network)
		l.loseWrites()
		f, err := l.p.Segments().Active().OpenAgain()
		succeed(t, err)
		if f.Close() == nil {
			t.Fatal("the close has not got the error")
		}
		testutil.Eventually(t, func() error {
			if l.p.Err() == nil {
				return errors.New("the log is online")
			}
			return nil
		})
		l.expectWholeAfterRecovery(t)
	}
}

func TestRecoveryWaitsForDescriptorsOnlyOnANetworkVolume(t *testing.T) {
	t.Parallel()
	for _, network := range []bool{false, true} {
		l := newLosingLog(t, network)
		s, err := readAt(l.p, 0, 1, true, ReadUncommitted)
		succeed(t, err)
		l.failSync()
		if err := l.p.recoverInPlace(); (err != nil) != network {
			t.Fatalf("network %v, a recovery beside a reader: %v", network, err)
		}
		if !strings.Contains(string(content(t, &s)), losingRecords[0]) {
			t.Error("the reader has lost its bytes")
		}
		s.Release()
		if network {
			succeed(t, l.p.recoverInPlace())
			if n := l.mem.Descriptors(firstLog(l.p)); n != 0 {
				t.Errorf("%d descriptors are open", n)
			}
		}
		expect(t, l.p, losingRecords...)
	}
}

func TestReadersDoNotKeepAStickyError(t *testing.T) {
	t.Parallel()
	l := newLosingLog(t, true)
	var full atomic.Bool
	full.Store(true)
	l.mem.SetWriteBehind(vfs.WriteBehind{Sticky: true, Refuse: func(string) error {
		if full.Load() {
			return unix.ENOSPC
		}
		return nil
	}})
	l.failSync()
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for offset := range int64(2) {
		readers.Go(func() {
			for clock.Sleep(ctx, 10*time.Microsecond) {
				s, err := readAt(l.p, offset, 1, true, ReadUncommitted)
				if err != nil || s.Len == 0 {
					t.Errorf("offset %d: %d bytes, %v", offset, s.Len, err)
					return
				}
				s.Release()
			}
		})
	}
	for range 50 {
		if l.p.recoverInPlace() == nil {
			t.Fatal("recovered on a full volume")
		}
	}
	full.Store(false)
	testutil.Eventually(t, l.p.recoverInPlace)
	expect(t, l.p, losingRecords...)
}

// A volume that has just failed shows less than it has, until it is well again.
func TestRecoveryInPlaceGivesUpNoAcknowledgedRecord(t *testing.T) {
	t.Parallel()
	first := len(records(losingRecords[0]))
	second := first + len(records(losingRecords[1]))
	for name, c := range map[string]struct {
		file   string
		change func([]byte) []byte
	}{
		"the log ends before the entries": {"", func(b []byte) []byte { return b[:first] }},
		"a synced batch reads as zeros": {"", func(b []byte) []byte {
			clear(b[first:second])
			return b
		}},
		"the journal ends early": {"/data/" + journal.Names[0], func(b []byte) []byte {
			clear(b[bytes.Index(b, []byte(severalBlocks)):])
			return b
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLosingLog(t, true)
			file := cmp.Or(c.file, firstLog(l.p))
			right := l.contentOf(file)
			l.failSync()
			l.replace(file, c.change(l.contentOf(file)))
			for range 2 {
				if err := l.p.recoverInPlace(); err == nil || !strings.Contains(err.Error(), "acknowledged offsets") {
					t.Fatalf("%v\n%s", err, l.logs)
				}
			}
			l.replace(file, right)
			l.expectWholeAfterRecovery(t)
		})
	}
}

func TestReplayDoesNotAskForTheSizeAfterItsWrites(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		l := newLosingLog(t, true)
		l.failSync()
		synced := len(records(losingRecords[0])) + len(records(losingRecords[1]))
		l.replace(firstLog(l.p), l.contentOf(firstLog(l.p))[:synced])
		l.mem.SetWriteBehind(vfs.WriteBehind{StaleSize: true})
		if restart {
			l.crash()
		} else {
			succeed(t, l.p.recoverInPlace())
		}
		expect(t, l.partition("a"), losingRecords...)
	}
}

func TestHalfCreatedFilesAreReplaced(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{layout.LogSuffix, layout.TxnIndexSuffix, layout.IndexSuffix, "checkpoint.tmp"} {
		t.Run(suffix, func(t *testing.T) {
			t.Parallel()
			m := recordingVolume(t)
			makeDataDir(t, m)
			var full atomic.Bool
			volume := networkMem{&vfs.Faulty{FS: m, Before: func(op vfs.Op) error {
				if op.Kind == vfs.OpCreate && strings.HasSuffix(op.Name, suffix) && full.Swap(false) {
					return errors.Join(unix.ENOSPC, m.HalfCreate(op.Name))
				}
				return nil
			}}}
			h := journaled(t, nil, func(o *Options) { o.FS, o.ReopenIntervalMs = volume, 1 })
			p := h.partition("a", func(c *Config) { c.SegmentBytes = 1000 })
			send := func(b []byte, origin Origin) error {
				r, err := p.AppendRecords(b, AppendOptions{Origin: origin, AwaitsCommit: true})
				if err != nil {
					return err
				}
				return awaitAppend(p, r)
			}
			large := strings.Repeat("v", 500)
			put(t, p, produced(7, 0, 0, true, large))
			full.Store(true)
			if err := send(records(large), OriginClient); (err != nil) != (suffix == layout.LogSuffix) {
				t.Fatalf("the roll: %v", err)
			}
			testutil.Eventually(t, func() error { // it would fit into the first segment
				return send(batch.EndTxnMarker(nil, 7, 0, false, 1, 1000), OriginCoordinator)
			})
			end := p.HighWatermark()
			testutil.Eventually(t, func() error {
				if p.Synced() < p.DurableOffset() {
					p.Files().Sync()
				}
				_, err := partition.AdvanceRecoveryPoint(&p.Log)
				return errors.Join(err, h.s.writeCheckpoints(p.logDir(), nil))
			})
			h.crash()
			if full.Load() || h.partition("a").LogEndOffset() != end || h.s.dirs[0].Losses.Gaps.Load() > 0 {
				t.Errorf("no creation has failed, or records are lost:\n%s", h.logs)
			}
		})
	}
}
