package trash

import (
	"cmp"
	"errors"
	"io/fs"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/meta"
)

// Action is what a request asks for. It is the suffix of the request's file, which is empty.
type Action string

// The actions of `kaas trash`.
const (
	Restore Action = ".restore"
	Replace Action = ".replace" // restore, and move the topic that has the name to the trash
	Purge   Action = ".purge"
)

// refusalSuffix marks the file with the reason why the broker did not carry out a request.
const refusalSuffix = ".refused"

var requestSuffixes = []string{string(Restore), string(Replace), string(Purge), refusalSuffix}

// Request asks the broker to act on one entry.
type Request struct {
	ID     meta.UUID
	Action Action
}

// Rows implements Inbox.
func (d Dir) Rows() (rows []Row, err error) {
	entries, unreadable := d.List()
	requests, err := d.Requests()
	pending := map[meta.UUID]Action{}
	for _, r := range requests {
		pending[r.ID] = r.Action
	}
	for _, e := range entries {
		rows = append(rows, Row{e.Item(), len(e.Offsets), pending[e.ID()], e.Topic})
	}
	return rows, errors.Join(unreadable, err)
}

// Submit implements Inbox. It only leaves a file, so it needs no lock and no network access.
func (d Dir) Submit(it Item, action Action) (Outcome, error) {
	if err := d.remove(it.ID, requestSuffixes...); err != nil {
		return nil, err
	}
	f, err := d.FS.OpenFile(d.file(it.ID, string(action)), vfs.Create)
	if err != nil {
		return nil, err
	}
	return func() (bool, string, error) { return d.outcome(Request{it.ID, action}) }, errors.Join(f.Close(), d.sync())
}

func (d Dir) outcome(r Request) (answered bool, refusal string, err error) {
	if _, err := d.FS.Stat(d.file(r.ID, string(r.Action))); !errors.Is(err, fs.ErrNotExist) {
		return false, "", err
	}
	reason, err := vfs.ReadFile(d.FS, d.file(r.ID, refusalSuffix), limits.StoreFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return true, "", nil
	}
	return true, cmp.Or(string(reason), "the broker's log has the reason"), errors.Join(err, d.remove(r.ID, refusalSuffix))
}

// Requests returns the requests that wait for an answer. Those that destroy come last.
func (d Dir) Requests() (requests []Request, err error) {
	ids, err := d.ids()
	for _, action := range []Action{Restore, Replace, Purge} {
		for _, id := range ids[string(action)] {
			requests = append(requests, Request{id, action})
		}
	}
	return requests, err
}

// Requests implements Store.
func (b *Bin) Requests() ([]Request, error) { return b.dir.Requests() }

// Refuse implements Store. Remove answers the requests that are carried out.
func (b *Bin) Refuse(r Request, reason error, done func()) error {
	d := b.dir
	refusal := d.file(r.ID, refusalSuffix)
	defer done() // also after an error, when only the broker's log may have the reason
	if err := vfs.WriteFileAtomic(d.FS, refusal, d.Path, []byte(reason.Error())); err != nil {
		// A full disk has no room for the reason, but the request must not look carried out.
		return errors.Join(err, d.FS.Rename(d.file(r.ID, string(r.Action)), refusal))
	}
	return d.remove(r.ID, string(r.Action))
}
