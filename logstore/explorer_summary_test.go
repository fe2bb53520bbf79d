package logstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/journal"
)

func withSummaries(o *Options) { o.JournalBytes, o.summariesEveryBytes = smallJournal, smallJournal }

// mixedLog gets batches of several producers, with transactions, leader epochs and timestamps in no order.
type mixedLog struct {
	h         *harness
	rng       *rand.Rand
	sequences [4]int32
	open      [4]bool
	acked     atomic.Int64
}

func (m *mixedLog) partition() *Partition {
	return m.h.partition("t", func(c *Config) { c.IndexIntervalBytes, c.RetentionMs = 100, -1 })
}

func (m *mixedLog) produce(count int) {
	p := m.partition()
	for range count {
		id := m.rng.IntN(len(m.open))
		o := AppendOptions{AwaitsCommit: true, LeaderEpoch: int32(p.LogEndOffset() / 7)}
		if m.open[id] && m.rng.IntN(2) == 0 {
			o.Origin = OriginCoordinator
			putWith(m.h.t, p, batch.EndTxnMarker(nil, int64(id), 0, m.rng.IntN(3) == 0, 1, 1000), o)
			m.open[id] = false
		} else {
			b := batch.Builder{HasProducer: true, ProducerID: int64(id), BaseSequence: m.sequences[id], Transactional: id > 0}
			b.Append(1000+10*p.LogEndOffset()+m.rng.Int64N(100), nil, fmt.Append(nil, p.LogEndOffset()))
			putWith(m.h.t, p, build(&b), o)
			m.sequences[id]++
			m.open[id] = id > 0
		}
		m.acked.Store(p.LogEndOffset())
		awaitWriteBack(m.h.t, m.h.s.dirs[0].Commits)
	}
}

// describeLog is all that clients can learn of a log.
func describeLog(t *testing.T, p *Partition) string {
	end := p.HighWatermark()
	lines := []string{fmt.Sprint(end, p.LastStableOffset(), abortedOf(t, p, 0, end), values(t, p, 0, ReadUncommitted))}
	for _, producer := range p.Producers().List() {
		producer.LastTimestampMs = 0 // a replay takes the time of the start
		lines = append(lines, fmt.Sprintf("%+v", producer))
	}
	for epoch := range p.LeaderEpoch() + 1 {
		lines = append(lines, fmt.Sprint(p.Epochs().EndOffset(epoch)))
	}
	for offset := range end {
		found, ok, err := p.Reader().OffsetForTimestamp(t.Context(), 1000+10*offset, ReadUncommitted)
		slice, readErr := readAt(p, offset, 1, true, ReadUncommitted)
		lines = append(lines, fmt.Sprint(offset, found, ok, errors.Join(err, readErr), content(t, &slice)))
		slice.Release()
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// startAndDescribe returns the log that a start finds, and how many bytes that scans.
func startAndDescribe(t *testing.T, m *vfs.Mem, acked int64) (log string, scannedBytes int64, err error) {
	said := new(logBuffer)
	o := Options{Dirs: []string{"/data"}, FS: m, Cleaner: byHand, ProbeIntervalMs: -1, Logger: slog.New(slog.NewTextHandler(said, nil))}
	withSummaries(&o)
	s, err := Open(context.Background(), o)
	if err != nil {
		return "", 0, err
	}
	defer func() { err = errors.Join(err, s.Close(context.Background())) }()
	p := s.Get("t", 0)
	if p == nil || p.HighWatermark() < acked {
		return "", 0, fmt.Errorf("%d records were acknowledged:\n%s", acked, said)
	}
	return describeLog(t, p), s.Counters().RecoveredBytes.Load(), nil
}

// exploreSummaries: at each crash point, a start finds the same log with the summaries as without.
func exploreSummaries(t *testing.T, x *explorer) {
	m := &mixedLog{h: x.start("/data"), rng: rand.New(rand.NewPCG(x.rng.Uint64(), 1))}
	withSummaries(&m.h.o)
	m.h.restart()
	m.h.makeJournals()
	var acked int64
	shortened := 0
	x.mark = func() { acked = m.acked.Load() }
	x.check = func(clone *vfs.Mem) error {
		without, err := clone.CloneCached()
		if err != nil {
			return err
		}
		defer without.Close()
		removeErr := journal.RemoveSummaries(without, "/data")
		want, wholeBytes, wantErr := startAndDescribe(t, without, acked)
		got, scannedBytes, err := startAndDescribe(t, clone, acked)
		if err := errors.Join(removeErr, wantErr, err); err != nil {
			return err
		}
		if scannedBytes < wholeBytes {
			shortened++
		}
		if got != want {
			return fmt.Errorf("with summaries:\n%s\nwithout:\n%s", got, want)
		}
		return nil
	}
	m.produce(16)
	x.armed.Store(true)
	m.produce(8)
	m.h.s.checkpoint()
	m.produce(12)
	m.h.crash()
	m.produce(8)
	x.step("the end")
	x.disarm()
	if shortened == 0 {
		t.Error("no start has used a summary")
	}
}

// countReads counts the bytes that are read from .log files.
type countReads struct {
	vfs.FS
	bytes *atomic.Int64
}

type countedFile struct {
	vfs.File
	bytes *atomic.Int64
}

func (c countReads) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return countedFile{f, c.bytes}, nil
}

func (f countedFile) ReadAt(p []byte, at int64) (int, error) {
	f.bytes.Add(int64(len(p)))
	return f.File.ReadAt(p, at)
}

func TestStartReadsLittleOfALongSegment(t *testing.T) {
	t.Parallel()
	const count, valueBytes = 500, 1000
	h := recorded(t, recordingVolume(t), nil, withSummaries)
	value := strings.Repeat("v", valueBytes)
	put(t, h.partition("t"), produced(8, 0, 0, false, "silent since"))
	for i := range int32(count) {
		put(t, h.partition("t"), produced(7, 0, i, false, value))
		awaitWriteBack(t, h.s.dirs[0].Commits)
	}
	h.kill()
	var read atomic.Int64
	h.o.FS = countReads{h.o.FS, &read}
	h.open()
	if read.Load() > count*valueBytes/4 {
		t.Errorf("the start has read %d bytes of %d", read.Load(), count*valueBytes)
	}
	h.restart() // the stop must write a snapshot of what only the summary knew
	if r := put(t, h.partition("t"), produced(8, 0, 0, false, "silent since")); !r.Duplicate {
		t.Errorf("a retry: %+v", r)
	}
	if _, err := h.o.FS.Stat("/data/" + journal.SummariesName); err == nil {
		t.Error("the summaries have outlived their journal")
	}
}

// The new log has the same topic id, and its batches have the same offsets and positions.
func TestSummaryOfADeletedLogIsNotUsed(t *testing.T) {
	t.Parallel()
	h := recorded(t, recordingVolume(t), nil, withSummaries)
	fill := func(id int64) {
		for i := range int32(20) {
			put(t, h.partition("t"), produced(id, 0, i, false, "v"))
			awaitWriteBack(t, h.s.dirs[0].Commits)
		}
	}
	fill(7)
	h.s.dirs[0].Commits.Hurry() // no further summaries are written
	succeed(t, h.s.Delete("t", 0))
	fill(8)
	h.crash()
	if ids := slices.Collect(h.partition("t").Producers().IDs()); !slices.Equal(ids, []int64{8}) {
		t.Errorf("producers %v", ids)
	}
}

func TestDamagedSummariesAreIgnored(t *testing.T) {
	t.Parallel()
	volume := recordingVolume(t)
	m := &mixedLog{h: recorded(t, volume, nil, withSummaries), rng: rand.New(rand.NewPCG(testutil.Seed(t), 1))}
	m.produce(20)
	want := values(t, m.partition(), 0, ReadUncommitted)
	m.h.kill()
	name := "/data/" + journal.SummariesName
	b, err := vfs.ReadFile(volume, name, 1<<20)
	succeed(t, err)
	b[len(b)/2] ^= 1
	succeed(t, vfs.WriteFileAtomic(volume, name, "/data", b))
	m.h.open()
	expect(t, m.partition(), want...)
	if !strings.Contains(m.h.logs.String(), "summaries ignored") {
		t.Error(m.h.logs)
	}
}

// The transaction index is synced with its log, so a summary can be ahead of it.
func TestSummaryHasTheUnsyncedAbortedTransactions(t *testing.T) {
	t.Parallel()
	volume := recordingVolume(t)
	h := recorded(t, volume, nil, withSummaries)
	p := h.partition("t")
	for id := range int64(2) {
		p.Files().Sync()
		put(t, p, produced(id, 0, 0, true, "aborted"))
		endTxn(t, p, id, 0, false)
	}
	awaitWriteBack(t, h.s.dirs[0].Commits)
	_, err := h.s.writeSummaries(h.s.dirs[0])
	succeed(t, err)
	cut, err := volume.Clone(nil)
	succeed(t, err)
	defer cut.Close()
	got, _, err := startAndDescribe(t, cut, p.HighWatermark())
	if want := describeLog(t, p); got != want || err != nil {
		t.Errorf("%v; got\n%s\nwant\n%s", err, got, want)
	}
}
