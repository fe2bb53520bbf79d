package bucket

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"kaas/internal/limits"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
	"kaas/meta/lineage"
)

const (
	// cutsName has the time of each term's newest cut, written before the commit. A snapshot of the
	// volume knows the term in which it was taken, so the terms alone do not show that it is older.
	cutsName = "cuts"
	// lastCutName has a LastCut, written after the commit.
	lastCutName = "last-cut"
)

func (p Place) cutFile(term string) string { return filepath.Join(p.Dir, cutsName, term) }

// RecordCut must succeed before a cut of this time is committed.
func (p Place) RecordCut(t Term, ms int64) error {
	name := p.cutFile(t.String())
	err := lineage.WriteTime(p.Volume, name, ms)
	if vfs.IsFull(err) { // a backup without this check is better than none
		err = p.Volume.Remove(name)
	}
	if err != nil {
		return fmt.Errorf("cannot record the cut on the volume: %w", err)
	}
	return nil
}

// reached implements lineage.Volume.Reached. A term without a time, such as a restore's, passes.
func (p Place) reached(term string) (timeMs int64, found bool, err error) {
	found, err = p.Volume.Exists(filepath.Join(p.Dir, term))
	if !found {
		return 0, false, err
	}
	timeMs, _, err = lineage.ReadTime(p.Volume, p.cutFile(term))
	return timeMs, true, err
}

// ForgetCuts removes the times of terms that the volume has forgotten.
func (p Place) ForgetCuts() error {
	entries, err := p.Volume.List(filepath.Join(p.Dir, cutsName))
	for _, e := range entries {
		if _, isTerm := parseTerm(e.Name); !isTerm {
			continue
		}
		known, failure := p.Volume.Exists(filepath.Join(p.Dir, e.Name))
		if !known && failure == nil {
			failure = p.Volume.Remove(p.cutFile(e.Name))
		}
		err = errors.Join(err, failure)
	}
	return err
}

// LastCut is the last cut that a volume's continuous backup or its restore has committed.
type LastCut struct {
	URL    string
	TimeMs int64 // 0 until the first upload has finished
}

// WriteLastCut follows a commit.
func (p Place) WriteLastCut(s objstore.Store, at time.Time) error {
	content := fmt.Appendf(lineage.EncodeTime(max(at.UnixMilli(), 0)), "%s\n", s)
	return p.Volume.WriteSynced(filepath.Join(p.Dir, lastCutName), vfs.Create, content)
}

// LastCut returns the zero value for a file that is missing or damaged.
func (p Place) LastCut() (LastCut, error) {
	content, err := p.Volume.ReadFile(filepath.Join(p.Dir, lastCutName), 2*limits.BucketNameBytes)
	if err != nil && !vfs.IsAbsent(err) {
		return LastCut{}, err
	}
	ms, rest, intact := lineage.DecodeTime(content)
	url, _, whole := strings.Cut(string(rest), "\n") // the rest of a longer URL may follow
	if !intact || !whole {
		return LastCut{}, nil
	}
	return LastCut{URL: url, TimeMs: ms}, nil
}

// Elsewhere reports whether the cut went to another URL.
func (c LastCut) Elsewhere(s objstore.Store) bool { return c.TimeMs > 0 && c.URL != s.String() }

// TimeIn returns the zero time for a cut of another URL or from the future.
func (c LastCut) TimeIn(s objstore.Store) time.Time {
	if c.TimeMs <= 0 || c.Elsewhere(s) || c.TimeMs > time.Now().UnixMilli() {
		return time.Time{}
	}
	return time.UnixMilli(c.TimeMs)
}
