package kraft

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// importMetadataBatchBytes is the largest batch of a KRaft metadata log that kaas import kafka reads.
//
// Kafka writes at most 8 MiB, so a greater length is damage.
const importMetadataBatchBytes = 16 << 20

// snapshotFooter is the type of the control record that ends a snapshot.
const snapshotFooter = 4

// Read replays the newest snapshot in dir and the log after it. Every record in the log counts as
// committed, which holds only for a quorum of one voter; see Image.Controllers.
func Read(dir string) (*Image, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var segments []int64
	var snapshot string
	l := &logReader{replayer: replayer{image: newImage()}}
	for _, entry := range entries { // sorted by name, and so by offset
		name := entry.Name()
		offset, err := strconv.ParseInt(name[:min(len(name), 20)], 10, 64)
		switch {
		case err != nil || offset < 0 || len(name) < 20:
		case name[20:] == ".log":
			segments = append(segments, offset)
		case strings.HasSuffix(name, ".checkpoint") && offset > 0: // the log repeats what the one at 0 holds
			snapshot, l.from = name, offset
		}
	}
	if snapshot != "" {
		if err := l.readSnapshot(filepath.Join(dir, snapshot)); err != nil {
			return nil, err
		}
	}
	if err := l.readSegments(dir, segments); err != nil {
		return nil, err
	}
	if l.inTransaction {
		l.image.Ignored = append(l.image.Ignored, fmt.Sprintf("%d records of a metadata transaction that was not committed", len(l.pending)))
	}
	return l.image, readQuorumState(filepath.Join(dir, "quorum-state"), l.image.Controllers)
}

type logReader struct {
	replayer
	from int64 // the first offset that the snapshot does not cover
	next int64 // the offset that the next batch must have
}

func (l *logReader) readSnapshot(path string) error {
	var complete bool
	tail, err := eachBatch(path, new(int64), func(v batch.View) (err error) {
		complete, err = l.replayBatch(v, 0)
		return err
	})
	if err == nil && (len(tail) > 0 || !complete || l.inTransaction) {
		return fmt.Errorf("%s: the snapshot is incomplete", path)
	}
	return err
}

func (l *logReader) readSegments(dir string, segments []int64) error {
	for len(segments) > 1 && segments[1] <= l.from {
		segments = segments[1:]
	}
	if len(segments) == 0 || segments[0] > l.from {
		return fmt.Errorf("%s: the segment with offset %d is missing", dir, l.from)
	}
	l.next = segments[0]
	for i, base := range segments {
		path := filepath.Join(dir, fmt.Sprintf("%020d.log", base))
		if base != l.next {
			return fmt.Errorf("%s: the previous segment ends at offset %d", path, l.next)
		}
		tail, err := eachBatch(path, &l.next, func(v batch.View) error {
			_, err := l.replayBatch(v, l.from)
			return err
		})
		switch {
		case err != nil:
			return err
		case len(tail) == 0:
		case i < len(segments)-1 || holdsBatch(tail, l.next):
			return fmt.Errorf("%s: the batch at offset %d has a wrong length", path, l.next)
		default:
			l.image.Ignored = append(l.image.Ignored, fmt.Sprintf("%d bytes of an unfinished write at the end of %s", len(tail), path))
		}
	}
	return nil
}

// replayBatch applies the records at or after an offset, and reports whether the batch ends a snapshot.
func (l *logReader) replayBatch(v batch.View, from int64) (footer bool, err error) {
	records, err := v.Records(importMetadataBatchBytes)
	if err != nil {
		return false, err
	}
	defer records.Close()
	for records.Next() {
		record := records.Record()
		if v.IsControl() {
			footer = len(record.Key) == 4 && binary.BigEndian.Uint16(record.Key[2:]) == snapshotFooter
		} else if record.Offset >= from {
			if err := l.replay(record.Value); err != nil {
				return false, fmt.Errorf("offset %d: %w", record.Offset, err)
			}
		}
	}
	return footer, records.Err()
}

// eachBatch checks and visits the batches of a file, which must follow one another from the offset
// *next on. It returns the bytes after the last whole batch.
func eachBatch(path string, next *int64, visit func(batch.View) error) (tail []byte, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	in := bufio.NewReader(file)
	var buffer bytes.Buffer
	for position := 0; ; position += buffer.Len() {
		buffer.Reset()
		v, err := readBatch(in, &buffer)
		if errors.Is(err, io.EOF) {
			return buffer.Bytes(), nil
		}
		if err == nil && v.BaseOffset() != *next {
			err = fmt.Errorf("the batch has offset %d instead of %d", v.BaseOffset(), *next)
		}
		if err == nil {
			*next = v.LastOffset() + 1
			err = visit(v)
		}
		if err != nil {
			return nil, fmt.Errorf("%s, byte %d: %w", path, position, err)
		}
	}
}

// readBatch returns io.EOF if the input ends before the batch does.
func readBatch(in io.Reader, buffer *bytes.Buffer) (batch.View, error) {
	if _, err := io.CopyN(buffer, in, batch.LogOverheadBytes); err != nil {
		return nil, err
	}
	length := int64(binary.BigEndian.Uint32(buffer.Bytes()[8:]))
	if length > importMetadataBatchBytes {
		return nil, fmt.Errorf("a batch cannot have %d bytes", length)
	}
	if _, err := io.CopyN(buffer, in, length); err != nil {
		return nil, err
	}
	v, _, err := batch.Next(buffer.Bytes())
	if err != nil {
		return nil, err
	}
	return v, v.Validate()
}

// holdsBatch tells a damaged length from an unfinished write: the tail is a whole batch, or has
// the header of a later one in it. next is the offset at which the tail begins.
func holdsBatch(tail []byte, next int64) bool {
	if len(tail) >= batch.HeaderBytes && batch.View(tail).VerifyCRC() {
		return true
	}
	for at := batch.HeaderBytes; at+batch.HeaderBytes <= len(tail); at++ {
		if v := batch.View(tail[at:]); v.Magic() == 2 && v.BaseOffset() == batch.View(tail).LastOffset()+1 && v.BaseOffset() > next {
			return true
		}
	}
	return false
}

// readQuorumState adds the voters that the file names. Controllers register only since Kafka 3.7.
func readQuorumState(path string, controllers map[int32]bool) error {
	text, err := vfs.ReadFile(vfs.OS, path, limits.StoreFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	state := struct {
		LeaderID      int32
		CurrentVoters []struct{ VoterID int32 }
	}{LeaderID: -1}
	if err := json.Unmarshal(text, &state); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if state.LeaderID >= 0 {
		controllers[state.LeaderID] = true
	}
	for _, voter := range state.CurrentVoters {
		controllers[voter.VoterID] = true
	}
	return nil
}
