package producer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"kaas/internal/base/crc32c"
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
// An entry that was born after a snapshot is left out of it. So may one that is evicted meanwhile.
type Snapshot struct {
	states  *States          // nil: encoded
	number  uint32           // States.snapshotCount, including this one
	saved   map[int64]*entry // owner: the lock of states
	gone    map[int64]bool   // saved ones that were taken out of the map; owner: the lock of states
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
	if len(s.byID) <= snapshotProducersAtOnce {
		return Encoded(s.Encode())
	}
	s.snapshotCount++
	n := &Snapshot{states: s, number: s.snapshotCount, saved: map[int64]*entry{}, gone: map[int64]bool{}}
	s.snapshots = append(s.snapshots, n)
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

// dropSaved takes an evicted producer out of the waiting snapshots too, or its eviction would free
// nothing. It stays if one of them has its open transaction, which a replay from there needs.
func (s *States) dropSaved(id int64) {
	for _, n := range s.snapshots {
		if e := n.saved[id]; e != nil && e.txnFirstOffset >= 0 {
			return
		}
	}
	for _, n := range s.snapshots {
		if n.saved[id] != nil {
			delete(n.saved, id)
			delete(n.gone, id)
			s.savedCount--
		}
	}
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
	n.encoded = finishSnapshot(n.endLocked(lock, all))
	n.states, n.saved, n.gone = nil, nil, nil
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
	older := max(int(e.count)-1, 0)
	b = append(b, byte(older))
	for _, x := range e.batches[:older] {
		b = binary.BigEndian.AppendUint32(b, uint32(x.lastSequence))
		b = binary.BigEndian.AppendUint32(b, uint32(x.offsetDelta))
		b = binary.BigEndian.AppendUint64(b, uint64(x.LastOffset))
		b = binary.BigEndian.AppendUint64(b, uint64(x.TimestampMs))
	}
	return append(b, make([]byte, (Window-1-older)*olderBatchBytes)...)
}

// finishSnapshot makes the file of wide entries: sorted by producer id, each once, and behind them the windows, if there are any.
// Adding clockStepMs makes their times wall times.
func finishSnapshot(all []wideEntry, clockStepMs int64) []byte {
	olderBytes := 0
	for i := range all {
		olderBytes += int(all[i][snapshotEntryBytes]) * olderBatchBytes
		timestamp := all[i][snapshotTimestampAt:]
		binary.BigEndian.PutUint64(timestamp, uint64(be64(timestamp)+clockStepMs))
	}
	slices.SortFunc(all, func(x, y wideEntry) int { return bytes.Compare(x[:8], y[:8]) }) // ids are not negative
	all = slices.CompactFunc(all, func(x, y wideEntry) bool { return [8]byte(x[:8]) == [8]byte(y[:8]) })
	b := make([]byte, snapshotHeaderBytes, snapshotHeaderBytes+len(all)*(snapshotEntryBytes+1)+len(windowsMagic)+olderBytes)
	for i := range all {
		b = append(b, all[i][:snapshotEntryBytes]...)
	}
	if olderBytes > 0 {
		b = append(b, windowsMagic...)
		for i := range all {
			older := int(all[i][snapshotEntryBytes])
			b = append(b, all[i][snapshotEntryBytes:snapshotEntryBytes+1+older*olderBatchBytes]...)
		}
	}
	put16(b, snapshotVersion)
	put32(b[6:], int32(len(all)))
	binary.BigEndian.PutUint32(b[2:], crc32c.Sum(b[6:]))
	return b
}

// readWindows takes over the older batches of entries, which are in the order of the file.
func readWindows(b []byte, entries []*entry) error {
	b, ours := bytes.CutPrefix(b, []byte(windowsMagic))
	if !ours {
		return fmt.Errorf("snapshot with %d bytes more than it has producers", len(b))
	}
	for _, e := range entries {
		if len(b) == 0 {
			return errors.New("snapshot whose windows end early")
		}
		older := int(b[0])
		b = b[1:]
		if older > Window-1 || older*olderBatchBytes > len(b) || older > 0 && e.count == 0 {
			return fmt.Errorf("snapshot with a window of %d older batches", older)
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
	}
	if len(b) > 0 {
		return fmt.Errorf("snapshot with %d bytes behind its windows", len(b))
	}
	return nil
}
