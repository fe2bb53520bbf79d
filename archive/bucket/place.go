package bucket

import (
	"errors"
	"path/filepath"
	"slices"

	"kaas/internal/limits"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// bucketPlaceTerms is how many of its earlier terms a volume remembers for each URL.
const bucketPlaceTerms = 16

// committedSuffix marks a term that has committed a manifest.
const committedSuffix = ".committed"

// Place is a volume's record of the terms that it has claimed. Each has a file of its own, so a deposed
// archiver cannot overwrite what its successor has recorded.
type Place struct {
	Volume    vfs.Volume
	Dir       string // made on demand; its parent must exist
	ClusterID string
}

// PlaceAt returns the place of the volume with this home directory.
func PlaceAt(fsys vfs.FS, home, clusterID string) Place {
	return Place{Volume: vfs.VolumeAt(fsys, home), Dir: filepath.Join(home, layout.BucketName), ClusterID: clusterID}
}

// Record durably notes that the volume may continue the cuts of a term.
func (p Place) Record(s objstore.Store, t Term) error {
	err := p.put(t.String(), s.String()+"\n")
	if vfs.IsFull(err) { // an empty file needs no block, and only cuts let tiering make room
		err = p.put(t.String(), "")
	}
	return err
}

func (p Place) put(name, content string) error {
	if err := p.Volume.MakeDir(p.Dir); err != nil {
		return err
	}
	return p.Volume.PutIfAbsent(filepath.Join(p.Dir, name), []byte(content), 0o640)
}

// Terms returns the recorded terms, ascending. A volume that has never used a bucket has none.
func (p Place) Terms() (terms []Term, err error) {
	entries, err := p.Volume.List(p.Dir)
	for _, e := range entries {
		if t, ok := parseTerm(e.Name); ok {
			terms = append(terms, t)
		}
	}
	slices.SortFunc(terms, Term.Compare)
	return terms, err
}

func (p Place) hasCommitted(t Term) (bool, error) {
	return p.Volume.Exists(filepath.Join(p.Dir, t.String()+committedSuffix))
}

func (p Place) forget(t Term) error {
	path := filepath.Join(p.Dir, t.String())
	return errors.Join(p.Volume.Remove(path+committedSuffix), p.Volume.Remove(path))
}

// settle notes that a term has committed, and forgets the oldest terms before it in the same bucket.
func (p Place) settle(s objstore.Store, own Term) error {
	if err := p.put(own.String()+committedSuffix, ""); err != nil {
		return err
	}
	terms, err := p.Terms()
	if err != nil {
		return err
	}
	kept := 0
	for _, t := range slices.Backward(terms) {
		url, err := p.Volume.ReadFile(filepath.Join(p.Dir, t.String()), limits.BucketNameBytes)
		if err != nil && !vfs.IsAbsent(err) {
			return err
		}
		if string(url) != s.String()+"\n" || t.Compare(own) >= 0 {
			continue
		}
		if kept++; kept > bucketPlaceTerms {
			if err := p.forget(t); err != nil {
				return err
			}
		}
	}
	return nil
}
