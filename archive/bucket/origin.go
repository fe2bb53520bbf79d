package bucket

import (
	"cmp"
	"encoding/json"
	"path/filepath"
	"slices"

	"kaas/internal/limits"
	"kaas/internal/origin"
	"kaas/internal/vfs"
)

// A complete copy of a stopped volume has the original's history, so the bucket cannot tell them
// apart. The volume therefore records where it was at its last claim.

const originName = "origin"

// readOrigin returns the zero value for a file that is missing or damaged.
func (p Place) readOrigin() (_ origin.Origin, damaged bool, err error) {
	content, err := p.Volume.ReadFile(filepath.Join(p.Dir, originName), 4*limits.BucketNameBytes)
	if vfs.IsAbsent(err) {
		return origin.Origin{}, false, nil
	}
	if err != nil {
		return origin.Origin{}, false, err
	}
	var o origin.Origin
	if json.Unmarshal(content, &o) != nil {
		return origin.Origin{}, true, nil
	}
	return o, false, nil
}

func (p Place) writeOrigin(o origin.Origin) error {
	content, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(p.Volume.FS, filepath.Join(p.Dir, originName), p.Dir, content)
}

// RecordOrigin makes a restored volume the original.
func (p Place) RecordOrigin(forCluster bool) error {
	now, err := origin.Locate(p.Dir, "")
	if err != nil {
		return err
	}
	if forCluster {
		now = now.WithoutPath()
	}
	return p.writeOrigin(now)
}

// IsCopy reports whether the files or the disk were copied since the last claim.
func (p Place) IsCopy(installation string) (bool, error) {
	reason, err := p.whyCopy(installation)
	return reason != "", err
}

func (p Place) whyCopy(installation string) (reason string, err error) {
	before, _, err := p.readOrigin()
	if err != nil || before == (origin.Origin{}) {
		return "", err
	}
	now, err := origin.Locate(p.Dir, installation)
	if err != nil {
		return "", err
	}
	return now.CopiedFrom(before), nil
}

// refuseCopy leaves a prefix with cuts to the original. A copy may begin one of its own.
func (v survey) refuseCopy(p Place, installation string) error {
	if len(v.manifests) == 0 {
		return nil
	}
	reason, err := p.whyCopy(installation)
	if reason == "" {
		return err
	}
	return errorf(ErrCopy, "this volume is a copy of the one that backs up to %s: %s. If it takes "+
		"the original's place, run kaas backup --force %[1]s. Otherwise give it a prefix of its own, "+
		"or set object.storage.url= to run it without one", v.store, reason)
}

// updateOrigin follows a claim. It first calls reserve if the original may still exist.
func (v survey) updateOrigin(p Place, o Options, reserve func() error) error {
	before, damaged, err := p.readOrigin()
	if err != nil {
		return err
	}
	now, err := origin.Locate(p.Dir, o.Installation)
	if err != nil {
		return err
	}
	copied := now.CopiedFrom(before) != ""
	// The command cannot see whether it forces a clone in another installation.
	if copied || damaged || now.MayBeCloneOf(before) || o.Force && before.Installation != "" {
		if err := reserve(); err != nil {
			return err
		}
	}
	if copied {
		if err := v.forgetOtherPrefixes(p); err != nil {
			return err
		}
		return p.writeOrigin(now)
	}
	// A command or a container may see less than the broker.
	now.Disk, now.Device = cmp.Or(now.Disk, before.Disk), cmp.Or(now.Device, before.Device)
	now.Machine = cmp.Or(now.Machine, before.Machine)
	if !o.Force { // the command does not know the installation, and the next broker enters its own
		now.Installation = cmp.Or(now.Installation, before.Installation)
	}
	if now == before {
		return nil
	}
	err = p.writeOrigin(now)
	if vfs.IsFull(err) && !o.Force { // only cuts let tiering make room, and the next claim tries again
		return nil
	}
	return err
}

// forgetOtherPrefixes keeps a copy that has become the original of this prefix from passing for that
// of the others too.
func (v survey) forgetOtherPrefixes(p Place) error {
	terms, err := p.Terms()
	if err != nil {
		return err
	}
	for _, t := range terms {
		if slices.ContainsFunc(v.claims, func(c claim) bool { return c.Term == t }) ||
			slices.ContainsFunc(v.manifests, func(l listed) bool { return l.Term == t }) {
			continue
		}
		if err := p.forget(t); err != nil {
			return err
		}
	}
	return nil
}
