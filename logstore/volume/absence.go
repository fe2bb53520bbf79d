package volume

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// This file records why records are no longer on a volume. A backup follows the volume, and could
// not otherwise tell a deletion from a loss. Each note is an empty file below layout.BucketName,
// which exists only on a volume that has been backed up. docs/dev/formats/backup.md lists the
// names.

const (
	purgedName = "purged"
	lostName   = "lost"
)

// Absences are the notes of one volume.
type Absences struct {
	Volume vfs.Volume
	Dir    string // the path of layout.BucketName
}

// IncarnationsName is the directory of a shared volume that has the brokers' log directories.
const IncarnationsName = "incarnations"

// AbsencesAt returns the notes for a home directory. Those of an incarnation are in the root of its volume.
func AbsencesAt(fsys vfs.FS, home string) Absences {
	if parent := filepath.Dir(home); filepath.Base(parent) == IncarnationsName {
		home = filepath.Dir(parent)
	}
	return Absences{Volume: vfs.VolumeAt(fsys, home), Dir: filepath.Join(home, layout.BucketName)}
}

// AbsentLog is a partition of a topic id.
type AbsentLog struct {
	TopicID [16]byte
	Index   int32
}

// AbsentRange is the offsets [From, To).
type AbsentRange struct{ From, To int64 }

// Overlaps reports whether r has one of the offsets [from, to).
func (r AbsentRange) Overlaps(from, to int64) bool { return r.From < to && from < r.To }

// Enable makes a volume take notes. The brokers must be able to write them, so only their user
// or root may create the directory.
func (n Absences) Enable() error {
	if enabled, err := n.Volume.Exists(n.Dir); enabled || err != nil {
		return err
	}
	var owner unix.Stat_t
	name := filepath.Join(filepath.Dir(n.Dir), checkpoint.MetaName)
	if err := unix.Stat(name, &owner); err != nil {
		return &fs.PathError{Op: "stat", Path: name, Err: err}
	}
	if int(owner.Uid) == os.Geteuid() {
		return n.Volume.MakeDir(n.Dir)
	}
	if os.Geteuid() != 0 {
		return fmt.Errorf("only user %d, who owns %s, may create %s", owner.Uid, name, n.Dir)
	}
	if err := n.Volume.MakeDir(n.Dir); err != nil {
		return err
	}
	if err := os.Chown(n.Dir, int(owner.Uid), int(owner.Gid)); err != nil {
		return errors.Join(err, os.Remove(n.Dir))
	}
	return nil
}

// Prepare makes the directories of the notes while there is space. A note itself needs no block.
func (n Absences) Prepare() error {
	for _, name := range []string{purgedName, lostName} {
		if err := n.Volume.MakeDir(filepath.Join(n.Dir, name)); err != nil && !vfs.IsFull(err) {
			return err
		}
	}
	return nil
}

// NotePurged durably records the instruction to destroy a topic's records.
func (n Absences) NotePurged(topicID [16]byte) error { return n.put(n.PurgedPath(topicID)) }

// NoteCreated durably withdraws NotePurged from a topic id that is used again.
func (n Absences) NoteCreated(topicID [16]byte) error {
	if purged, err := n.Purged(topicID); !purged {
		return err
	}
	path := n.PurgedPath(topicID)
	if err := n.Volume.Remove(path); err != nil {
		return err
	}
	return n.Volume.FS.SyncDir(filepath.Dir(path))
}

// PurgedPath returns the file that NotePurged creates.
func (n Absences) PurgedPath(topicID [16]byte) string {
	return filepath.Join(n.Dir, purgedName, checkpoint.UUIDString(topicID))
}

// NoteLost durably records that a log has lost acknowledged records. Call it before the log goes on without them.
func (n Absences) NoteLost(log AbsentLog, r AbsentRange) error { return n.put(n.LostPath(log, r)) }

// ForgetLost withdraws NoteLost.
func (n Absences) ForgetLost(log AbsentLog, r AbsentRange) error {
	return n.Volume.Remove(n.LostPath(log, r))
}

// LostPath returns the file that NoteLost creates.
func (n Absences) LostPath(log AbsentLog, r AbsentRange) string {
	return filepath.Join(n.Dir, lostName, fmt.Sprintf("%s.%d.%d.%d", checkpoint.UUIDString(log.TopicID), log.Index, r.From, r.To))
}

func (n Absences) put(path string) error {
	if used, err := n.Volume.Exists(n.Dir); !used {
		return err
	}
	if exists, err := n.Volume.Exists(path); exists || err != nil {
		return err
	}
	if err := n.Volume.MakeDir(filepath.Dir(path)); err != nil {
		return err
	}
	if err := n.Volume.WriteSynced(path, vfs.Create, nil); err != nil {
		return err
	}
	return n.Volume.FS.SyncDir(filepath.Dir(path))
}

// Purged reports whether NotePurged was called.
func (n Absences) Purged(topicID [16]byte) (bool, error) {
	return n.Volume.Exists(n.PurgedPath(topicID))
}

// Lost returns the lost ranges of each log, by ascending end.
func (n Absences) Lost() (map[AbsentLog][]AbsentRange, error) {
	dir := filepath.Join(n.Dir, lostName)
	n.Volume.Revalidate(filepath.Join(dir, "any"))
	entries, err := n.Volume.List(dir)
	lost := map[AbsentLog][]AbsentRange{}
	for _, e := range entries {
		if log, r, ok := parseLost(e.Name); ok {
			lost[log] = append(lost[log], r)
		}
	}
	for _, ranges := range lost {
		slices.SortFunc(ranges, func(a, b AbsentRange) int { return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.From, b.From)) })
	}
	return lost, err
}

func parseLost(name string) (log AbsentLog, r AbsentRange, ok bool) {
	parts := strings.Split(name, ".")
	if len(parts) != 4 {
		return log, r, false
	}
	id, idErr := checkpoint.ParseUUID(parts[0])
	index, indexErr := strconv.ParseInt(parts[1], 10, 32)
	from, fromErr := strconv.ParseInt(parts[2], 10, 64)
	to, toErr := strconv.ParseInt(parts[3], 10, 64)
	return AbsentLog{id, int32(index)}, AbsentRange{from, to}, errors.Join(idErr, indexErr, fromErr, toErr) == nil
}

// ForgetPurged removes the notes of purges before a time.
func (n Absences) ForgetPurged(before time.Time) error {
	dir := filepath.Join(n.Dir, purgedName)
	entries, err := n.Volume.List(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name)
		if info, statErr := n.Volume.FS.Stat(path); statErr == nil && !info.Dir && info.ModifiedMs < before.UnixMilli() {
			err = errors.Join(err, n.Volume.Remove(path))
		}
	}
	return err
}
