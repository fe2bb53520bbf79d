package backup

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"kaas/internal/archive/bucket"
	"kaas/internal/base/crc32c"
	"kaas/internal/base/limits"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
)

// A snapshot of the volume knows the term in which it was taken, so the terms alone do not show that it is
// older than the bucket. The archiver therefore writes the time of each cut into cuts/<term> before it commits it.

const cutsName = "cuts"

func cutFile(p bucket.Place, t bucket.Term) string { return filepath.Join(p.Dir, cutsName, t.String()) }

// encodeCutTime has a fixed length, so that a full disk can overwrite it.
func encodeCutTime(ms int64) []byte {
	text := fmt.Appendf(nil, "%020d", ms)
	return fmt.Appendf(text, " %08x\n", crc32c.Sum(text))
}

// recordCut must succeed before a cut of this time is committed.
func recordCut(p bucket.Place, t bucket.Term, ms int64) error {
	name := cutFile(p, t)
	err := p.Volume.WriteSynced(name, 0, encodeCutTime(ms))
	if uncached.IsAbsent(err) {
		if err = p.Volume.MakeDir(filepath.Dir(name)); err == nil {
			err = p.Volume.PutIfAbsent(name, encodeCutTime(ms), 0o644)
		}
	}
	if vfs.IsFull(err) { // a backup without this check is better than none
		err = p.Volume.Remove(name)
	}
	if err != nil {
		return fmt.Errorf("cannot record the cut on the volume: %w", err)
	}
	return nil
}

// CheckMadeHere returns bucket.ErrRefused for a cut that is later than all that this volume has made in the
// cut's term. The volume is then a snapshot or a clone. A term without a readable record, such as a restore's, passes.
func CheckMadeHere(p bucket.Place, c *bucket.Cut) error {
	var content []byte
	var ms int64
	for range 3 { // the archiver may be overwriting it
		var err error
		if content, err = p.Volume.ReadFile(cutFile(p, c.ID.Term), limits.BucketNameBytes); err != nil {
			return ignoreAbsent(err)
		}
		if _, err := fmt.Sscanf(string(content), "%d", &ms); err != nil || string(encodeCutTime(ms)) != string(content) {
			continue
		}
		if ms < c.Time.UnixMilli() {
			return bucket.Classify(fmt.Errorf("the bucket has a cut of %s, which this volume has not made: it is an older copy, such as a snapshot or a clone. "+
				"Bring the newer state back into empty log directories with kaas restore. %s", c.Time.UTC().Format(time.RFC3339), bucket.NewPrefixAdvice), bucket.ErrRefused)
		}
		break
	}
	return nil
}

// forgetCuts removes the records of terms that the volume has forgotten.
func forgetCuts(p bucket.Place) error {
	dir := filepath.Join(p.Dir, cutsName)
	entries, err := p.Volume.List(dir)
	for _, e := range entries {
		if known, existsErr := p.Volume.Exists(filepath.Join(p.Dir, e.Name)); !known && existsErr == nil && len(e.Name) == len(bucket.Term{}.String()) {
			err = errors.Join(err, p.Volume.Remove(filepath.Join(dir, e.Name)))
		}
	}
	return err
}
