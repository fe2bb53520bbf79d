package logstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

var (
	acksAll = AppendOptions{AwaitsCommit: true}
	// acksOne also stands for acks=0, whose appends the store cannot tell from these.
	acksOne = AppendOptions{}
)

// ledgerKeys is how many keys the records of a ledger take in turn.
const ledgerKeys = 3

// ledger is the table of docs/durability.md as a model: it knows what the clients of some logs were
// told, and so what a killed process and a power failure must leave. A value begins with its offset.
type ledger struct {
	t    *testing.T
	x    *explorer
	h    *harness
	dirs []string
	logs []*ledgerLog
	// onlyInJournal counts the killed states in which a file lacked acknowledged records.
	onlyInJournal atomic.Int64
	// arm begins the crash points after the first commit. Deep ones take so long that later records
	// may all be written before they are acknowledged.
	arm sync.Once
	// resumes gives the starts after a crash a journal too.
	resumes bool
	// lostPages says that the page cache has bytes of the log a that no sync writes.
	lostPages bool
}

type ledgerLog struct {
	*ledger
	topic  string
	config Config
	p      atomic.Pointer[Partition]

	relaxed, compacted atomic.Bool
	// Offsets below told outlive the process, and those below safe a power failure.
	tried, told, safe atomic.Int64
	// Offsets below mayStart may have been deleted.
	mayStart atomic.Int64

	toldAtCrash, safeAtCrash int64 // guarded by explorer.mu
}

// newLedger returns two empty logs with large segments.
func newLedger(t *testing.T, x *explorer, moreDirs ...string) (a, b *ledgerLog) {
	t.Helper()
	l := &ledger{t: t, x: x, dirs: append([]string{"/data"}, moreDirs...)}
	for _, dir := range moreDirs {
		succeed(t, x.m.MkdirAll(dir))
	}
	succeed(t, x.m.SyncDir("/"))
	x.mark, x.check = l.note, l.check
	l.h = x.start(l.dirs...)
	c := DefaultConfig()
	c.SegmentBytes, c.IndexIntervalBytes, c.FileDeleteDelayMs, c.RetentionMs = 1<<20, 100, 0, -1
	l.logs = []*ledgerLog{{ledger: l, topic: "a", config: c}, {ledger: l, topic: "b", config: c}}
	l.openLogs()
	t.Cleanup(func() {
		x.disarm()
		x.fault.Store(nil)
		t.Logf("%d times acknowledged records were only in the journal", l.onlyInJournal.Load())
		if met := l.onlyInJournal.Load() > 0; met != x.journal {
			t.Errorf("records only in the journal: %v, with a journal: %v", met, x.journal)
		}
	})
	return l.logs[0], l.logs[1]
}

func (l *ledger) openLogs() {
	for _, g := range l.logs {
		g.p.Store(l.h.partition(g.topic, func(c *Config) { *c = g.config }))
	}
}

func (g *ledgerLog) configure(change func(*Config)) {
	change(&g.config)
	g.compacted.Store(g.config.CleanupCompact)
	if g.config.FlushMessages > 1 {
		g.relaxed.Store(true)
	}
	g.p.Load().SetConfig(g.config)
}

// record is the next batch of a log.
func (g *ledgerLog) record(b batch.Builder, paddingBytes int) []byte {
	offset := g.p.Load().LogEndOffset()
	value := fmt.Append(nil, offset, ":", strings.Repeat("x", paddingBytes))
	b.Append(1000, fmt.Append(nil, offset%ledgerKeys), value)
	return build(&b)
}

func (g *ledgerLog) small() []byte { return g.record(batch.Builder{}, 0) }

func (g *ledgerLog) try(records []byte, o AppendOptions) (AppendResult, error) {
	p := g.p.Load()
	g.tried.Store(max(g.tried.Load(), p.LogEndOffset()+1))
	r, err := p.AppendRecords(records, o)
	if err == nil && !o.AwaitsCommit {
		g.told.Store(r.LastOffset + 1)
	}
	return r, err
}

// send appends without waiting for the commit.
func (g *ledgerLog) send(records []byte, o AppendOptions) {
	g.t.Helper()
	_, err := g.try(records, o)
	succeed(g.t, err)
	g.x.step("the commit of an append to " + g.topic)
}

// commit waits until all that was sent is acknowledged, and reads it.
func (g *ledgerLog) commit() {
	g.t.Helper()
	p := g.p.Load()
	end := p.LogEndOffset()
	await(g.t, p, end)
	g.told.Store(end)
	if g.config.FlushMessages <= 1 {
		g.safe.Store(end)
		g.relaxed.Store(false)
	}
	g.arm.Do(func() { g.x.armed.Store(true) })
	g.x.step("a read of " + g.topic)
	g.read()
}

func (g *ledgerLog) read() {
	g.t.Helper()
	succeed(g.t, g.verify(g.p.Load(), g.told.Load()))
}

// produce has small records acknowledged one by one, with acks=all.
func (g *ledgerLog) produce(count int) {
	g.t.Helper()
	for range count {
		_, err := g.try(g.small(), acksAll)
		succeed(g.t, err)
		g.commit()
	}
}

// note takes all that a reader could have seen for seen.
func (l *ledger) note() {
	for _, g := range l.logs {
		wasRelaxed := g.relaxed.Load()
		seen := g.p.Load().HighWatermark()
		g.toldAtCrash = max(g.toldAtCrash, g.told.Load(), seen)
		g.safeAtCrash = max(g.safeAtCrash, g.safe.Load())
		if !wasRelaxed && !g.relaxed.Load() {
			g.safeAtCrash = max(g.safeAtCrash, seen)
		}
	}
}

func (l *ledger) check(clone *vfs.Mem) error {
	if !l.x.killed {
		return l.recover(clone, false, l.goesOn)
	}
	lagging := false
	for _, g := range l.logs {
		end, err := g.endOfFiles(clone)
		if err != nil {
			return err
		}
		lagging = lagging || end < g.toldAtCrash
	}
	// Every other start that has to extend a file finds the volume full. Lost pages need space
	// for a copy.
	var full atomic.Bool
	full.Store(lagging && l.onlyInJournal.Add(1)%2 == 0 && !l.lostPages)
	return l.recover(&vfs.Faulty{FS: clone, Before: refuseGrowth(clone, full.Load)}, true, func(s *Store) error {
		defer full.Store(false)
		// What a start serves is durable, although it came from the page cache.
		cut, err := clone.Clone(nil)
		if err != nil {
			return err
		}
		err = l.recover(cut, true, func(next *Store) error {
			for _, g := range l.logs {
				if err := g.verify(next.Get(g.topic, 0), s.Get(g.topic, 0).HighWatermark()); err != nil {
					return err
				}
			}
			return l.goesOn(next)
		})
		if err := errors.Join(err, cut.Close()); err != nil {
			return fmt.Errorf("after a start and a power failure: %w", err)
		}
		return nil
	})
}

// recover starts a store, verifies its logs, and calls then before it stops the store.
func (l *ledger) recover(fsys vfs.FS, killed bool, then func(*Store) error) (err error) {
	said := new(logBuffer)
	o := Options{
		Dirs: l.dirs, FS: fsys, Cleaner: byHand, ProbeIntervalMs: -1, Logger: slog.New(slog.NewTextHandler(said, nil)),
	}
	if l.resumes {
		o.JournalBytes, o.ReopenIntervalMs = smallJournal, 1
	}
	s, err := Open(context.Background(), o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close(context.Background())) }()
	if l.lostPages { // the write-back takes that log offline for a moment
		awaitWriteBack(l.t, s.dirs[0].Commits)
		testutil.Eventually(l.t, s.Get("a", 0).Err)
	}
	for _, g := range l.logs {
		p := s.Get(g.topic, 0)
		if p == nil {
			return fmt.Errorf("%s is not served: %v", g.topic, s.Offline())
		}
		settled(p)
		promised := g.safeAtCrash
		if killed {
			promised = g.toldAtCrash
		}
		if err := g.verify(p, promised); err != nil {
			return fmt.Errorf("%s: %w\n%s", g.topic, err, said)
		}
	}
	return then(s)
}

func (l *ledger) goesOn(s *Store) error {
	for _, g := range l.logs {
		p := s.Get(g.topic, 0)
		r, err := p.AppendRecords(records("next"), acksAll)
		if err == nil {
			err = awaitAppend(p, r)
		}
		if err != nil {
			return fmt.Errorf("the next record: %w", err)
		}
	}
	return nil
}

// verify reads a log as a consumer does. It must have the offsets below promised.
func (g *ledgerLog) verify(p *Partition, promised int64) error {
	start, end := p.LogStartOffset(), p.HighWatermark()
	if start > g.mayStart.Load() || end < promised || end > g.tried.Load() {
		return fmt.Errorf("the log has [%d, %d); [%d, %d) were promised and %d tried",
			start, end, g.mayStart.Load(), promised, g.tried.Load())
	}
	found := map[int64]bool{}
	for next := start; next < end; {
		slice, err := readAt(p, next, 1<<20, true, ReadUncommitted)
		if err != nil || slice.Len == 0 {
			return fmt.Errorf("nothing at offset %d of %d: %w", next, end, err)
		}
		next, err = ledgerOffsets(content(g.t, &slice), found)
		slice.Release()
		if err != nil {
			return err
		}
	}
	for offset := start; offset < promised; offset++ {
		replaced := g.compacted.Load() && offset+ledgerKeys < end
		if !found[offset] && !replaced {
			return fmt.Errorf("offset %d is missing, and %d were promised", offset, promised)
		}
	}
	return nil
}

// ledgerOffsets checks batches, adds their offsets to found, and returns the next one.
func ledgerOffsets(batches []byte, found map[int64]bool) (next int64, err error) {
	for len(batches) > 0 {
		var v batch.View
		if v, batches, err = batch.Next(batches); err != nil {
			return 0, err
		}
		if err := v.Validate(); err != nil {
			return 0, err
		}
		next = v.LastOffset() + 1
		if v.RecordCount() == 0 { // a recovery has reserved these offsets
			continue
		}
		if !v.IsControl() && !bytes.Contains(v[batch.HeaderBytes:], fmt.Append(nil, v.BaseOffset(), ":")) {
			return 0, fmt.Errorf("offset %d holds another record", v.BaseOffset())
		}
		found[v.BaseOffset()] = true
	}
	return next, nil
}

// endOfFiles is the end of the log without its journal. The files must be a prefix of the log: they
// have no hole, and only the last one may end early.
func (g *ledgerLog) endOfFiles(m *vfs.Mem) (end int64, err error) {
	names, err := g.logFiles(m)
	if len(names) == 0 { // between the renames of a move
		return g.tried.Load(), err
	}
	for _, name := range names {
		var base int64
		if _, err := fmt.Sscanf(filepath.Base(name), "%d", &base); err != nil {
			return 0, err
		}
		if base != end && base > g.mayStart.Load() && !g.compacted.Load() {
			return 0, fmt.Errorf("the file before %s ends at offset %d", name, end)
		}
		end = base
		rest, err := vfs.ReadFile(m, name, 1<<30)
		if err != nil {
			return 0, err
		}
		for len(rest) >= batch.HeaderBytes {
			if at := batch.View(rest).BaseOffset(); at != end && !g.compacted.Load() {
				return 0, fmt.Errorf("%s has offset %d in the place of %d", name, at, end)
			}
			v, after, err := batch.Next(rest)
			if err != nil { // a short write
				break
			}
			end, rest = v.LastOffset()+1, after
		}
	}
	return end, nil
}

func (g *ledgerLog) logFiles(m *vfs.Mem) (names []string, err error) {
	for _, dir := range g.dirs {
		dir = filepath.Join(dir, layout.PartitionDir(g.topic, 0))
		entries, err := m.List(dir)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		for _, e := range entries {
			if strings.HasSuffix(e.Name, layout.LogSuffix) {
				names = append(names, filepath.Join(dir, e.Name))
			}
		}
		return names, err
	}
	return nil, nil
}
