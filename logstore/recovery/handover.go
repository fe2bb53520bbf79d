package recovery

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"kaas/internal/crc32c"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// Handover is the file layout.HandoverName: what the checkpoints of the previous log directory said
// of a partition, or where it ended when it was set aside. Its offsets are lower bounds, so it stays
// true while the log goes on.
type Handover struct {
	Point        int64 // recovery point
	LogStart     int64
	CleanedTo    int64 // -1: nothing was cleaned
	Acknowledged int64
	// LinkedBelow is the end of the segments whose files may have names in other directories.
	LinkedBelow int64
	// Stop are the numbers of a line of kaas-log-end-checkpoint if the partition was released, else nil.
	Stop []int64
}

const (
	handoverNumbers = 5
	stopNumbers     = 9
	numbersVersion  = 0
	numbersMaxBytes = 1 << 10
)

// Encode returns the contents of the file.
func (h *Handover) Encode() []byte {
	return encodeNumbers(append([]int64{h.Point, h.LogStart, h.CleanedTo, h.Acknowledged, h.LinkedBelow}, h.Stop...)...)
}

// ReadHandover reads the file of a partition's directory.
func ReadHandover(fsys vfs.FS, dir string) (Handover, error) {
	n, err := readNumbers(fsys, filepath.Join(dir, layout.HandoverName), handoverNumbers)
	if err != nil {
		return Handover{CleanedTo: -1}, err
	}
	h := Handover{Point: n[0], LogStart: n[1], CleanedTo: n[2], Acknowledged: n[3], LinkedBelow: n[4]}
	if len(n) >= handoverNumbers+stopNumbers {
		h.Stop = n[handoverNumbers:]
	}
	return h, nil
}

// Length is the file with layout.LengthSuffix: where a linked segment ends. What its .log holds
// beyond that was written by a deposed leader.
type Length struct{ SizeBytes, EndOffset int64 }

// Encode returns the contents of the file.
func (l Length) Encode() []byte { return encodeNumbers(l.SizeBytes, l.EndOffset) }

// readLength reads the length of a segment. A damaged file is replaced by a walk over the batch headers
// up to the base offset of the next segment; next is -1 if there is none.
func readLength(fsys vfs.FS, dir string, base, next int64) (Length, error) {
	n, err := readNumbers(fsys, layout.SegmentFile(dir, base, layout.LengthSuffix), 2)
	if err == nil {
		return Length{n[0], n[1]}, nil
	}
	if !errors.Is(err, checkpoint.ErrDamaged) || next < 0 {
		return Length{}, err
	}
	sc, openErr := OpenScanner(fsys, layout.SegmentFile(dir, base, layout.LogSuffix))
	if openErr != nil {
		return Length{}, errors.Join(err, openErr)
	}
	defer func() { _ = sc.File.Close() }() // only read from
	for {
		v, _, walkErr := sc.Next()
		if v == nil || v.LastOffset() >= next {
			return Length{}, errors.Join(err, walkErr)
		}
		if v.LastOffset()+1 == next {
			return Length{sc.At, next}, nil
		}
	}
}

// RemoveLength removes the length of a segment whose .log has lost its name. In the other order a crash
// would add a deposed leader's bytes to the log.
func RemoveLength(fsys vfs.FS, dir string, base int64) error {
	return vfs.RemoveIfExists(fsys, layout.SegmentFile(dir, base, layout.LengthSuffix))
}

// encodeNumbers makes one line: the version, the numbers, and the CRC-32C of what precedes it.
func encodeNumbers(numbers ...int64) []byte {
	b := strconv.AppendInt(nil, numbersVersion, 10)
	for _, n := range numbers {
		b = strconv.AppendInt(append(b, ' '), n, 10)
	}
	return fmt.Appendf(b, " %08x\n", crc32c.Sum(b))
}

func readNumbers(fsys vfs.FS, name string, atLeast int) ([]int64, error) {
	b, err := vfs.ReadFile(fsys, name, numbersMaxBytes)
	if err != nil {
		return nil, err
	}
	return decodeNumbers(name, b, atLeast)
}

func decodeNumbers(name string, b []byte, atLeast int) ([]int64, error) {
	var numbers []int64
	fields := strings.Fields(string(b))
	for i := 1; i < len(fields)-1; i++ {
		n, _ := strconv.ParseInt(fields[i], 10, 64) // the comparison below finds what is no number
		numbers = append(numbers, n)
	}
	if len(numbers) < atLeast || string(encodeNumbers(numbers...)) != string(b) {
		return nil, fmt.Errorf("%w: %s does not match its checksum, or has another version than %d", checkpoint.ErrDamaged, name, numbersVersion)
	}
	return numbers, nil
}
