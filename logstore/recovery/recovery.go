package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"slices"

	"kaas/internal/base/readback"
	"kaas/internal/base/remotelog"
	"kaas/internal/base/vfs"
	"kaas/internal/storage/unwritten"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/producer"
)

// recoveryFiles is how many files of a partition its recovery has open at a time, of those that may have 20,000.
const recoveryFiles = 8

// Task is one recovery: where, and what is known from elsewhere.
type Task struct {
	FS                 vfs.FS
	Logger             *slog.Logger
	Dir                string // the partition's directory
	NowMs              int64
	IndexIntervalBytes int64

	Point    int64     // recovery point: what lies below was synced, with its indexes and epochs; 0: nothing
	LogStart int64     // of log-start-offset-checkpoint
	Stop     *StopMark // nil: the last stop was not clean
	// Durable is, of a recovery in place, the end of what was synced: what lies beyond is cut although the page cache may show
	// it, or written again when Relaxed. -1: not known, because the process is a new one.
	Durable int64
	Relaxed bool
	// KeepDurable makes the recovery fail instead of giving up records between Point and Durable.
	KeepDurable bool
	// Restore, if set, is called with the topic id before the segments are looked at, and may write into them.
	Restore func(topicID [16]byte) error
	// Journal is the commit journal of the log directory; what it holds of the partition is written into
	// the segments first. Nil: there is none.
	Journal *journal.Contents
	// Unwritten is the end of the log if the volume had no space for it. Run sets it when it applies
	// Journal, and so does a caller that has applied one itself. The Log includes those batches.
	Unwritten *unwritten.Error
	// TopicID is the topic that the log directory or the running store has for this directory; zero: not known.
	TopicID [16]byte
	// Acknowledged is an offset that the log of TopicID is known to have reached.
	Acknowledged int64
	// StartKnown says that the log of TopicID starts at LogStart or ListedStart, whichever is larger.
	StartKnown  bool
	ListedStart int64
	// UsedByKafka says that Apache Kafka has run on the log directory.
	UsedByKafka bool
	// CleanedTo is of cleaner-offset-checkpoint, -1: nothing was cleaned. Kafka's cleaner leaves gaps between segments below it.
	CleanedTo int64
	// Arriving says that the directory has just come from another store, and nothing was appended since.
	Arriving bool

	// Lost is told of acknowledged offsets [from, to) before the log goes on without them. Its error
	// ends the recovery. It may be nil.
	Lost func(topicID [16]byte, from, to int64) error

	// MaxProducers is how many producers without an open transaction are kept; 0: all that a
	// snapshot can hold.
	MaxProducers int
	// AwaitMemory is called at most once, before many producers are loaded. It may be nil.
	AwaitMemory func()

	// ScannedBytes and CutBytes are counted also when Run fails.
	ScannedBytes, CutBytes int64
	// Gaps counts the ranges of offsets that are lost, SetAsideBytes what went into *.damaged files.
	Gaps, SetAsideBytes int64
	// SnapshotBytes counts the complete snapshots in Log.Seals.
	SnapshotBytes int
	// Unnoted are lost offsets that a full disk has kept out of kaas-lost.
	Unnoted checkpoint.LostRange

	plan      Plan // of the last look at the directory
	log       Log
	kept      *journal.Contents // plan.Kept, open for writing it into the segments; nil: none
	scanned   bool              // some bytes after the recovery point were looked at
	cut       bool
	epochLost bool
	onDisk    onDisk
	opened    []*Segment // those whose file is open, and some that were closed since; by age
	remove    []string   // files that describe what is gone
	used      int64      // offset of the snapshot that the replay began with; -1: none

	hasMemory bool // AwaitMemory has returned
}

// StopMark is what a clean stop wrote down of a partition (kaas-log-end-checkpoint).
type StopMark struct {
	EndOffset, ActiveBase, ActiveSize int64
	ProducersKnown                    bool
	Sums                              *index.Sums // of the active segment's index files; nil: not known
	Epoch                             *int64      // the newest leader epoch; nil: not known
}

// Log is what was found.
type Log struct {
	TopicID     [16]byte // zero: partition.metadata is missing or damaged
	Segments    []*Segment
	LogStart    int64
	StartNoted  int64 // log start that stands in the directory itself
	EndOffset   int64
	Point       int64 // recovery point from now on
	Producers   *producer.States
	Epochs      checkpoint.Epochs
	Seals       []Seal
	DirUnsynced bool // a file was made and the directory is not synced
	Clean       bool // the end was taken from a clean stop

	// Damaged has the base offsets of the sealed segments whose end cannot be read. HasDamageFile says
	// that the directory lists earlier findings.
	Damaged       []int64
	HasDamageFile bool

	// Mirror is nil unless the partition has followed a source.
	Mirror *checkpoint.Mirror
	// Gaps are the offsets that are left unused after a loss.
	Gaps Gaps

	// Remote are the segments from LogStart to the first of Segments; nil: there are none, or RemoteLost is set.
	Remote *remotelog.File
	// RemoteLost says why the offsets from LogStart to the first of Segments cannot be read until kaas-remote is rebuilt.
	RemoteLost error
}

// Segment is one .log file.
type Segment struct {
	BaseOffset, SizeBytes, EndOffset int64
	CreatedMs                        int64
	Sealed                           bool
	HasTxnIndex                      bool
	Linked                           bool                // its files came from another store by hard links
	Aborted                          *[]index.AbortedTxn // nil: not looked at
	TxnMissing                       int                 // newest entries of Aborted that a full disk kept out of the file
	Index                            *index.Writable     // nil: the files hold
	Sums                             *index.Sums         // of the index files of an active segment; nil: not known
	SinceIndexBytes                  int64
	MaxTimestampMs, MaxTimestampAt   int64 // UnknownTimestamp: in the time index

	// StoredAborted is the length of an Aborted that was looked at and then left to the files.
	StoredAborted int

	dir        string
	hasTxnCopy bool
	walked     bool            // the scan has set EndOffset
	ahead      bool            // zeros behind its end were cut
	file       vfs.File        // nil until first use
	read       *index.Writable // what the files hold, once they were looked at

	expected *readback.Expected // the batches that have to be read back; nil: it was not scanned
}

// UnknownTimestamp means that a largest timestamp was not looked up.
const UnknownTimestamp = int64(-2)

// Seal is a sealed segment whose index files have to be written, and the producer snapshot at its end.
type Seal struct {
	Segment        *Segment
	Snapshot       []byte // nil: none to write
	SnapshotOffset int64
}

// Run recovers the directory.
func (t *Task) Run() (*Log, error) {
	err := t.run()
	for _, g := range t.log.Segments {
		err = errors.Join(err, g.close())
	}
	if t.kept != nil {
		err = errors.Join(err, t.kept.Close())
	}
	if err != nil {
		return nil, err
	}
	return &t.log, nil
}

func (t *Task) run() error {
	id, err := checkpoint.ReadPartitionMetadata(t.FS, t.Dir)
	if errors.Is(err, checkpoint.ErrDamaged) {
		t.Logger.Warn("topic id is unreadable; the partition takes the id of the next topic that opens it", "dir", t.Dir, "reason", err)
	} else if err != nil {
		return err
	}
	t.log.TopicID = id
	id = Identify(id, t.TopicID)
	if !Describes(t.TopicID, id) {
		if t.Durable >= 0 {
			return fmt.Errorf("%s belongs to topic id %s now, it was %s", t.Dir, checkpoint.UUIDString(id), checkpoint.UUIDString(t.TopicID))
		}
		t.Stop = nil
	}
	topic, partition, _ := layout.ParsePartitionDir(filepath.Base(t.Dir))
	if err := t.begin(t.Known(checkpoint.Key{Topic: topic, Partition: partition}, id)); err != nil {
		return err
	}
	t.findOnDisk()
	if err := t.applyJournals(); err != nil {
		return err
	}
	if err := t.findSegments(); err != nil {
		return err
	}
	if err := t.checkUnwritten(); err != nil {
		return err
	}
	t.log.Mirror = t.plan.Mirror
	t.log.HasDamageFile = t.plan.HasDamageFile
	first := t.log.Segments[0].BaseOffset
	if t.log.LogStart = t.plan.Start(first, t.log.EndOffset); t.log.LogStart < t.LogStart {
		t.Logger.Warn("log start offset was beyond the log end and was reset", "dir", t.Dir, "start", t.LogStart, "end", t.log.EndOffset)
		t.LogStart, t.plan.LogStart = t.log.LogStart, t.log.LogStart // nothing of the log was deleted
	}
	if err := t.loadRemote(); err != nil {
		return err
	}
	if err := t.replay(); err != nil {
		return err
	}
	if err := t.mendAborted(); err != nil {
		return err
	}
	if err := t.placeGap(); err != nil {
		return err
	}
	if err := t.settle(); err != nil || t.kept == nil {
		return err
	}
	return t.kept.Remove() // before anything is appended, or compacted
}

// Known is what the task knows from outside the directory about a log with a topic id, for those who
// read the directory as Run would.
func (t *Task) Known(key checkpoint.Key, id [16]byte) Known {
	k := Known{Key: key, TopicID: id, CleanedTo: -1, UsedByKafka: t.UsedByKafka, Journal: t.Journal}
	if Describes(t.TopicID, id) {
		k.Point, k.LogStart, k.CleanedTo = t.Point, t.LogStart, t.CleanedTo
		k.Acknowledged, k.StartKnown, k.ListedStart = t.Acknowledged, t.StartKnown, t.ListedStart
	}
	return k
}

// begin finishes the swaps, and takes over what the directory adds to the checkpoints.
func (t *Task) begin(known Known) error {
	plan, err := ReadPlan(t.FS, t.Dir, known)
	if err != nil {
		return err
	}
	changed, err := t.finishSwaps(plan)
	if err == nil && t.Restore != nil {
		changed, err = true, t.Restore(known.TopicID)
	}
	if err == nil && changed {
		plan, err = ReadPlan(t.FS, t.Dir, known)
	}
	if err != nil {
		return err
	}
	for _, name := range plan.Foreign {
		t.Logger.Warn("ignoring a file that does not belong to the log", "path", name)
	}
	t.plan = *plan
	t.Point, t.LogStart, t.CleanedTo = plan.Point, plan.LogStart, plan.CleanedTo
	t.StartKnown, t.ListedStart = plan.StartKnown, plan.ListedStart
	if e := plan.Stop; e != nil && t.Arriving {
		t.Stop = &StopMark{EndOffset: e[0], ActiveBase: e[1], ActiveSize: e[2], ProducersKnown: e[3] != 0, Epoch: &e[8]}
		if e[4] >= 0 {
			t.Stop.Sums = &index.Sums{Offsets: index.Sum{Bytes: e[4], CRC: uint32(e[5])}, Times: index.Sum{Bytes: e[6], CRC: uint32(e[7])}}
		}
	}
	return plan.Usable(t.Logger)
}

// lookAgain makes a new plan after a repair, which may have removed the evidence of the old one.
func (t *Task) lookAgain() error {
	plan, err := ReadPlan(t.FS, t.Dir, t.plan.Known)
	if err != nil {
		return err
	}
	plan.LastDeleted, plan.LinkedBelow = max(plan.LastDeleted, t.plan.LastDeleted), max(plan.LinkedBelow, t.plan.LinkedBelow)
	t.plan = *plan
	return plan.Usable(slog.New(slog.DiscardHandler)) // begin has logged the warnings
}

// applyJournals writes into the segments what the commit journal has of them, and what an earlier start has kept of it.
func (t *Task) applyJournals() (err error) {
	apply := func(c *journal.Contents) (int64, error) {
		k := &t.plan.Known
		return c.Apply(k.Key.Topic, k.Key.Partition, k.TopicID, t.Point, func(base int64) string { return layout.SegmentFile(t.Dir, base, layout.LogSuffix) })
	}
	if t.Journal != nil {
		n, err := apply(t.Journal)
		if err != nil && !errors.As(err, &t.Unwritten) {
			return err
		}
		if n > 0 {
			t.Logger.Debug("records recovered from the commit journal", "dir", t.Dir, "bytes", n)
		}
	}
	if t.Unwritten != nil {
		if t.plan.Kept != nil { // the recovery would remove it
			return t.Unwritten
		}
		return t.overlayUnwritten()
	}
	if t.plan.Kept == nil {
		return nil
	}
	if t.kept, err = journal.Load(t.FS, t.Dir, math.MaxUint64); t.kept == nil || err != nil {
		return err
	}
	t.kept.Logger = t.Logger
	n, err := apply(t.kept)
	if err == nil {
		t.Logger.Info("records recovered from the saved part of the commit journal", "dir", t.Dir, "bytes", n)
	}
	return err
}

// findSegments finds the segments and the end of the log. Each repair changes the files durably and is
// followed by a fresh look at the directory, which is also what a crash at that moment leads to.
func (t *Task) findSegments() error {
	for checked := false; ; t.cut = true {
		changed, err := t.findEnd()
		checked = checked || t.Arriving && t.log.Clean // its previous holder has served these segments until now
		if err == nil && !changed && !checked {
			checked = true
			changed, err = t.fillGaps()
		} else if err == nil && !changed && t.Arriving { // all brokers may have been down meanwhile
			err = t.noteLostStart(t.log.Segments[0].BaseOffset)
		}
		if err == nil && !changed {
			changed, err = t.removeOrphans()
		}
		if err != nil || !changed {
			return err
		}
		for _, g := range t.log.Segments {
			if err := g.close(); err != nil {
				return err
			}
		}
		t.log = Log{TopicID: t.log.TopicID, DirUnsynced: t.log.DirUnsynced}
		t.opened, t.epochLost = nil, false
		if err := t.lookAgain(); err != nil {
			return err
		}
	}
}

// findEnd carries out one plan. changed says that segments were set aside and it has to be repeated.
func (t *Task) findEnd() (changed bool, err error) {
	for _, name := range t.plan.Leftovers {
		if err := t.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) { // a running store removes them, too
			return false, err
		}
	}
	if err := t.openSegments(); err != nil {
		return false, err
	}
	t.log.StartNoted = t.plan.StartNoted
	if t.Durable >= 0 && !t.Relaxed {
		t.plan.Acknowledged = t.Durable
	}
	t.loadEpochs()
	if t.trustEnd() {
		return false, nil
	}
	return t.scan()
}

// removeOrphans removes the index files of segments that have no log, after fillGaps has used them.
func (t *Task) removeOrphans() (removed bool, err error) {
	for _, base := range t.plan.Orphans {
		suffixes := slices.DeleteFunc(append([]string{layout.LengthSuffix}, layout.SegmentSuffixes...), func(s string) bool { return !t.plan.Has(base, s) })
		if err := t.removeFiles(base, suffixes...); err != nil {
			return false, err
		}
	}
	return len(t.plan.Orphans) > 0, nil
}

// openSegments makes the list, without reading the logs.
func (t *Task) openSegments() error {
	all, linkedBelow := t.plan.Segments, t.plan.LinkedBelow
	if len(all) == 0 || all[len(all)-1].Base < linkedBelow { // a linked segment is never the active one
		start := linkedBelow
		if len(all) == 0 {
			start = t.plan.LocalStart()
		}
		f, err := t.FS.OpenFile(layout.SegmentFile(t.Dir, start, layout.LogSuffix), vfs.Create)
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
		all = append(all, PlannedSegment{Base: start})
		t.log.DirUnsynced = true
	}
	for i, planned := range all {
		base := planned.Base
		g := &Segment{BaseOffset: base, EndOffset: base, dir: t.Dir, MaxTimestampMs: UnknownTimestamp, MaxTimestampAt: -1}
		st, err := t.FS.Stat(g.path(layout.LogSuffix))
		if err != nil {
			return err
		}
		g.CreatedMs, g.SizeBytes = st.ModifiedMs, planned.Limit(st.SizeBytes)
		g.HasTxnIndex = t.plan.Has(base, layout.TxnIndexSuffix)
		g.hasTxnCopy = t.plan.Has(base, layout.TxnCopySuffix)
		if i+1 < len(all) {
			g.EndOffset, g.Sealed = all[i+1].Base, true
		}
		g.Linked = planned.Limited || g.Sealed && g.EndOffset <= linkedBelow
		if !g.HasTxnIndex && !g.hasTxnCopy && !(g.Sealed && t.plan.Has(base, layout.SumsSuffix)) { // the sums may say that there was one
			g.Aborted = new([]index.AbortedTxn)
		}
		t.log.Segments = append(t.log.Segments, g)
	}
	return nil
}

// Active is the newest segment.
func (l *Log) Active() *Segment { return l.Segments[len(l.Segments)-1] }

// hasIndexes says that both index files are there.
func (t *Task) hasIndexes(g *Segment) bool {
	return t.plan.Has(g.BaseOffset, layout.IndexSuffix) && t.plan.Has(g.BaseOffset, layout.TimeIndexSuffix)
}

// trustEnd takes the end from the clean stop, when everything that it wrote down still holds.
func (t *Task) trustEnd() bool {
	if t.Stop == nil {
		return false
	}
	g := t.log.Active()
	if t.Stop.ActiveBase != g.BaseOffset || t.Stop.ActiveSize != g.SizeBytes || t.Point != t.Stop.EndOffset {
		t.Logger.Warn("the log changed after a clean stop, scanning it", "dir", t.Dir,
			"base", g.BaseOffset, "size", g.SizeBytes, "expectedBase", t.Stop.ActiveBase, "expectedSize", t.Stop.ActiveSize)
		t.Point = min(t.Point, g.BaseOffset)
		return false
	}
	for _, g := range t.log.Segments {
		if g.SizeBytes > 0 && !t.hasIndexes(g) {
			if err := t.rebuild(g, "missing"); err != nil {
				t.Logger.Warn("index not rebuilt, scanning the log", "dir", t.Dir, "error", err)
				t.Point = 0
				return false
			}
		}
	}
	t.log.Clean = true
	if e := t.Stop.Epoch; e != nil && *e != int64(t.log.Epochs.Latest()) {
		t.loseEpochs(fmt.Errorf("%s is stale: its newest epoch is %d, the log's is %d", checkpoint.EpochsName, t.log.Epochs.Latest(), *e))
	}
	g.Sums = t.Stop.Sums
	t.log.EndOffset, g.EndOffset = t.Stop.EndOffset, t.Stop.EndOffset
	return true
}

// settle syncs what the scan found.
func (t *Task) settle() error {
	l := &t.log
	if t.Relaxed {
		if err := t.writeAgain(); err != nil {
			return err
		}
	}
	l.Point = l.EndOffset
	if err := t.prune(); err != nil {
		return err
	}
	if l.Clean {
		return nil
	}
	l.Point = min(t.Point, l.EndOffset) // until the index files and epochs of the scanned part are written
	for _, g := range l.Segments {
		if t.scanned && g.EndOffset > t.Point || t.cut || g.ahead {
			f, err := t.open(g)
			if err != nil {
				return err
			}
			if err := f.Datasync(); err != nil {
				return err
			}
			if err := t.readBack(g); err != nil {
				return err
			}
		}
	}
	for _, name := range t.remove {
		if err := t.FS.Remove(name); err != nil {
			return err
		}
	}
	// A killed process may have rolled without syncing the name, which is all that holds the log end.
	justRolled := l.Active().SizeBytes == 0 && l.EndOffset > 0
	if t.scanned || justRolled || l.DirUnsynced || len(t.remove) > 0 {
		if err := t.FS.SyncDir(t.Dir); err != nil {
			return err
		}
		l.DirUnsynced = false
	}
	return nil
}

// prune removes the producer snapshots of earlier clean stops (ProducerStateManager.removeStraySnapshots): those of segments
// stay, and of the others the newest when it is the newest of all.
func (t *Task) prune() error {
	stray := func(at int64) bool {
		_, ofSegment := slices.BinarySearchFunc(t.log.Segments, at, func(g *Segment, at int64) int {
			return cmp.Compare(g.BaseOffset, at)
		})
		return at != t.used && !ofSegment
	}
	for i, at := range t.plan.Snapshots {
		name := layout.SegmentFile(t.Dir, at, layout.SnapshotSuffix)
		if i == len(t.plan.Snapshots)-1 || !stray(at) || slices.Contains(t.remove, name) {
			continue
		}
		if err := t.FS.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

func (g *Segment) path(suffix string) string { return layout.SegmentFile(g.dir, g.BaseOffset, suffix) }

// open returns the .log file, which is open until so many others were used since.
func (t *Task) open(g *Segment) (vfs.File, error) {
	if g.file != nil {
		return g.file, nil
	}
	if len(t.opened) == recoveryFiles {
		oldest := t.opened[0]
		t.opened = append(t.opened[:0], t.opened[1:]...)
		if err := oldest.close(); err != nil {
			return nil, err
		}
	}
	f, err := t.FS.OpenFile(g.path(layout.LogSuffix), 0)
	if err != nil {
		return nil, err
	}
	g.file = f
	t.opened = append(t.opened, g)
	return f, nil
}

// close lets go of the file: an idle partition holds no descriptor.
func (g *Segment) close() error {
	f := g.file
	if g.file = nil; f == nil {
		return nil
	}
	return f.Close()
}

// rebuild makes the indexes of a segment from its batch headers, and has them written.
func (t *Task) rebuild(g *Segment, reason any) error {
	t.Logger.Warn("index rebuilt", "file", g.path(layout.IndexSuffix), "reason", reason)
	f, err := t.open(g)
	if err != nil {
		return err
	}
	if g.Index, err = logfile.BuildIndex(f, g.SizeBytes, g.BaseOffset); err != nil {
		return fmt.Errorf("%s: %w", g.path(layout.LogSuffix), err)
	}
	if g.Sealed {
		t.log.Seals = append(t.log.Seals, Seal{Segment: g})
	}
	return nil
}

// positionBefore is where to begin to look for the batch that holds offset.
func (t *Task) positionBefore(g *Segment, offset int64) (int64, error) {
	m := g.Index
	if m == nil {
		m = g.read
	}
	if m == nil {
		offsets, times, err := index.ReadFiles(t.FS, g.path(layout.IndexSuffix), g.path(layout.TimeIndexSuffix), g.SizeBytes, t.sums(g))
		if err == nil {
			m = index.Decode(offsets, times)
			g.read = m
		} else {
			if err := t.rebuild(g, err); err != nil {
				return 0, err
			}
			m = g.Index
		}
	}
	relative := int32(min(max(offset-g.BaseOffset, 0), 1<<31-1))
	at := int64(index.FloorOffset(m.Offsets.View(), relative))
	if m == g.Index || at == 0 {
		return at, nil
	}
	if err := t.namesBatch(g, at, offset); err != nil { // the index file is well formed and wrong
		if err := t.rebuild(g, err); err != nil {
			return 0, err
		}
		at = int64(index.FloorOffset(g.Index.Offsets.View(), relative))
	}
	return at, nil
}

// namesBatch says whether a batch stands at a position that an index names for an offset.
func (t *Task) namesBatch(g *Segment, at, offset int64) error {
	f, err := t.open(g)
	if err != nil {
		return err
	}
	return logfile.NamesBatch(f, g.BaseOffset, g.SizeBytes, at, offset)
}

// sums are what the index files were written with, as far as that is known.
func (t *Task) sums(g *Segment) *index.Sums {
	if g.Sealed && t.plan.Has(g.BaseOffset, layout.SumsSuffix) {
		return index.ReadSums(t.FS, g.path(layout.SumsSuffix))
	}
	return g.Sums
}

// loadEpochs reads leader-epoch-checkpoint; when it is lost the epochs are taken from the batches.
func (t *Task) loadEpochs() {
	err := t.log.Epochs.Load(t.FS, t.Dir)
	if err == nil {
		return
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil // mostly there was none
	}
	t.loseEpochs(err)
}

// loseEpochs has the epochs taken from the log.
func (t *Task) loseEpochs(reason error) {
	if reason != nil {
		t.Logger.Warn("leader epochs rebuilt from the log", "dir", t.Dir, "reason", reason)
	}
	t.log.Epochs = checkpoint.Epochs{Dirty: true}
	t.epochLost = true
}
