// Package restorenote is the file by which a restore tells the broker that the volume, or the
// topic _schemas, has gone back in time. The schema registry then skips the ids that it may have
// given out since the cut. docs/dev/formats/schemas.md has the format.
package restorenote

import (
	"bytes"
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/lineage"
	"kaas/internal/vfs"
)

// Name is the file in the home directory, or in the root of a cluster's home volume.
const Name = "kaas-restored"

// TopicName is the file in the trash's directory for a topic that was restored alone. It is tied to
// the new topic id: if the topic that it replaces skipped ids too, both would go on with the same.
func TopicName(id [16]byte) string { return fmt.Sprintf("%s-%x", Name, id) }

const versionLine = "1\n"

// Note describes the last restore of a volume, or the restore of a topic.
type Note struct {
	RestoredMs int64
	// CutMs is the time of the backup's cut.
	CutMs int64
}

// Encode returns the file's content.
func (n Note) Encode() []byte {
	return slices.Concat([]byte(versionLine),
		lineage.EncodeTime(n.RestoredMs), lineage.EncodeTime(n.CutMs))
}

// Read returns nil if there is no such file.
func Read(v vfs.Volume, path string) (*Note, error) {
	content, err := v.ReadFile(path, vfs.BlockBytes)
	if vfs.IsAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	rest, knownVersion := bytes.CutPrefix(content, []byte(versionLine))
	restoredMs, rest, hasRestored := lineage.DecodeTime(rest)
	cutMs, _, hasCut := lineage.DecodeTime(rest)
	if !knownVersion || !hasRestored || !hasCut {
		return nil, fmt.Errorf("%s is damaged, or from a later release; "+
			"remove it if a schema has been registered since the restore, and else restore again", path)
	}
	return &Note{RestoredMs: restoredMs, CutMs: cutMs}, nil
}

// ReadTopic returns the note of a topic that was restored alone, after those of all earlier such
// restores. An earlier one may have been undone, so that this topic knows nothing of its ids. There
// are no notes for any other topic. dir is the trash's directory.
func ReadTopic(v vfs.Volume, dir string, id [16]byte) ([]Note, error) {
	own, err := Read(v, filepath.Join(dir, TopicName(id)))
	if own == nil {
		return nil, err
	}
	entries, err := v.List(dir)
	if err != nil {
		return nil, err
	}
	notes := []Note{*own}
	for _, entry := range entries {
		if !isTopicName(entry.Name) {
			continue
		}
		note, err := Read(v, filepath.Join(dir, entry.Name))
		if err != nil {
			return nil, err
		}
		if note != nil && note.RestoredMs < own.RestoredMs {
			notes = append(notes, *note)
		}
	}
	slices.SortFunc(notes, func(a, b Note) int { return cmp.Compare(a.RestoredMs, b.RestoredMs) })
	return notes, nil
}

// isTopicName is false for the temporary file of an interrupted write.
func isTopicName(name string) bool {
	return strings.HasPrefix(name, Name+"-") && len(name) == len(TopicName([16]byte{}))
}
