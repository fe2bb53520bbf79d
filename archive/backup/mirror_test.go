package backup

import (
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"kaas/cluster/sharedvolume"
	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
)

const (
	sourceEpoch    = 3
	sourceProducer = 7
	// The copy has a transaction open from openAt, and ends at copiedEnd.
	openAt, copiedEnd = 5, 10
)

// mirrored is a partition of a real log store, which an archiver and a directory back up.
type mirrored struct {
	*archived
	store *logstore.Store
	log   *logstore.Partition
}

// newMirrored returns a partition that is empty, and does not follow yet. Its segments do not roll.
func newMirrored(t *testing.T) *mirrored {
	dir := testutil.MemoryDir(t)
	store := openStoreAt(t, dir)
	testutil.Must(t, os.Mkdir(filepath.Join(dir, "resources"), 0o755))
	config := logstore.DefaultConfig()
	config.RetentionMs, config.MirrorFollowing = -1, true
	log, err := store.Ensure("t", [16]byte{1}, 0, config)
	testutil.Must(t, err)
	return &mirrored{archive(t, nil, dir), store, log}
}

func fromSource(b []byte, offset int64) []byte {
	batch.View(b).SetBaseOffset(offset)
	batch.View(b).SetPartitionLeaderEpoch(sourceEpoch)
	return b
}

// follow copies three batches with gaps between them. The second opens a transaction.
func (m *mirrored) follow() {
	transactional := batch.Builder{Transactional: true, HasProducer: true, ProducerID: sourceProducer}
	transactional.Append(1, nil, nil)
	open, err := transactional.Build(nil)
	testutil.Must(m.t, err)
	testutil.Must(m.t, m.log.Mirrored().Follow("source", [16]byte{9}, sourceEpoch))
	m.copy(fromSource(oneBatch(0, nil, nil), 0))
	m.copy(fromSource(open, openAt))
	m.copy(fromSource(oneBatch(0, nil, nil), copiedEnd-1))
}

func (m *mirrored) copy(b []byte) {
	testutil.Must(m.t, m.log.Mirrored().Append(m.log.LogEndOffset(), b))
	testutil.Must(m.t, m.log.Mirrored().NoteProgress(1, false, nil)) // it syncs the log
}

// eachRestore checks the restores of a new cut and of a backup in a directory.
// Both must have the volume's segments, byte for byte.
func (m *mirrored) eachRestore(check func(t *testing.T, restored *logstore.Partition)) {
	m.settle()
	m.isStale("", "")
	directory := testutil.MemoryDir(m.t)
	_, err := Take(m.t.Context(), Options{Dir: directory, LogDirs: m.dirs})
	testutil.Must(m.t, err)
	for name, o := range testutil.Sorted(map[string]Options{
		"bucket":    {Bucket: m.memory, RestoreOptions: RestoreOptions{Copy: true}},
		"directory": {Dir: directory},
	}) {
		m.t.Run(name, func(t *testing.T) {
			o.LogDirs = []string{testutil.MemoryDir(t)}
			_, err := Restore(t.Context(), o)
			testutil.Must(t, err)
			if !maps.Equal(contents(t, o.LogDirs...), contents(t, m.dirs...)) {
				t.Error("the restored segments differ from the volume's")
			}
			restored := openStoreAt(t, o.LogDirs...).Get("t", 0)
			if restored.LeaderEpoch() < m.log.LeaderEpoch() {
				t.Errorf("the leader epoch has fallen from %d to %d", m.log.LeaderEpoch(), restored.LeaderEpoch())
			}
			check(t, restored)
		})
	}
}

// goesOnFollowing requires a copy in which the source can still commit the open transaction.
func goesOnFollowing(t *testing.T, p *logstore.Partition) {
	if !p.Mirror().File.Following() || p.LastStableOffset() != openAt || p.LogEndOffset() != copiedEnd {
		t.Fatalf("the log is stable up to %d and ends at %d; %+v", p.LastStableOffset(), p.LogEndOffset(), p.Mirror().File)
	}
	if _, err := p.AppendRecords(oneBatch(0, nil, nil), logstore.AppendOptions{}); !errors.Is(err, logstore.ErrMirrored) {
		t.Errorf("an append gets %v", err)
	}
	if epoch, end := p.Epochs().EndOffset(p.LeaderEpoch()); epoch != sourceEpoch || end != copiedEnd {
		t.Errorf("the last epoch is %d, and ends at %d", epoch, end)
	}
	commit := batch.EndTxnMarker(nil, sourceProducer, 0, true, 0, 1)
	testutil.Must(t, p.Mirrored().Append(copiedEnd, fromSource(commit, copiedEnd)))
	testutil.Must(t, p.Mirrored().NoteProgress(2, false, nil))
	aborted, err := p.Reader().Aborted(nil, 0, copiedEnd+1, nil)
	if err != nil || len(aborted) > 0 || p.LastStableOffset() != copiedEnd+1 {
		t.Errorf("after the commit the log is stable up to %d, with the aborts %v: %v", p.LastStableOffset(), aborted, err)
	}
}

func TestRestoredCopyGoesOnFollowing(t *testing.T) {
	m := newMirrored(t)
	m.follow()
	m.eachRestore(goesOnFollowing)
}

// restoreCut opens the partition of the newest cut.
func (m *mirrored) restoreCut() *logstore.Partition {
	o := Options{Bucket: m.memory, RestoreOptions: RestoreOptions{Copy: true}}
	o.LogDirs = []string{testutil.MemoryDir(m.t)}
	_, err := Restore(m.t.Context(), o)
	testutil.Must(m.t, err)
	return openStoreAt(m.t, o.LogDirs...).Get("t", 0)
}

// A restore aborts the open transactions of a stale partition, but those of a copy are the source's.
func TestStaleCopyGoesOnFollowing(t *testing.T) {
	m := newMirrored(t)
	m.follow()
	m.settle()
	testutil.Must(t, m.store.Close(t.Context()))
	testutil.Must(t, os.RemoveAll(filepath.Join(m.dirs[0], "t-0")))
	m.round()
	m.isStale("t-0", "")
	goesOnFollowing(t, m.restoreCut())
}

func TestCopyOnASharedVolumeGoesOnFollowing(t *testing.T) {
	m := newMirrored(t)
	m.follow()
	m.stop()
	testutil.Must(t, m.store.Close(t.Context()))
	logger := slog.New(slog.DiscardHandler)
	pool, err := sharedvolume.Open(t.Context(), sharedvolume.Options{Dirs: m.dirs, Logger: logger})
	testutil.Must(t, err)
	defer func() { testutil.Must(t, pool.Close()) }()
	source := withoutResources{&cluster{scanner: newScanner(logger), pool: pool}}
	m.term, err = beginTerm(t.Context(), m.archiver.options, source)
	testutil.Must(t, err)
	m.settle()
	m.isStale("", "")
	goesOnFollowing(t, m.restoreCut())
}

func TestPartitionBecomesACopyBetweenCuts(t *testing.T) {
	m := newMirrored(t)
	m.settle()
	m.round()
	m.follow()
	m.eachRestore(goesOnFollowing)
}

func TestPromotionBetweenCuts(t *testing.T) {
	for name, open := range testutil.Sorted(map[string]bool{"with an abort": true, "without a new batch": false}) {
		t.Run(name, func(t *testing.T) {
			m := newMirrored(t)
			m.follow()
			if !open {
				m.copy(fromSource(batch.EndTxnMarker(nil, sourceProducer, 0, true, 0, 1), copiedEnd))
			}
			m.settle()
			m.round()
			testutil.Must(t, m.log.Mirrored().Promote())
			m.eachRestore(func(t *testing.T, p *logstore.Partition) {
				if p.Mirror().File.Phase != checkpoint.MirrorPromoted || p.LastStableOffset() != copiedEnd+1 {
					t.Fatalf("the log is stable up to %d; %+v", p.LastStableOffset(), p.Mirror().File)
				}
				_, err := p.AppendRecords(oneBatch(0, nil, nil), logstore.AppendOptions{LeaderEpoch: p.LeaderEpoch()})
				testutil.Must(t, err)
				// A consumer that has read further at the source goes back to the promotion.
				epoch, end := p.Epochs().EndOffset(sourceEpoch)
				if want := m.log.Mirror().File.PromotedAt; epoch != sourceEpoch || end != want {
					t.Errorf("epoch %d ends at %d, want %d at %d", epoch, end, sourceEpoch, want)
				}
			})
		})
	}
}

// The archiver reads kaas-mirror after the records, so a cut can have a promotion without its aborts.
func TestPromotionDuringACutIsRepeated(t *testing.T) {
	m := newMirrored(t)
	m.follow()
	m.settle()
	m.round()
	promoting := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if filepath.Base(op.Name) == checkpoint.MirrorName {
			return m.log.Mirrored().Promote()
		}
		return nil
	}}
	m.term.logs["t-0"].volume.FS = promoting
	m.term.source = hooked{source: m.term.source, change: func(p *place) { p.volume.FS = promoting }}
	m.round()

	p := m.restoreCut()
	if p.Mirror().File.Following() || p.ReadOnly() != (p.LogEndOffset() == copiedEnd) {
		t.Fatalf("the log ends at %d; %+v", p.LogEndOffset(), p.Mirror().File)
	}
	testutil.Must(t, p.Mirrored().Promote())
	if p.ReadOnly() || p.LastStableOffset() != copiedEnd+1 {
		t.Errorf("the log is stable up to %d; %+v", p.LastStableOffset(), p.Mirror().File)
	}
}
