package checkpoint

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// MirrorName is the file of a partition that is, or was, a copy of another cluster's partition.
// docs/dev/formats/mirror.md has its format.
const MirrorName = "kaas-mirror"

const mirrorVersion = "1\n"

// StoppedCopyAdvice is the remedy for a copy that cannot go on.
const StoppedCopyAdvice = "delete the topic here to copy it again, or keep what it has with " +
	"kaas mirror promote --force"

// MirrorPhase says who may append to a mirrored partition.
type MirrorPhase string

// The phases, in their order.
const (
	MirrorFollowing MirrorPhase = "following" // only the copy appends
	MirrorPromoting MirrorPhase = "promoting" // only the promotion appends, to abort transactions
	MirrorPromoted  MirrorPhase = "promoted"  // an ordinary partition
)

// Mirror is the content of kaas-mirror.
type Mirror struct {
	Phase         MirrorPhase `json:"phase"`
	SourceCluster string      `json:"sourceCluster"`
	SourceTopicID string      `json:"sourceTopicId"`
	// ServingEpoch is the least leader epoch that clients are told. It is above every copied one.
	ServingEpoch int32 `json:"servingEpoch"`
	// CaughtUpMs is a time at which the source had no record that the copy lacks now.
	CaughtUpMs int64 `json:"caughtUpMs"`
	// WasComplete says that the copy has reached the source's end at least once.
	WasComplete bool `json:"wasComplete,omitempty"`
	// DeleteRetentionMs is the shortest delete.retention.ms with which the source is known to have
	// compacted the topic since CaughtUpMs. It is nil if the topic was not compacted.
	DeleteRetentionMs *int64 `json:"deleteRetentionMs,omitempty"`
	// KeptAt is a log start of the source that is not followed, because a loss has caused it.
	KeptAt int64 `json:"keptAt,omitempty"`
	// Stopped says why nothing more may be copied.
	Stopped string `json:"stopped,omitempty"`
	// SkippedTo is the source's log start when that was last found beyond the copy's end.
	// SkippedOffsets counts what was missed in this way since the first record.
	SkippedTo      int64 `json:"skippedTo,omitempty"`
	SkippedOffsets int64 `json:"skippedOffsets,omitempty"`
	// PromotedAt is the end of the copy, and WritableAt that of the markers for Aborted.
	PromotedAt int64             `json:"promotedAt,omitempty"`
	WritableAt int64             `json:"writableAt,omitempty"`
	Aborted    []OpenTransaction `json:"aborted,omitempty"`
}

// OpenTransaction is a transaction without a marker.
type OpenTransaction struct {
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}

// Encode returns the bytes of the file.
func (m *Mirror) Encode() []byte { return Seal(mirrorVersion, m) }

// Seal returns a file of three lines: the version with its newline, the content as JSON, and a
// checksum. The content has only strings, numbers and booleans.
func Seal(version string, content any) []byte {
	body, _ := json.Marshal(content) // cannot fail for those
	return sealMirror(append([]byte(version), body...))
}

func sealMirror(text []byte) []byte {
	text = append(text[:len(text):len(text)], '\n')
	return fmt.Appendf(text, "%08x\n", crc32c.Sum(text))
}

// Unseal reads what Seal has returned.
func Unseal(content []byte, version string, into any) error {
	const trailerBytes = len("\n00000000\n")
	text := content[:max(len(content)-trailerBytes, 0)]
	if !bytes.Equal(sealMirror(text), content) {
		return fmt.Errorf("%w: its checksum does not match", ErrDamaged)
	}
	body, known := bytes.CutPrefix(text, []byte(version))
	if !known {
		return errors.New("it has the format of a later release")
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

// DecodeMirror reads what Encode has returned.
func DecodeMirror(content []byte) (*Mirror, error) {
	var m Mirror
	if err := Unseal(content, mirrorVersion, &m); err != nil {
		return nil, err
	}
	if m.Phase != MirrorFollowing && m.Phase != MirrorPromoting && m.Phase != MirrorPromoted {
		return nil, fmt.Errorf("%w: unknown phase %q", ErrDamaged, m.Phase)
	}
	return &m, nil
}

// ReadMirror reads the file in a partition's directory. It returns nil if there is none.
func ReadMirror(fsys vfs.FS, dir string) (*Mirror, error) {
	name := filepath.Join(dir, MirrorName)
	content, err := vfs.ReadFile(fsys, name, limits.StoreFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	m, err := DecodeMirror(content)
	if errors.Is(err, ErrDamaged) {
		return nil, fmt.Errorf("%s: %w; restore a backup into another directory and take the file "+
			"from there, or remove it: the partition then copies nothing more, and is writable unless "+
			"its topic has mirror.state=following", name, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return m, nil
}

// Write replaces the file in a partition's directory.
func (m *Mirror) Write(fsys vfs.FS, dir string) error {
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, MirrorName), dir, m.Encode())
}

// Following reports whether the partition is still a copy. m may be nil.
func (m *Mirror) Following() bool { return m != nil && m.Phase == MirrorFollowing }

// ForLogEnd returns the state for a log that ends at this offset. A backup reads the file after
// the records, so a restored log can end before the promotion that the file tells of. Other
// transactions may be open there, and the promotion has to be repeated.
func (m *Mirror) ForLogEnd(end int64) *Mirror {
	if m == nil || m.Following() || end >= max(m.PromotedAt, m.WritableAt) {
		return m
	}
	again := *m
	again.Phase, again.PromotedAt, again.WritableAt = MirrorPromoting, min(m.PromotedAt, end), 0
	return &again
}
