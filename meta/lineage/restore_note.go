package lineage

import (
	"bytes"
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// A restore note is the file by which a restore tells the broker that the volume, or the topic
// _schemas, has gone back in time. The schema registry then skips the ids that it may have given
// out since the cut. docs/dev/formats/schemas.md has the format.

// TopicRestoreNoteName is the file in the trash's directory for a topic that was restored alone. It is tied to
// the new topic id: if the topic that it replaces skipped ids too, both would go on with the same.
func TopicRestoreNoteName(id [16]byte) string {
	return fmt.Sprintf("%s-%x", layout.RestoreNoteName, id)
}

const restoreNoteVersionLine = "1\n"

// RestoreNote describes the last restore of a volume, or the restore of a topic.
type RestoreNote struct {
	RestoredMs int64
	// CutMs is the time of the backup's cut.
	CutMs int64
}

// Encode returns the file's content.
func (n RestoreNote) Encode() []byte {
	return slices.Concat([]byte(restoreNoteVersionLine),
		EncodeTime(n.RestoredMs), EncodeTime(n.CutMs))
}

// ReadRestoreNote returns nil if there is no such file.
func ReadRestoreNote(v vfs.Volume, path string) (*RestoreNote, error) {
	content, err := v.ReadFile(path, vfs.BlockBytes)
	if vfs.IsAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	rest, knownVersion := bytes.CutPrefix(content, []byte(restoreNoteVersionLine))
	restoredMs, rest, hasRestored := DecodeTime(rest)
	cutMs, _, hasCut := DecodeTime(rest)
	if !knownVersion || !hasRestored || !hasCut {
		return nil, fmt.Errorf("%s is damaged, or from a later release; "+
			"remove it if a schema has been registered since the restore, and else restore again", path)
	}
	return &RestoreNote{RestoredMs: restoredMs, CutMs: cutMs}, nil
}

// ReadTopicRestoreNotes returns the note of a topic that was restored alone, after those of all earlier such
// restores. An earlier one may have been undone, so that this topic knows nothing of its ids. There
// are no notes for any other topic. dir is the trash's directory.
func ReadTopicRestoreNotes(v vfs.Volume, dir string, id [16]byte) ([]RestoreNote, error) {
	own, err := ReadRestoreNote(v, filepath.Join(dir, TopicRestoreNoteName(id)))
	if own == nil {
		return nil, err
	}
	entries, err := v.List(dir)
	if err != nil {
		return nil, err
	}
	notes := []RestoreNote{*own}
	for _, entry := range entries {
		if !isTopicRestoreNoteName(entry.Name) {
			continue
		}
		note, err := ReadRestoreNote(v, filepath.Join(dir, entry.Name))
		if err != nil {
			return nil, err
		}
		if note != nil && note.RestoredMs < own.RestoredMs {
			notes = append(notes, *note)
		}
	}
	slices.SortFunc(notes, func(a, b RestoreNote) int { return cmp.Compare(a.RestoredMs, b.RestoredMs) })
	return notes, nil
}

// isTopicRestoreNoteName is false for the temporary file of an interrupted write.
func isTopicRestoreNoteName(name string) bool {
	return strings.HasPrefix(name, layout.RestoreNoteName+"-") && len(name) == len(TopicRestoreNoteName([16]byte{}))
}
