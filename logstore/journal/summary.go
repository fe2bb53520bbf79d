package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"path/filepath"

	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// The problem: a recovery reads each log from its recovery point for the indexes, and from its last
// snapshot for the producers. That is all records of the last minute, and of the active segments.
// Writing those files more often would take several syncs for each log.
//
// So one file in the log directory has a summary of each long active segment, with all that a
// recovery would learn by reading it. A summary ends at a durable offset, which need not be synced
// in the log. It therefore counts only together with the journal that it was written for, and only
// if that has all its blocks up to then. Nothing depends on the file: without it a start reads more.

// SummariesName is that file. It is removed with the journal.
const SummariesName = "kaas-commit.summaries"

// summariesMagic ends with the version of the format.
var summariesMagic = [8]byte{'k', 'a', 'a', 's', 's', 'u', 'm', 1}

var errSummaries = errors.New("it is damaged, or of another release")

// Summary describes the active segment of a log up to an offset.
type Summary struct {
	SummaryBounds
	Topic string
	// These are in the formats of the segment's files. The indexes have some of the entries from
	// IndexedFrom on, and always the last.
	Offsets, Times, Aborted, Producers []byte
	Epochs                             []byte // see checkpoint.Epochs.AppendEntries
}

// SummaryBounds are the fields of a Summary that have a fixed size.
type SummaryBounds struct {
	TopicID                          [16]byte
	Partition                        int32
	BaseOffset, EndOffset, SizeBytes int64
	// IndexedFrom is a recovery point that was on the disk.
	IndexedFrom int64
	// SyncedOffset is where the log's own files were synced up to.
	SyncedOffset int64
}

type summariesHeader struct {
	Magic         [8]byte
	ID, LastBlock uint64
}

func (s *Summary) parts() []*[]byte {
	return []*[]byte{&s.Offsets, &s.Times, &s.Aborted, &s.Producers, &s.Epochs}
}

// Encode returns the summary as it stands in the file.
func (s *Summary) Encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, &s.SummaryBounds) // its size is fixed
	for _, part := range append(s.parts(), new([]byte(s.Topic))) {
		b = binary.BigEndian.AppendUint32(b, uint32(len(*part)))
		b = append(b, *part...)
	}
	return b
}

func decodeSummary(b []byte) (s *Summary, rest []byte, err error) {
	s = new(Summary)
	n, err := binary.Decode(b, binary.BigEndian, &s.SummaryBounds)
	if err != nil {
		return nil, nil, errSummaries
	}
	b = b[n:]
	var topic []byte
	for _, part := range append(s.parts(), &topic) {
		if len(b) < 4 || int64(binary.BigEndian.Uint32(b)) > int64(len(b)-4) {
			return nil, nil, errSummaries
		}
		end := 4 + int(binary.BigEndian.Uint32(b))
		*part, b = b[4:end:end], b[end:]
	}
	s.Topic = string(topic)
	return s, b, nil
}

// WriteSummaries durably replaces the file with encoded summaries. All their records were committed
// when the journal with this id had lastBlock.
func WriteSummaries(fsys vfs.FS, dir string, id, lastBlock uint64, encoded [][]byte) error {
	b, _ := binary.Append(nil, binary.BigEndian, summariesHeader{summariesMagic, id, lastBlock})
	b = append(b, bytes.Join(encoded, nil)...)
	b = binary.BigEndian.AppendUint32(b, crc32c.Sum(b))
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, SummariesName), dir, b)
}

// RemoveSummaries removes the file. The caller syncs the directory.
func RemoveSummaries(fsys vfs.FS, dir string) error {
	name := filepath.Join(dir, SummariesName)
	return vfs.RemoveIfExists(fsys, name, name+".tmp")
}

// ReadSummaries returns those that apply to c. After an error there are none.
func (c *Contents) ReadSummaries() (all []*Summary, err error) {
	b, err := vfs.ReadFile(c.fs, filepath.Join(c.dir, SummariesName), limits.StoreFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	end := len(b) - 4
	if end < 0 || crc32c.Sum(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return nil, errSummaries
	}
	var h summariesHeader
	n, err := binary.Decode(b[:end], binary.BigEndian, &h)
	if err != nil || h.Magic != summariesMagic {
		return nil, errSummaries
	}
	if c.Gap || h.ID != c.newest.id || h.LastBlock > c.newest.last {
		return nil, nil
	}
	for b = b[n:end]; len(b) > 0; {
		var s *Summary
		if s, b, err = decodeSummary(b); err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}
