package lineage

import (
	"bytes"
	"fmt"
	"math"
	"path/filepath"

	"kaas/internal/crc32c"
	"kaas/internal/vfs"
)

// Unknown is the time of a file that is empty or damaged. It is later than every mark, because a
// full disk or a torn write must not make a cluster refuse its own volume.
const Unknown int64 = math.MaxInt64

// readAttempts lets a read meet a writer that is overwriting the file.
const readAttempts = 3

// EncodeTime returns a line of a fixed length, so that a full disk can overwrite it.
func EncodeTime(ms int64) []byte {
	text := fmt.Appendf(nil, "%020d", ms)
	return fmt.Appendf(text, " %08x\n", crc32c.Sum(text))
}

// DecodeTime reads the line of EncodeTime, and returns what follows it.
func DecodeTime(content []byte) (ms int64, rest []byte, ok bool) {
	if _, err := fmt.Sscanf(string(content), "%d", &ms); err != nil {
		return 0, nil, false
	}
	rest, ok = bytes.CutPrefix(content, EncodeTime(ms))
	return ms, rest, ok
}

// WriteTime durably overwrites a file with a time. It creates the file and its directory if needed.
func WriteTime(v vfs.Volume, name string, ms int64) error {
	err := v.WriteSynced(name, 0, EncodeTime(ms))
	if !vfs.IsAbsent(err) {
		return err
	}
	if err := v.MakeDir(filepath.Dir(name)); err != nil {
		return err
	}
	return v.PutIfAbsent(name, EncodeTime(ms), 0o640)
}

// ReadTime returns what WriteTime has written, or Unknown.
func ReadTime(v vfs.Volume, name string) (ms int64, found bool, err error) {
	for range readAttempts {
		content, err := v.ReadFile(name, vfs.BlockBytes)
		if vfs.IsAbsent(err) {
			return Unknown, false, nil
		}
		if err != nil {
			return Unknown, false, err
		}
		if ms, _, ok := DecodeTime(content); ok {
			return ms, true, nil
		}
	}
	return Unknown, true, nil
}
