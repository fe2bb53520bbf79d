package producer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sort"
	"sync"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/logstore/index"
)

// Errors of Check and CheckMarker.
var (
	ErrOutOfOrderSequence   = errors.New("out of order sequence number")
	ErrInvalidProducerEpoch = errors.New("invalid producer epoch")
	ErrInvalidTxnState      = errors.New("invalid transaction state")
	ErrCoordinatorFenced    = errors.New("fenced transaction coordinator")
)

// noEpoch is what a producer without an epoch writes (RecordBatch.NO_PRODUCER_EPOCH).
const noEpoch = -1

// Window is how many batches of a producer are remembered (ProducerStateEntry.NUM_BATCHES_TO_RETAIN).
const Window = 5

// Batch is one of the batches that are remembered.
type Batch struct {
	lastSequence int32
	offsetDelta  int32
	LastOffset   int64
	TimestampMs  int64 // largest timestamp
}

// FirstOffset is the offset of its first record.
func (b *Batch) FirstOffset() int64 { return b.LastOffset - int64(b.offsetDelta) }

func (b *Batch) firstSequence() int32 {
	return batch.AddSequence(b.lastSequence, -b.offsetDelta)
}

// entry is what a partition knows of one producer id.
type entry struct {
	link
	epoch            int16
	coordinatorEpoch int32
	count            int8   // batches in use, oldest first
	marked           bool   // a marker is the newest, as far as it is known
	born             uint32 // States.snapshotCount when it was made
	lastTimestampMs  int64
	txnFirstOffset   int64 // -1: no open transaction
	batches          [Window]Batch
}

func (e *entry) add(b Batch) {
	if e.count == Window {
		copy(e.batches[:], e.batches[1:])
		e.count--
	}
	e.batches[e.count] = b
	e.count++
}

// olderBatches counts the batches before the newest.
func (e *entry) olderBatches() int { return max(int(e.count)-1, 0) }

// newestTimestampMs is the producer's own time of its newest batch, or 0.
func (e *entry) newestTimestampMs() int64 {
	if e.count == 0 {
		return 0
	}
	return e.batches[e.count-1].TimestampMs
}

func (e *entry) find(v batch.View) *Batch {
	if e.epoch != v.ProducerEpoch() {
		return nil
	}
	for i := range e.batches[:e.count] {
		if b := &e.batches[i]; b.firstSequence() == v.BaseSequence() && b.lastSequence == v.LastSequence() {
			return b
		}
	}
	return nil
}

// transaction is one that holds the last stable offset down: open (lastOffset -1), or ended by a marker that is not yet
// below the high watermark.
type transaction struct {
	producerID int64
	first      Position
	lastOffset int64
}

// Position is an offset and where its batch stands.
type Position struct {
	Offset int64
	Base   int64 // base offset of the segment, -1: unknown
	At     int64 // bytes from the start of the segment
}

// States is the idempotence and transaction state of a partition. It has no lock: the partition's owner serialises.
type States struct {
	byID         map[int64]*entry
	transactions []transaction // by first offset
	// SnapshotOffset is the newest .snapshot on disk (or queued); lastOffset the end of what was applied.
	SnapshotOffset int64
	Changed        bool                    // since SnapshotOffset
	verifying      map[int64]*verification // by producer id; nil when there were none yet
	lastGuard      uint64
	snapshots      []*Snapshot // not encoded yet, oldest first
	idle           idleList
	packed         packed // the producers that are not in byID

	// closedMs is about the time of the last append before the log was opened, and snapshotMs
	// that of the last one before the snapshot from which the states come.
	closedMs, snapshotMs int64
	estimated            int // producers that were packed during a replay

	idleLimit     int    // 0: snapshotProducers
	evicted       int    // producers, since the share was last told
	evictedGuard  uint64 // the highest of an evicted verification
	peak          int    // the most that the two maps have held
	iterations    int    // of inParts, in progress
	snapshotCount uint32
	savedCount    int // entries in all snapshots
	membership
}

// known returns a producer's entry for reading, or nil.
func (s *States) known(producerID int64) *entry {
	if e := s.byID[producerID]; e != nil {
		return e
	}
	return s.packed.find(producerID)
}

// all yields every producer, for reading. An entry is valid until the next one.
func (s *States) all(yield func(*entry) bool) {
	for _, e := range s.byID {
		if !yield(e) {
			return
		}
	}
	entriesOf(s.packed.blocks)(yield)
}

// Check decides over a data batch without changing anything. It returns the batch of the window that v repeats.
// Matches ProducerStateManager and ProducerAppendInfo.
func (s *States) Check(v batch.View, fromClient bool) (*Batch, error) {
	e := s.known(v.ProducerID())
	if e == nil {
		if v.ProducerEpoch() < noEpoch {
			return nil, fmt.Errorf("%w: producer %d with epoch %d", ErrInvalidProducerEpoch, v.ProducerID(), v.ProducerEpoch())
		}
		return nil, nil // a producer that the partition knows nothing of may begin at any sequence
	}
	if fromClient {
		if b := e.find(v); b != nil {
			return b, nil
		}
	}
	if v.ProducerEpoch() < e.epoch {
		return nil, fmt.Errorf("%w: producer %d has epoch %d, the batch %d", ErrInvalidProducerEpoch, v.ProducerID(), e.epoch, v.ProducerEpoch())
	}
	if fromClient {
		if err := e.checkSequence(v); err != nil {
			return nil, err
		}
	}
	if e.txnFirstOffset >= 0 && !v.IsTransactional() {
		return nil, fmt.Errorf("%w: producer %d has an open transaction and wrote outside of it", ErrInvalidTxnState, v.ProducerID())
	}
	return nil, nil
}

func (e *entry) checkSequence(v batch.View) error {
	first := v.BaseSequence()
	if e.epoch == noEpoch {
		return nil // like one that is not known
	}
	if v.ProducerEpoch() != e.epoch {
		if first != 0 {
			return fmt.Errorf("%w: producer %d began epoch %d with sequence %d instead of 0", ErrOutOfOrderSequence, v.ProducerID(), v.ProducerEpoch(), first)
		}
		return nil
	}
	last := int32(-1)
	if e.count > 0 {
		last = e.batches[e.count-1].lastSequence
	}
	if last >= 0 && first == batch.AddSequence(last, 1) || last < 0 && first == 0 {
		return nil
	}
	return fmt.Errorf("%w: producer %d epoch %d: sequence %d came, %d was the last", ErrOutOfOrderSequence, v.ProducerID(), e.epoch, first, last)
}

// CheckMarker decides over a control batch.
func (s *States) CheckMarker(v batch.View, m Marker) error {
	e := s.known(v.ProducerID())
	if e == nil {
		return nil
	}
	if v.ProducerEpoch() < e.epoch {
		return fmt.Errorf("%w: producer %d has epoch %d, the marker %d", ErrInvalidProducerEpoch, v.ProducerID(), e.epoch, v.ProducerEpoch())
	}
	if m.coordinatorEpoch < e.coordinatorEpoch {
		return fmt.Errorf("%w: epoch %d, the marker says %d", ErrCoordinatorFenced, e.coordinatorEpoch, m.coordinatorEpoch)
	}
	return nil
}

// Marker is the content of an end-transaction batch.
type Marker struct {
	valid            bool // false: another kind of control batch
	commit           bool
	coordinatorEpoch int32
}

// IsEndTxn says that it ends a transaction; other control batches do not.
func (m Marker) IsEndTxn() bool { return m.valid }

// IsCommit says that it commits.
func (m Marker) IsCommit() bool { return m.commit }

// ParseMarker reads the first record of a control batch.
func ParseMarker(v batch.View) (Marker, error) {
	it := v.Stream(batch.Bounds{})
	defer it.Close()
	if !it.Next() {
		return Marker{}, it.Err()
	}
	kind, epoch, err := batch.ParseEndTxnMarker(it.Record())
	if err != nil {
		return Marker{}, err
	}
	return Marker{kind == batch.ControlAbort || kind == batch.ControlCommit, kind == batch.ControlCommit, epoch}, nil
}

// Apply takes over a batch that stands in the log at position at. It returns the transaction that a marker aborted.
func (s *States) Apply(v batch.View, m Marker, at Position, nowMs int64) {
	if !v.HasProducerID() {
		return
	}
	s.Changed = true
	e := s.byID[v.ProducerID()]
	savedBefore := s.savedCount
	isNew := e == nil
	if isNew {
		if e = s.packed.take(v.ProducerID()); e == nil {
			e = &entry{epoch: v.ProducerEpoch(), coordinatorEpoch: -1, txnFirstOffset: -1}
		}
		e.id, e.born = v.ProducerID(), s.snapshotCount
		s.byID[e.id] = e
	}
	if len(s.snapshots) > 0 {
		s.touch(e.id, e)
	}
	txnBefore := e.txnFirstOffset
	s.applyTo(e, v, m, at, nowMs)
	if e.txnFirstOffset < 0 {
		s.idle.use(&e.link, nowMs)
	}
	if isNew || e.marked || e.txnFirstOffset != txnBefore || s.savedCount != savedBefore {
		s.makeRoom()
	}
}

func (s *States) applyTo(e *entry, v batch.View, m Marker, at Position, nowMs int64) {
	if e.epoch != v.ProducerEpoch() {
		e.epoch, e.count = v.ProducerEpoch(), 0
	}
	e.lastTimestampMs = max(e.lastTimestampMs, nowMs)
	e.marked = v.IsControl()
	if v.IsControl() {
		// In transaction version 2 a marker has the epoch of the next transaction, which may be waiting for it.
		if next := s.verifying[v.ProducerID()]; next != nil && !(next.raisesEpoch && next.epoch == v.ProducerEpoch()) {
			s.endVerification(e.id)
		}
		if m.valid {
			e.coordinatorEpoch = m.coordinatorEpoch
			s.end(v.ProducerID(), e, v.LastOffset())
		}
		return
	}
	if v.BaseSequence() >= 0 {
		e.add(Batch{v.LastSequence(), v.LastOffsetDelta(), v.LastOffset(), v.MaxTimestamp()})
	}
	if v.IsTransactional() && e.txnFirstOffset < 0 {
		s.endVerification(e.id)
		s.idle.remove(&e.link)
		e.txnFirstOffset = at.Offset
		s.transactions = append(s.transactions, transaction{producerID: v.ProducerID(), first: at, lastOffset: -1})
	}
}

// end closes the producer's transaction at the marker's offset.
func (s *States) end(producerID int64, e *entry, markerOffset int64) {
	if e.txnFirstOffset < 0 {
		return
	}
	e.txnFirstOffset = -1
	for i := range s.transactions {
		if t := &s.transactions[i]; t.producerID == producerID && t.lastOffset < 0 {
			t.lastOffset = markerOffset
			return
		}
	}
}

// AbortedBy is the index entry that the marker makes, if it aborts an open transaction.
func (s *States) AbortedBy(v batch.View, m Marker) (index.AbortedTxn, bool) {
	e := s.byID[v.ProducerID()]
	if e == nil || e.txnFirstOffset < 0 || !m.valid || m.commit {
		return index.AbortedTxn{}, false
	}
	stable := v.LastOffset() + 1
	for _, t := range s.transactions {
		if t.lastOffset < 0 && t.producerID != v.ProducerID() {
			stable = t.first.Offset
			break
		}
	}
	return index.AbortedTxn{ProducerID: v.ProducerID(), FirstOffset: e.txnFirstOffset, LastOffset: v.LastOffset(), LastStableOffset: stable}, true
}

// Committed forgets transactions whose marker lies below the high watermark and returns the first one that is left.
func (s *States) Committed(highWatermark int64) (first Position, any bool) {
	if len(s.transactions) == 0 {
		return Position{}, false
	}
	kept := s.transactions[:0]
	for _, t := range s.transactions {
		if t.lastOffset < 0 || t.lastOffset >= highWatermark {
			kept = append(kept, t)
		}
	}
	s.transactions = kept
	if len(kept) == 0 {
		return Position{}, false
	}
	return kept[0].first, true
}

// Snapshot format (ProducerStateManager.java, message ProducerSnapshot v1), big-endian; docs/dev/formats/snapshot.md:
//
//	version int16 = 1, crc uint32 (CRC32C of what follows), count int32, then per producer 46 bytes:
//	producerId int64, epoch int16, lastSequence int32, lastOffset int64, offsetDelta int32, timestamp int64,
//	coordinatorEpoch int32, currentTxnFirstOffset int64
//
// then, of ours, the older batches of the windows (readWindow).
const (
	snapshotVersion     = 1
	snapshotHeaderBytes = 10
	snapshotEntryBytes  = 46
	snapshotTimestampAt = 26
)

// Encode makes the bytes of a snapshot of now.
func (s *States) Encode() []byte {
	all := make([]wideEntry, 0, len(s.byID))
	for id, e := range s.byID {
		all = e.appendWide(all, id)
	}
	return finishSnapshot(all, s.packed.blocks, s.clockStepMs())
}

// EncodeOpen is Encode for only the producers with an open transaction.
func (s *States) EncodeOpen() []byte {
	var all []wideEntry
	for id, e := range s.byID {
		if e.txnFirstOffset >= 0 {
			all = e.appendWide(all, id)
		}
	}
	return finishSnapshot(all, nil, s.clockStepMs())
}

// decodedProducers is the size of a snapshot above which Decode packs the idle producers at once.
const decodedProducers = 2048

func decodeEntry(r []byte) entry {
	e := entry{epoch: be16(r[8:]), lastTimestampMs: be64(r[snapshotTimestampAt:]), coordinatorEpoch: be32(r[34:]), txnFirstOffset: be64(r[38:])}
	e.id, e.usedMs = be64(r), e.lastTimestampMs
	if seq := be32(r[10:]); seq >= 0 {
		e.add(Batch{seq, be32(r[22:]), be64(r[14:]), e.lastTimestampMs})
	}
	return e
}

// Decode reads a snapshot.
func Decode(b []byte) (*States, error) {
	if len(b) < snapshotHeaderBytes {
		return nil, fmt.Errorf("snapshot of %d bytes", len(b))
	}
	if v := be16(b); v != snapshotVersion {
		return nil, fmt.Errorf("snapshot version %d", v)
	}
	if got, want := crc32c.Sum(b[6:]), binary.BigEndian.Uint32(b[2:]); got != want {
		return nil, fmt.Errorf("snapshot CRC32C is %#x, computed %#x", want, got)
	}
	if n := be32(b[6:]); n < 0 || int64(len(b)-snapshotHeaderBytes) < int64(n)*snapshotEntryBytes {
		return nil, fmt.Errorf("snapshot of %d producers has %d bytes", n, len(b))
	}
	s, count := New(), int(be32(b[6:]))
	end := snapshotHeaderBytes + count*snapshotEntryBytes
	windows, hasWindows := bytes.CutPrefix(b[end:], []byte(windowsMagic))
	if !hasWindows && end < len(b) {
		return nil, fmt.Errorf("snapshot with %d bytes more than it has producers", len(b)-end)
	}
	var entries []*entry
	var toPack []entry
	for at := snapshotHeaderBytes; at < end; at += snapshotEntryBytes {
		e := decodeEntry(b[at:])
		if hasWindows {
			var err error
			if windows, err = e.readWindow(windows); err != nil {
				return nil, err
			}
		}
		s.snapshotMs = max(s.snapshotMs, e.lastTimestampMs)
		if e.txnFirstOffset >= 0 {
			s.transactions = append(s.transactions, transaction{producerID: e.id, first: Position{Offset: e.txnFirstOffset, Base: -1}, lastOffset: -1})
		} else if count > decodedProducers {
			if toPack = append(toPack, e); len(toPack) == blockEntries {
				s.packed.load(toPack)
				toPack = toPack[:0]
			}
			continue
		}
		s.byID[e.id] = new(e)
		entries = append(entries, s.byID[e.id])
	}
	if len(windows) > 0 {
		return nil, fmt.Errorf("snapshot with %d bytes behind its windows", len(windows))
	}
	s.packed.load(toPack)
	s.closedMs = s.snapshotMs
	s.rankDecoded(entries)
	sort.Slice(s.transactions, func(i, j int) bool { return s.transactions[i].first.Offset < s.transactions[j].first.Offset })
	return s, nil
}

// New knows no producer.
func New() *States {
	return &States{byID: map[int64]*entry{}, SnapshotOffset: -1}
}

// LastBatches is, by producer id, the batch that keeps the producer's state when a log is compacted
// (UnifiedLog.lastRecordsOfActiveProducers). lock guards the states; it is taken again and again for a moment.
func (s *States) LastBatches(lock sync.Locker) map[int64]LastBatch {
	all := map[int64]LastBatch{}
	note := func(id int64, e *entry) {
		last := LastBatch{Epoch: e.epoch, LastOffset: -1}
		if e.count > 0 {
			last.LastOffset = e.batches[e.count-1].LastOffset
		}
		all[id] = last
	}
	s.inParts(lock, note)
	// One that was unpacked meanwhile is left out. Its last batch is too new to be compacted.
	lock.Lock()
	blocks := slices.Clone(s.packed.blocks)
	lock.Unlock()
	for e := range entriesOf(blocks) {
		note(e.id, e)
	}
	return all
}

// LastBatch is a producer's newest batch with a sequence; LastOffset -1: there is none, its markers tell its epoch.
type LastBatch struct {
	LastOffset int64
	Epoch      int16
}

// IDs are the producers that are known.
func (s *States) IDs() iter.Seq[int64] {
	return func(yield func(int64) bool) {
		s.all(func(e *entry) bool { return yield(e.id) })
	}
}

// Len is how many producers are known.
func (s *States) Len() int { return len(s.byID) + s.packed.count }

// SnapshotTaken notes that a snapshot of now stands, or is about to be written, at offset.
func (s *States) SnapshotTaken(offset int64) { s.Changed, s.SnapshotOffset = false, offset }

// Locate asks for the place of each transaction whose place is not known, as after Decode.
func (s *States) Locate(find func(offset int64) (Position, error)) error {
	for i := range s.transactions {
		t := &s.transactions[i]
		if t.first.Base >= 0 {
			continue
		}
		var err error
		if t.first, err = find(t.first.Offset); err != nil {
			return err
		}
	}
	return nil
}

func be16(b []byte) int16     { return int16(binary.BigEndian.Uint16(b)) }
func be32(b []byte) int32     { return int32(binary.BigEndian.Uint32(b)) }
func be64(b []byte) int64     { return int64(binary.BigEndian.Uint64(b)) }
func put16(b []byte, v int16) { binary.BigEndian.PutUint16(b, uint16(v)) }
func put32(b []byte, v int32) { binary.BigEndian.PutUint32(b, uint32(v)) }
