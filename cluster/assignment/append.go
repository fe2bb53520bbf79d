package assignment

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"

	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// errConflict says that another writer has appended first.
var errConflict = errors.New("another writer was first")

// conflictError is errConflict with the id of the entry that was first.
type conflictError struct{ id uint64 }

func (conflictError) Error() string { return errConflict.Error() }
func (conflictError) Unwrap() error { return errConflict }

// deltaBetween is never nil, even if the changes of a batch have undone each other.
func deltaBetween(base, next *State) *delta {
	if d := diff(base, next); d != nil {
		return d
	}
	return &delta{Version: next.Version, scalars: scalarsOf(next)}
}

// append makes next the state after last, unless the error is errConflict. After any other error
// that may or may not have happened. No id may be used twice.
func (f *files) append(next *State, id uint64) error {
	d := deltaBetween(f.state, next)
	body, err := json.Marshal(d)
	if err != nil {
		return err
	}
	// An entry that cannot be read would stop every broker.
	if len(body) > limits.AssignmentEntryBytes {
		return fmt.Errorf("the change takes %d bytes; the limit is %d", len(body), limits.AssignmentEntryBytes)
	}
	if next, err = advance(f.state, body); err != nil {
		return err
	}
	h := header{number: f.last.number + 1, id: id, parent: f.last.id, snapshot: f.last.snapshot}
	temporary := f.path(temporaryName(h.number, h.id))
	if h.number-h.snapshot < f.interval || !f.writeSnapshot(temporary, &h, next) {
		err = f.change(func() error {
			return f.writeDelta(temporary, encodeEntry(&h, body), isUrgent(f.state, d))
		})
	}
	if err == nil {
		err = f.commit(temporary, h)
	}
	if err == nil {
		f.state, f.last = next, h
		f.writeHead()
	}
	if removeErr := f.change(func() error { return f.volume.Remove(temporary) }); removeErr != nil {
		f.logger.Debug("a temporary file is left until old entries are removed", "error", removeErr)
	}
	return err
}

// writeSnapshot reports whether it has succeeded. If not, the much smaller delta may still fit.
func (f *files) writeSnapshot(temporary string, h *header, state *State) bool {
	snapshot := *h
	snapshot.snapshot = h.number
	body, err := encodeSnapshot(state)
	if err == nil && len(body) > limits.AssignmentEntryBytes {
		err = fmt.Errorf("it takes %d bytes", len(body))
	}
	if err == nil {
		err = f.volume.WriteSynced(temporary, vfs.Create|vfs.Exclusive, encodeEntry(&snapshot, body))
	}
	if err != nil {
		f.logger.Debug("the snapshot of the assignment is postponed", "error", errors.Join(err, f.volume.Remove(temporary)))
		return false
	}
	*h = snapshot
	return true
}

// commit links a synced file as the next entry.
func (f *files) commit(temporary string, h header) error {
	name := f.path(entryName(h.number))
	err := f.change(func() error { return f.link(temporary, name) })
	if err != nil {
		// The error does not tell: NFS reports EEXIST for a link that it has sent twice, and sshfs
		// reports EPERM for a name that exists.
		f.volume.Revalidate(name)
		if found, _, readErr := f.read(h.number, false); readErr == nil && found == h {
			err = nil
		} else if readErr == nil {
			err = conflictError{found.id}
		}
	}
	if verifyErr := f.verify(f.last); verifyErr != nil {
		// This is no conflict: the entry may have been true when it was linked, so its changes must not be repeated.
		return fmt.Errorf("entry %d of %s may not count, because entry %d cannot be confirmed: %w", h.number, f.dir, f.last.number, verifyErr)
	}
	if err != nil {
		return err
	}
	return f.volume.FS.SyncDir(f.dir)
}

// prune removes the entries that are more than one interval older than the newest snapshot.
func (f *files) prune() error {
	keep := f.last.snapshot - f.interval
	// A listing may be out of date, and the order must hold even then. True entries have no gaps.
	oldest := keep
	for oldest > 1 {
		exists, err := f.volume.Exists(f.path(entryName(oldest - 1)))
		if err != nil {
			return err
		}
		if !exists {
			break
		}
		oldest--
	}
	for number := oldest; number < keep; number++ {
		if err := f.volume.Remove(f.path(entryName(number))); err != nil {
			return err
		}
	}
	entries, err := f.volume.List(f.dir)
	for _, e := range entries { // false entries and temporary files
		if number, _ := parseName(e.Name); number > 0 && number < keep {
			err = errors.Join(err, f.volume.Remove(f.path(e.Name)))
		}
	}
	return err
}

// Create writes the first entry of a log into dir, unless there is a log already. Several processes
// may call it at once; Open tells whose state counts.
func Create(volume vfs.Volume, dir string, state *State) error {
	if err := volume.MakeDir(dir); err != nil {
		return err
	}
	f := &files{volume: volume, dir: dir, block: vfs.AlignedBytes(vfs.BlockBytes)}
	if end, err := f.findEnd(header{}); end > 0 || err != nil {
		return err
	}
	body, err := encodeSnapshot(state)
	if err != nil {
		return err
	}
	h := header{number: 1, id: rand.Uint64(), snapshot: 1}
	if err := volume.PutIfAbsent(f.path(entryName(1)), encodeEntry(&h, body), 0o640); err != nil {
		return err
	}
	if !volume.Local {
		return nil // the controller makes the reserve, which would slow the other starts now
	}
	if first, _, err := f.read(1, false); err != nil || first != h {
		return err // the reserve is left to the process that was first
	}
	return f.refill()
}
