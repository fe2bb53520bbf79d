package commit

import (
	"errors"
	"fmt"
	"math"

	"kaas/logstore/journal"
)

// AllSegments is the base offset with which Forget covers a whole log.
const AllSegments = math.MaxInt64

// ErrBusy says that Forget found no space in the journal.
var ErrBusy = errors.New("the commit journal is full until the logs are written back, try again later")

// Forget durably cancels the journal's entries for the segments of logs below a base offset, before
// those are replaced or moved. Their files must be synced. It waits for a round.
func (v *Pipeline) Forget(baseOffset int64, members ...*Member) error {
	v.takeTurn()
	defer v.turn.Unlock()
	members, err := v.inJournal(members)
	if err != nil {
		return err
	}
	for len(members) > 0 {
		spaceBytes := v.makeSpace() + ForgetBytes
		var b journal.Block
		b.Reset()
		for _, m := range members {
			entry := m.log.Entry()
			if b.Room(entry.Topic, 0) > spaceBytes {
				break
			}
			entry.BaseOffset, entry.Forget = baseOffset, true
			b.Add(&entry, 0)
		}
		if b.Entries() == 0 {
			return ErrBusy
		}
		if err := v.write(&b, nil); err != nil {
			return err
		}
		if baseOffset == AllSegments {
			for _, m := range members[:b.Entries()] {
				m.journalID = 0
			}
		}
		members = members[b.Entries():]
	}
	return nil
}

// inJournal returns the members that have entries, and fails if those cannot be cancelled.
//
// +checklocks:v.turn
func (v *Pipeline) inJournal(members []*Member) (found []*Member, err error) {
	for _, m := range members {
		if err := v.CheckKept(m.log.Entry()); err != nil {
			return nil, err
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, m := range members {
		if v.journal != nil && m.journalID == v.journal.ID() {
			found = append(found, m)
		}
	}
	if len(found) > 0 && v.state == JournalFailed {
		return nil, fmt.Errorf("the commit journal failed: %w", v.failure)
	}
	return found, nil
}
