package producer

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"kaas/internal/crc32c"
)

// snapshotProducersAtOnce is how many producers are looked at under the lock of their partition before appends have their
// turn: some 30 µs.
const snapshotProducersAtOnce = 256

// Snapshot is the state at one moment, which is encoded later: with many producers that takes longer than appends may wait.
//
// Proof that Encode sees the state of that moment, whatever is applied between its looks: until it has ended, States.touch saves
// how an entry was before its first change since the newest snapshot. So what an entry was at the moment of a snapshot is
// what that one has saved of it; else what the next one has; …; else it has not changed since. Encode sees each entry that
// is in the map all the time at least once (Go's iteration promises it), and those that were taken out are listed.
//
// An entry that was born after a snapshot is left out of it. That includes one that was unpacked since,
// which the snapshot has in its copy of the packed blocks.
type Snapshot struct {
	states  *States          // nil: encoded
	number  uint32           // States.snapshotCount, including this one
	saved   map[int64]*entry // owner: the lock of states
	gone    map[int64]bool   // saved ones that were taken out of the map; owner: the lock of states
	blocks  []block          // the packed producers; owner: who encodes
	encoded []byte           // owner: who encodes

	encodedBytes int64 // immutable
}

// Encoded is a snapshot that is encoded already.
func Encoded(b []byte) *Snapshot { return &Snapshot{encoded: b, encodedBytes: int64(cap(b))} }

// EncodedBytes is the memory of a snapshot that was encoded at once. The pool counts the others.
// n may be nil.
func (n *Snapshot) EncodedBytes() int64 {
	if n == nil {
		return 0
	}
	return n.encodedBytes
}

// Snapshot takes one of now. Of few producers it is encoded at once.
func (s *States) Snapshot() *Snapshot {
	if s.Len() <= snapshotProducersAtOnce {
		return Encoded(s.Encode())
	}
	s.snapshotCount++
	n := &Snapshot{states: s, number: s.snapshotCount, saved: map[int64]*entry{}, gone: map[int64]bool{}}
	n.blocks = s.packed.share()
	s.snapshots = append(s.snapshots, n)
	s.account()
	return n
}

// touch is called before an entry changes or goes.
func (s *States) touch(id int64, e *entry) {
	if len(s.snapshots) == 0 {
		return
	}
	newest := s.snapshots[len(s.snapshots)-1]
	if e.born >= newest.number || newest.saved[id] != nil {
		return
	}
	saved := *e
	saved.link = link{}
	newest.saved[id] = &saved
	s.savedCount++
}

// forget takes an entry out.
func (s *States) forget(id int64, e *entry) {
	s.touch(id, e)
	if n := len(s.snapshots); n > 0 && s.snapshots[n-1].saved[id] != nil {
		s.snapshots[n-1].gone[id] = true
	}
	s.idle.remove(&e.link)
	delete(s.byID, id)
}

// Encode makes the bytes of the snapshot. lock is the one that guards the states; it is taken again and again for a moment.
// Snapshots of the same states are encoded in the order in which they were taken, one at a time.
func (n *Snapshot) Encode(lock sync.Locker) []byte {
	s := n.states
	if s == nil {
		return n.encoded
	}
	all := make([]wideEntry, 0, s.lenLocked(lock))
	s.inParts(lock, func(id int64, e *entry) { all = s.appendSaved(all, id, e) })
	all, clockStepMs := n.endLocked(lock, all)
	n.encoded = finishSnapshot(all, n.blocks, clockStepMs)
	n.states, n.saved, n.gone, n.blocks = nil, nil, nil, nil
	return n.encoded
}

// endLocked adds what was forgotten since the snapshot was taken, which ends with this.
func (n *Snapshot) endLocked(lock sync.Locker, all []wideEntry) (_ []wideEntry, clockStepMs int64) {
	s := n.states
	lock.Lock()
	defer lock.Unlock()
	if s.snapshots[0] != n {
		panic("producer: snapshots are encoded in the order in which they were taken")
	}
	for _, later := range s.snapshots {
		for id := range later.gone {
			all = s.appendSaved(all, id, nil)
		}
	}
	s.snapshots = slices.Delete(s.snapshots, 0, 1)
	s.savedCount -= len(n.saved)
	s.account()
	return all, s.clockStepMs()
}

// appendSaved appends the entry as the oldest snapshot has it. The lock of the states is held.
func (s *States) appendSaved(all []wideEntry, id int64, e *entry) []wideEntry {
	for _, later := range s.snapshots {
		if saved := later.saved[id]; saved != nil {
			e = saved
			break
		}
	}
	if e == nil || e.born >= s.snapshots[0].number {
		return all
	}
	return e.appendWide(all, id)
}

func (s *States) lenLocked(lock sync.Locker) int {
	lock.Lock()
	defer lock.Unlock()
	return len(s.byID)
}

// inParts calls f for each entry, with lock held, and lets others have the lock in between. What comes meanwhile may be left out.
func (s *States) inParts(lock sync.Locker, f func(id int64, e *entry)) {
	lock.Lock()
	defer lock.Unlock()
	s.iterations++
	n := 0
	for id, e := range s.byID {
		f(id, e)
		if n++; n%snapshotProducersAtOnce == 0 {
			lock.Unlock()
			lock.Lock() //nolint:staticcheck // the iteration bears changes between its steps
		}
	}
	s.iterations--
}

// wideEntry is an entry as it stands in a snapshot, with the older batches of its window, padded.
type wideEntry [wideEntryBytes]byte

const (
	olderBatchBytes = 24
	wideEntryBytes  = snapshotEntryBytes + 1 + (Window-1)*olderBatchBytes
)

// windowsMagic begins what follows Kafka's part of a snapshot: the older batches. Kafka reads up to it and sums up all.
const windowsMagic = "kaaswin1"

func (e *entry) appendWide(all []wideEntry, id int64) []wideEntry {
	all = append(all, wideEntry{})
	e.encode(all[len(all)-1][:0], id)
	return all
}

// encode appends the entry's wideEntry.
func (e *entry) encode(b []byte, id int64) []byte {
	last := Batch{lastSequence: -1, LastOffset: -1}
	if e.count > 0 {
		last = e.batches[e.count-1]
	}
	b = binary.BigEndian.AppendUint64(b, uint64(id))
	b = binary.BigEndian.AppendUint16(b, uint16(e.epoch))
	b = binary.BigEndian.AppendUint32(b, uint32(last.lastSequence))
	b = binary.BigEndian.AppendUint64(b, uint64(last.LastOffset))
	b = binary.BigEndian.AppendUint32(b, uint32(last.offsetDelta))
	b = binary.BigEndian.AppendUint64(b, uint64(e.lastTimestampMs))
	b = binary.BigEndian.AppendUint32(b, uint32(e.coordinatorEpoch))
	b = binary.BigEndian.AppendUint64(b, uint64(e.txnFirstOffset))
	older := e.olderBatches()
	b = append(b, byte(older))
	for _, x := range e.batches[:older] {
		b = binary.BigEndian.AppendUint32(b, uint32(x.lastSequence))
		b = binary.BigEndian.AppendUint32(b, uint32(x.offsetDelta))
		b = binary.BigEndian.AppendUint64(b, uint64(x.LastOffset))
		b = binary.BigEndian.AppendUint64(b, uint64(x.TimestampMs))
	}
	return append(b, make([]byte, (Window-1-older)*olderBatchBytes)...)
}

func (w *wideEntry) id() int64 { return be64(w[:]) }

// window is the number of older batches, followed by them.
func (w *wideEntry) window() []byte {
	return w[snapshotEntryBytes : snapshotEntryBytes+1+int(w[snapshotEntryBytes])*olderBatchBytes]
}

// finishSnapshot makes the file of wide entries and packed ones: sorted by producer id, each once,
// and behind them the windows, if there are any. Adding clockStepMs makes their times wall times.
func finishSnapshot(all []wideEntry, blocks []block, clockStepMs int64) []byte {
	slices.SortFunc(all, func(x, y wideEntry) int { return cmp.Compare(x.id(), y.id()) })
	all = slices.CompactFunc(all, func(x, y wideEntry) bool { return x.id() == y.id() })
	count, entriesBytes := len(all), 0
	for i := range all {
		entriesBytes += snapshotEntryBytes + len(all[i].window())
	}
	for i := range blocks {
		count += int(blocks[i].count)
		entriesBytes += int(blocks[i].fileBytes)
	}
	file := make([]byte, snapshotHeaderBytes+entriesBytes+len(windowsMagic))
	at, end := snapshotHeaderBytes, snapshotHeaderBytes+count*snapshotEntryBytes
	windowAt := end + copy(file[end:], windowsMagic)
	write := func(w *wideEntry) {
		timestamp := w[snapshotTimestampAt:]
		binary.BigEndian.PutUint64(timestamp, uint64(be64(timestamp)+clockStepMs))
		at += copy(file[at:], w[:snapshotEntryBytes])
		windowAt += copy(file[windowAt:], w.window())
	}
	var unpacked wideEntry
	for e := range entriesOf(blocks) {
		for ; len(all) > 0 && all[0].id() < e.id; all = all[1:] {
			write(&all[0])
		}
		e.encode(unpacked[:0], e.id)
		write(&unpacked)
	}
	for i := range all {
		write(&all[i])
	}
	if entriesBytes == count*(snapshotEntryBytes+1) { // all windows are empty
		file = file[:end]
	}
	put16(file, snapshotVersion)
	put32(file[6:], int32(count))
	binary.BigEndian.PutUint32(file[2:], crc32c.Sum(file[6:]))
	return file
}

// readWindow takes over the entry's older batches, and returns the windows of the next entries.
func (e *entry) readWindow(b []byte) ([]byte, error) {
	if len(b) == 0 {
		return nil, errors.New("snapshot whose windows end early")
	}
	older := int(b[0])
	b = b[1:]
	if older > Window-1 || older*olderBatchBytes > len(b) || older > 0 && e.count == 0 {
		return nil, fmt.Errorf("snapshot with a window of %d older batches", older)
	}
	newest, known := e.batches[0], e.count > 0
	e.count = 0
	for ; older > 0; older-- {
		e.add(Batch{be32(b), be32(b[4:]), be64(b[8:]), be64(b[16:])})
		b = b[olderBatchBytes:]
	}
	if known {
		e.add(newest)
	}
	return b, nil
}
