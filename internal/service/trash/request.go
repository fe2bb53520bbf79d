package trash

import (
	"cmp"
	"errors"
	"io/fs"

	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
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

// Submit leaves a request for the broker. It replaces an earlier request for the same entry.
func (d Dir) Submit(r Request) error {
	if err := d.remove(r.ID, requestSuffixes...); err != nil {
		return err
	}
	f, err := d.FS.OpenFile(d.file(r.ID, string(r.Action)), vfs.Create)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), d.sync())
}

// Outcome reports whether the broker has answered a request, and its reason if it refused.
func (d Dir) Outcome(r Request) (answered bool, refusal string, err error) {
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

// Requests is Dir.Requests.
func (b *Bin) Requests() ([]Request, error) { return b.dir.Requests() }

// Refuse answers a request with the reason why it is not carried out. Remove answers the others.
func (b *Bin) Refuse(r Request, reason error) error {
	d := b.dir
	refusal := d.file(r.ID, refusalSuffix)
	if err := vfs.WriteFileAtomic(d.FS, refusal, d.Path, []byte(reason.Error())); err != nil {
		// A full disk has no room for the reason, but the request must not look carried out.
		return errors.Join(err, d.FS.Rename(d.file(r.ID, string(r.Action)), refusal))
	}
	return d.remove(r.ID, string(r.Action))
}
