package bucket

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// A complete copy of a stopped volume has the original's history, so the bucket cannot tell them
// apart. The volume therefore records where it was at its last claim, in terms that a copy does not
// take along and that a restart, a remount or another machine does not change.

const originName = "origin"

// origin is where a volume is. A field is empty if it is not known. Directory and Disk begin with a
// word for their kind.
type origin struct {
	// Directory and Inode change when the files are copied, but not with a copy of the block device.
	Directory string `json:"directory,omitempty"`
	Inode     uint64 `json:"inode,omitempty"`
	// Disk differs in a snapshot or a clone.
	Disk string `json:"disk,omitempty"`
	// Installation is Options.Installation.
	Installation string `json:"installation,omitempty"`
	// Device and Machine may differ in a clone, but also when the original is attached again.
	Device  string `json:"device,omitempty"`
	Machine string `json:"machine,omitempty"`
}

func differs[T comparable](a, b T) bool {
	var unknown T
	return a != unknown && b != unknown && a != b
}

func kindOf(identity string) string {
	kind, _, _ := strings.Cut(identity, " ")
	return kind
}

// withoutPath is for a cluster, whose brokers may each mount the volume somewhere else.
func (o origin) withoutPath() origin {
	if kindOf(o.Directory) == "path" {
		o.Directory = ""
	}
	return o
}

// copiedFrom says why the volume is a copy of the one that was at before, or returns "".
func (now origin) copiedFrom(before origin) string {
	if now.Installation != "" && now.Installation == before.Installation {
		before = before.withoutPath()
	}
	otherFiles := differs(now.Inode, before.Inode)
	// One file system can show different kinds, as on an NFS server and its clients, or with a newer
	// kernel. If only one side has inodes, they are two file systems.
	if kindOf(now.Directory) == kindOf(before.Directory) || (now.Inode == 0) != (before.Inode == 0) {
		otherFiles = otherFiles || differs(now.Directory, before.Directory)
	}
	switch {
	case otherFiles:
		return "its files were copied"
	case kindOf(now.Disk) == kindOf(before.Disk) && differs(now.Disk, before.Disk):
		return fmt.Sprintf("it is on the disk %q, and was on %q", now.Disk, before.Disk)
	case differs(now.Installation, before.Installation):
		return fmt.Sprintf("it runs as %s, and ran as %s", now.Installation, before.Installation)
	}
	return ""
}

// mayBeCloneOf reports whether only signs have changed that the original can show too.
func (now origin) mayBeCloneOf(before origin) bool {
	if now.Disk != "" && now.Disk == before.Disk {
		return false
	}
	return differs(now.Device, before.Device) || differs(now.Machine, before.Machine)
}

// readOrigin returns the zero value for a file that is missing or damaged.
func (p Place) readOrigin() (_ origin, damaged bool, err error) {
	content, err := p.Volume.ReadFile(filepath.Join(p.Dir, originName), 4*limits.BucketNameBytes)
	if vfs.IsAbsent(err) {
		return origin{}, false, nil
	}
	if err != nil {
		return origin{}, false, err
	}
	var o origin
	if json.Unmarshal(content, &o) != nil {
		return origin{}, true, nil
	}
	return o, false, nil
}

func (p Place) writeOrigin(o origin) error {
	content, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(p.Volume.FS, filepath.Join(p.Dir, originName), p.Dir, content)
}

// RecordOrigin makes a restored volume the original.
func (p Place) RecordOrigin(forCluster bool) error {
	now, err := locate(p.Dir, "")
	if err != nil {
		return err
	}
	if forCluster {
		now = now.withoutPath()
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
	if err != nil || before == (origin{}) {
		return "", err
	}
	now, err := locate(p.Dir, installation)
	if err != nil {
		return "", err
	}
	return now.copiedFrom(before), nil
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
	now, err := locate(p.Dir, o.Installation)
	if err != nil {
		return err
	}
	copied := now.copiedFrom(before) != ""
	// The command cannot see whether it forces a clone in another installation.
	if copied || damaged || now.mayBeCloneOf(before) || o.Force && before.Installation != "" {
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
