package takeover

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/base/limits"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// Request names a partition and where its copy goes.
type Request struct {
	Key         checkpoint.Key
	TopicID     [16]byte
	LeaderEpoch int32  // of the new holder
	MoveTo      string // the log directory to which the holder was handing it over, or ""
	Into        string // the copy's path in the new holder's incoming directory
}

// Result counts the bytes of the log.
type Result struct{ LinkedBytes, CopiedBytes int64 }

// Stage makes the copy. Everything in it is durable then; its name needs a sync of the directory above.
// A copy that is there already is kept. Calls for the same Into must not overlap.
func (s *Source) Stage(ctx context.Context, r Request) (Result, error) {
	var outdated *view
	var err error
	for attempt := range limits.TakeoverAttempts {
		if err := ctx.Err(); err != nil {
			return Result{}, err
		}
		v, successor, lookErr := s.look(outdated, r.MoveTo)
		if lookErr != nil {
			return Result{}, lookErr
		}
		var result Result
		var o original
		if o, err = s.find(v, successor, &r); err == nil && o.path != r.Into {
			result, err = s.stageFrom(ctx, o, &r)
		}
		// The first view may be older than this call, so it does not prove that there is no copy.
		if !uncached.IsAbsent(err) && !errors.Is(err, errChanged) && (attempt > 0 || !errors.Is(err, ErrNoCopy)) {
			return result, err
		}
		outdated = v
	}
	return Result{}, fmt.Errorf("gave up after %d attempts: %w", limits.TakeoverAttempts, err)
}

// staging is one attempt. Its directory first gets links to all files, so that the previous owner
// cannot take any away, and everything is read through those links.
type staging struct {
	*Source
	*Request
	ctx      context.Context
	path     string
	names    map[string]bool // the files in path that are still links
	segments []*segment
	journals []journal.Partition
	handover recovery.Handover
	indexed  int64 // the index files have all entries below this offset
	result   Result
}

func (s *Source) stageFrom(ctx context.Context, o original, r *Request) (Result, error) {
	st := &staging{Source: s, Request: r, ctx: ctx, path: r.Into + layout.TemporarySuffix}
	err := s.fs.Mkdir(st.path)
	if errors.Is(err, fs.ErrExist) { // left by a crash
		if err = s.fs.RemoveAll(st.path); err == nil {
			err = s.fs.Mkdir(st.path)
		}
	}
	if err != nil {
		return Result{}, err
	}
	if err = st.link(o); err == nil {
		err = st.build(o)
	}
	if err == nil {
		if err = s.fs.Rename(st.path, r.Into); err == nil {
			return st.result, nil
		}
		if errors.Is(err, fs.ErrExist) { // staged before, or handed over after all
			err = nil
		}
	}
	return Result{}, errors.Join(err, s.fs.RemoveAll(st.path))
}

// Files are linked in this order. The sums come last, see link.
const (
	notLinked = iota
	wholeLogFile
	segmentFile
	sumsFile
)

func kindOf(e vfs.Entry) int {
	_, suffix, ofSegment := layout.ParseSegmentFile(e.Name)
	switch plain := strings.TrimSuffix(suffix, layout.SwapSuffix); {
	case e.Dir:
		return notLinked
	case ofSegment && suffix == layout.SumsSuffix:
		return sumsFile
	case ofSegment && (slices.Contains(layout.SegmentSuffixes, plain) || suffix == layout.LengthSuffix):
		return segmentFile
	case layout.IsSetAside(e.Name), ofSegment && suffix == layout.SnapshotSuffix, slices.Contains(journal.Names[:], e.Name),
		e.Name == checkpoint.MetadataName, e.Name == checkpoint.EpochsName, e.Name == layout.LogStartName, e.Name == layout.HandoverName:
		return wholeLogFile
	}
	return notLinked
}

func namesOf(entries []vfs.Entry, kinds ...int) (names []string) {
	for _, kind := range kinds {
		for _, e := range entries {
			if kindOf(e) == kind {
				names = append(names, e.Name)
			}
		}
	}
	return names
}

// link links the files as they were at one moment, or returns errChanged.
//
// A second listing finds every change of the segments but one: a compaction may replace a segment by
// one with the same names. That replaces the sums first, so they are read before and after.
func (st *staging) link(o original) error {
	sums := map[string]string{}
	for _, name := range namesOf(o.entries, sumsFile) {
		b, err := vfs.ReadFile(st.fs, filepath.Join(o.path, name), limits.StoreFileBytes)
		if err != nil {
			return err
		}
		sums[name] = string(b)
	}
	st.names = map[string]bool{}
	for _, name := range namesOf(o.entries, wholeLogFile, segmentFile, sumsFile) {
		if err := st.ctx.Err(); err != nil {
			return err
		}
		if err := st.fs.Link(filepath.Join(o.path, name), filepath.Join(st.path, name)); err != nil {
			return err
		}
		st.names[name] = true
	}
	after, err := st.fs.List(o.path)
	if err != nil {
		return err
	}
	if !slices.Equal(namesOf(o.entries, segmentFile, sumsFile), namesOf(after, segmentFile, sumsFile)) {
		return fmt.Errorf("%s: %w", o.path, errChanged)
	}
	for name, before := range sums {
		b, err := vfs.ReadFile(st.fs, filepath.Join(st.path, name), limits.StoreFileBytes)
		if err != nil {
			return err
		}
		if string(b) != before {
			return fmt.Errorf("%s: %w", o.path, errChanged)
		}
	}
	if slices.ContainsFunc(after, func(e vfs.Entry) bool { return strings.HasSuffix(e.Name, layout.SwapSuffix) }) {
		return st.finishSwaps()
	}
	return nil
}

func (st *staging) finishSwaps() error {
	if err := recovery.FinishSwaps(st.fs, st.logger, st.path); err != nil {
		return err
	}
	entries, err := st.fs.List(st.path)
	clear(st.names)
	for _, e := range entries {
		st.names[e.Name] = true
	}
	return err
}

// build turns the links into a log whose linked part is final.
func (st *staging) build(o original) error {
	if err := st.findSegments(); err != nil {
		return err
	}
	synced, err := st.gatherEvidence(o)
	if err != nil {
		return err
	}
	linked, tail, err := st.split(synced)
	if err != nil {
		return fmt.Errorf("%s: %w", o.path, err)
	}
	if err := st.completeEpochs(linked); err != nil {
		return fmt.Errorf("%s: %w", o.path, err)
	}
	if err := st.copyTail(tail); err != nil {
		return err
	}
	if err := st.writeMetadata(); err != nil {
		return err
	}
	if err := st.write(layout.HandoverName, st.handover.Encode()); err != nil {
		return err
	}
	return st.fs.SyncDir(st.path)
}

// gatherEvidence fills in the handover and returns the highest offset below which the files are known to
// be synced. Only such bytes may be linked: others may not be on the disk, and their owner may cut them.
func (st *staging) gatherEvidence(o original) (synced int64, err error) {
	h := &st.handover
	if h.CleanedTo = -1; st.names[layout.HandoverName] {
		if *h, err = recovery.ReadHandover(st.fs, st.path); errors.Is(err, checkpoint.ErrDamaged) {
			st.logger.Warn("checkpoint ignored", "file", filepath.Join(o.path, layout.HandoverName), "reason", err)
		} else if err != nil {
			return 0, err
		}
	}
	if id := st.state.Listed[st.Key].TopicID; o.inPlace && (id == st.TopicID || id == [16]byte{}) {
		t := recovery.Task{CleanedTo: -1}
		st.state.Tell(st.Key, &t)
		h.Point, h.LogStart = max(h.Point, t.Point), max(h.LogStart, t.LogStart, t.ListedStart)
		h.CleanedTo, h.Acknowledged = max(h.CleanedTo, t.CleanedTo), max(h.Acknowledged, t.Acknowledged)
	}
	if err := st.findJournals(o); err != nil {
		return 0, err
	}
	st.indexed, synced = h.Point, h.Point
	journaled := false
	for _, j := range st.journals {
		h.Acknowledged = max(h.Acknowledged, j.EndOffset())
	}
	if len(st.journals) > 0 {
		var offset int64
		if offset, journaled, err = st.journals[0].Synced(); err != nil {
			return 0, err
		}
		synced = max(synced, offset)
	}
	for _, at := range st.snapshots() {
		h.Acknowledged = max(h.Acknowledged, at)
		// A standalone store writes the snapshot of a roll when the records are in the journal only.
		if ofRoll := slices.ContainsFunc(st.segments, func(g *segment) bool { return g.base == at }); !ofRoll {
			st.indexed, synced = max(st.indexed, at), max(synced, at)
		} else if !journaled {
			synced = max(synced, at)
		}
	}
	for _, g := range st.segments {
		synced = max(synced, g.length.EndOffset)
	}
	h.Acknowledged = max(h.Acknowledged, synced)
	return synced, nil
}

// findJournals collects the partition's entries, oldest first. A directory that could not be recovered
// has a journal of its own.
func (st *staging) findJournals(o original) error {
	kept, err := journal.ReadSealed(st.fs, st.path, o.entries)
	if err != nil {
		return err
	}
	if kept != nil {
		st.journals = append(st.journals, kept.Of(st.Key.Topic, st.Key.Partition, st.TopicID))
	}
	if st.state.Journal != nil && o.inPlace {
		st.journals = append(st.journals, st.state.Journal.Of(st.Key.Topic, st.Key.Partition, st.TopicID))
	}
	return errors.Join(st.unlink(journal.Names[0]), st.unlink(journal.Names[1]))
}

func (st *staging) snapshots() (offsets []int64) {
	for name := range st.names {
		if at, suffix, ok := layout.ParseSegmentFile(name); ok && suffix == layout.SnapshotSuffix {
			offsets = append(offsets, at)
		}
	}
	return offsets
}

func (st *staging) writeMetadata() error {
	id, err := checkpoint.ReadPartitionMetadata(st.fs, st.path)
	if err == nil && id == st.TopicID || err != nil && !errors.Is(err, checkpoint.ErrDamaged) {
		return err
	}
	return checkpoint.WritePartitionMetadata(st.fs, st.path, st.TopicID)
}

// unlink removes a link, if there is one.
func (st *staging) unlink(name string) error {
	if !st.names[name] {
		return nil
	}
	delete(st.names, name)
	return st.fs.Remove(filepath.Join(st.path, name))
}

// write puts a file of our own in the place of a link. Nobody looks at the directory before it is
// complete, so this need not be atomic.
func (st *staging) write(name string, data []byte) error {
	if err := st.unlink(name); err != nil {
		return err
	}
	f, err := st.fs.OpenFile(filepath.Join(st.path, name), vfs.Create|vfs.Exclusive)
	if err != nil {
		return err
	}
	if len(data) > 0 {
		if _, err = f.WriteAt(data, 0); err == nil {
			err = f.Datasync()
		}
	}
	return errors.Join(err, f.Close())
}
