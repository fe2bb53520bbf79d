package takeover

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
)

// takeoverAttempts is how often a takeover starts over because the previous owner has changed its
// files. A sealed owner stops after the step that it is in, so a few attempts are enough.
const takeoverAttempts = 32

// Request names a partition and where its copy goes.
type Request struct {
	Key         checkpoint.Key
	TopicID     [16]byte
	LeaderEpoch int32  // of the new holder
	MoveTo      string // the log directory to which the holder was handing it over, or ""
	Into        string // the copy's path in the new holder's incoming directory
	// Pin is vfs.Pin, or does nothing.
	Pin func(dir string) (unpin func())
}

// Result counts the bytes of the log.
type Result struct{ LinkedBytes, CopiedBytes int64 }

// Stage makes the copy. Everything in it is durable then; its name needs a sync of the directory above.
// A copy that is there already is kept. Calls for the same Into must not overlap.
func (s *Source) Stage(ctx context.Context, r Request) (Result, error) {
	var outdated *view
	var overwritten *volume.State
	var err error
	for attempt := range takeoverAttempts {
		if err := ctx.Err(); err != nil {
			return Result{}, err
		}
		state, stateErr := s.readState(overwritten) // the journal must be read before the logs
		if stateErr != nil {
			return Result{}, stateErr
		}
		v, successor, lookErr := s.look(outdated, r.MoveTo)
		if lookErr != nil {
			return Result{}, lookErr
		}
		var result Result
		var o original
		if o, err = s.find(state, v, successor, &r); err == nil && o.path != r.Into {
			result, err = s.stageFrom(ctx, state, o, &r)
		}
		if errors.Is(err, journal.ErrChanged) {
			overwritten, outdated = state, v
			continue
		}
		// The first view may be older than this call, so it does not prove that there is no copy.
		if !vfs.IsAbsent(err) && !errors.Is(err, errChanged) && (attempt > 0 || !errors.Is(err, ErrNoCopy)) {
			return result, err
		}
		outdated = v
	}
	return Result{}, fmt.Errorf("gave up after %d attempts: %w", takeoverAttempts, err)
}

// staging is one attempt. Its directory first gets links to the files, so that the previous owner
// cannot take any away. Whatever is read after that is read through those links.
type staging struct {
	*Source
	*Request
	ctx      context.Context
	state    *volume.State
	path     string
	names    map[string]bool // the files in path that are still links
	plan     *recovery.Plan  // of the links
	segments []*segment
	handover recovery.Handover
	indexed  int64 // the index files have all entries below this offset
	result   Result

	active    *indexFiles // of the active segment; nil: they are missing or linked
	epochs    checkpoint.Epochs
	hasEpochs bool
	// log is the file that withLog has opened last, at logPath. Most steps read the same one.
	log     logfile.Scanner
	logPath string
}

func (s *Source) stageFrom(ctx context.Context, state *volume.State, o original, r *Request) (Result, error) {
	st := &staging{Source: s, Request: r, ctx: ctx, state: state, path: r.Into + layout.TemporarySuffix}
	err := s.fs.Mkdir(st.path)
	if errors.Is(err, fs.ErrExist) { // left by a crash
		if err = s.fs.RemoveAll(st.path); err == nil {
			err = s.fs.Mkdir(st.path)
		}
	}
	if err != nil {
		return Result{}, err
	}
	unpin := r.Pin(st.path)
	if err = st.link(o); err == nil {
		err = errors.Join(st.build(o), st.closeLog())
	}
	unpin()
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

// Files are linked in this order. The sums come after their segments, see link. The list of remote segments comes
// last, so that it names every segment that an eviction has taken away.
const (
	notLinked = iota
	wholeLogFile
	segmentFile
	sumsFile
	remoteFile
)

func kindOf(e vfs.Entry) int {
	switch kind, _, suffix := recovery.KindOf(e); kind {
	case recovery.KindSegmentFile, recovery.KindSwapFile:
		if suffix == layout.SumsSuffix {
			return sumsFile
		}
		return segmentFile
	case recovery.KindSnapshot, recovery.KindDamaged, recovery.KindStraySwap, recovery.KindJournal, recovery.KindMetadata:
		return wholeLogFile
	case recovery.KindRemote:
		return remoteFile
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
	active, indexes := activeIndexes(o.entries)
	// After a link, each read costs a request on CephFS. Epochs that begin later are in the batches.
	st.hasEpochs = has(o.entries, checkpoint.EpochsName) && st.epochs.Load(st.fs, o.path) == nil
	st.names = map[string]bool{}
	for _, name := range namesOf(o.entries, wholeLogFile, segmentFile, sumsFile, remoteFile) {
		if err := st.ctx.Err(); err != nil {
			return err
		}
		if slices.Contains(indexes, name) {
			continue
		}
		if err := st.fs.Link(filepath.Join(o.path, name), filepath.Join(st.path, name)); err != nil {
			return err
		}
		st.names[name] = true
	}
	if indexes != nil { // after the links, which say how far the indexes are complete
		st.active = st.readIndexes(o.path, active)
	}
	after, err := st.fs.List(o.path)
	if err != nil {
		return err
	}
	if !slices.Equal(namesOf(o.entries, segmentFile, sumsFile, remoteFile), namesOf(after, segmentFile, sumsFile, remoteFile)) {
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
	return nil
}

// inspect makes the plan of the links, after it has finished the compactions among them.
func (st *staging) inspect(o original) (err error) {
	known := recovery.Known{Key: st.Key, CleanedTo: -1}
	if o.inPlace {
		known = st.state.Known(st.Key, false)
		known.Journal = st.state.Journal // its missing blocks matter also if it has no entry of this partition
	}
	entries := slices.DeleteFunc(slices.Clone(o.entries), func(e vfs.Entry) bool { return !st.names[e.Name] })
	if slices.ContainsFunc(entries, func(e vfs.Entry) bool { kind, _, _ := recovery.KindOf(e); return kind == recovery.KindSwapFile }) {
		if err := recovery.FinishSwaps(st.fs, st.logger, st.path); err != nil {
			return err
		}
		if entries, err = st.fs.List(st.path); err != nil {
			return err
		}
		clear(st.names)
		for _, e := range entries {
			st.names[e.Name] = true
		}
	}
	if st.plan, err = recovery.Inspect(st.fs, st.path, entries, known.For(st.TopicID)); err != nil {
		return err
	}
	for _, g := range st.plan.Segments {
		st.segments = append(st.segments, &segment{g})
	}
	return st.plan.Usable(st.logger)
}

// build turns the links into a log whose linked part is final.
func (st *staging) build(o original) error {
	if err := st.inspect(o); err != nil {
		return err
	}
	synced, err := st.gatherEvidence()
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
	// The tail now has the records of a kept journal.
	if err := errors.Join(st.unlink(journal.Names[0]), st.unlink(journal.Names[1])); err != nil {
		return err
	}
	if err := st.writeMetadata(o); err != nil {
		return err
	}
	if err := st.noteGap(o); err != nil {
		return err
	}
	if st.copied != nil {
		if err := recovery.NoteGap(st.fs, st.path, st.Key.Topic); err != nil {
			return err
		}
	}
	if err := st.write(layout.HandoverName, st.handover.Encode()); err != nil {
		return err
	}
	return st.fs.SyncDir(st.path)
}

// noteGap makes a gap due if the holder may have given out offsets that the copy lacks.
func (st *staging) noteGap(o original) error {
	switch {
	case !o.inPlace:
		return nil
	case st.journalIsDamaged():
		return recovery.NoteGap(st.fs, st.path, st.Key.Topic)
	case st.state.EarlyAcks != nil && st.state.EarlyAcks.Has(st.Key.Topic):
		return recovery.NoteUnsyncedGap(st.fs, st.path, st.Key.Topic)
	}
	return nil
}

// gatherEvidence fills in the handover and returns the highest offset below which the files are known to
// be synced. Only such bytes may be linked: others may not be on the disk, and their owner may cut them.
func (st *staging) gatherEvidence() (synced int64, err error) {
	p, journaled := st.plan, false
	st.indexed, synced = p.Point, max(p.Point, p.Remote.EndOffset)
	if len(p.Journals) > 0 {
		var offset int64
		if offset, journaled, err = p.Journals[0].Synced(); err != nil {
			return 0, err
		}
		synced = max(synced, offset)
	}
	for _, at := range p.Snapshots {
		// A standalone store writes the snapshot of a roll when the records are in the journal only.
		if ofRoll := slices.ContainsFunc(st.segments, func(g *segment) bool { return g.Base == at }); !ofRoll {
			st.indexed, synced = max(st.indexed, at), max(synced, at)
		} else if !journaled {
			synced = max(synced, at)
		}
	}
	for _, g := range st.segments {
		synced = max(synced, g.Length.EndOffset)
	}
	st.handover = recovery.Handover{LogStart: p.LogStart, CleanedTo: p.CleanedTo, Acknowledged: max(p.Acknowledged, synced)}
	// The copy's active segment may take the name of a missing last one, whose index then shows nothing to recovery.
	if n := len(p.Segments); n > 0 && slices.ContainsFunc(p.Orphans, func(base int64) bool { return base > p.Segments[n-1].Base }) {
		st.handover.Acknowledged = max(st.handover.Acknowledged, p.EndFloor())
	}
	return synced, nil
}

func (st *staging) writeMetadata(o original) error {
	if o.topicID == st.TopicID {
		return nil
	}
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
