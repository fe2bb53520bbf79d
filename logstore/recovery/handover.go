package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"kaas/internal/base/crc32c"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// Handover is the file layout.HandoverName: what the checkpoints of the previous log directory said
// of a partition. Its offsets are lower bounds, so it stays true while the log goes on.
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

// ReadLength reads the length of a segment. A damaged file is replaced by a walk over the batch headers
// up to the base offset of the next segment; next is -1 if there is none.
func ReadLength(fsys vfs.FS, dir string, base, next int64) (Length, error) {
	n, err := readNumbers(fsys, layout.SegmentFile(dir, base, layout.LengthSuffix), 2)
	if err == nil {
		return Length{n[0], n[1]}, nil
	}
	if !errors.Is(err, checkpoint.ErrDamaged) || next < 0 {
		return Length{}, err
	}
	f, openErr := fsys.OpenFile(layout.SegmentFile(dir, base, layout.LogSuffix), vfs.ReadOnly)
	if openErr != nil {
		return Length{}, errors.Join(err, openErr)
	}
	defer func() { _ = f.Close() }() // only read from
	size, sizeErr := f.Size()
	if sizeErr != nil {
		return Length{}, errors.Join(err, sizeErr)
	}
	sc := logfile.Scanner{File: f, Size: size, HeadersOnly: true}
	defer sc.Close()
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

// loadHandover adds what the partition has brought along to what the log directory knows.
func (t *Task) loadHandover() error {
	if !t.hasHandover {
		return nil
	}
	h, err := ReadHandover(t.FS, t.Dir)
	if errors.Is(err, checkpoint.ErrDamaged) {
		t.Logger.Warn("checkpoint ignored", "file", filepath.Join(t.Dir, layout.HandoverName), "reason", err)
		return nil
	}
	if err != nil {
		return err
	}
	t.Point, t.LogStart, t.CleanedTo = max(t.Point, h.Point), max(t.LogStart, h.LogStart), max(t.CleanedTo, h.CleanedTo)
	t.Acknowledged, t.linkedBelow = max(t.Acknowledged, h.Acknowledged), h.LinkedBelow
	if e := h.Stop; e != nil && t.Arriving {
		t.Stop = &StopMark{EndOffset: e[0], ActiveBase: e[1], ActiveSize: e[2], ProducersKnown: e[3] != 0, Epoch: &e[8]}
		if e[4] >= 0 {
			t.Stop.Sums = &index.Sums{Offsets: index.Sum{Bytes: e[4], CRC: uint32(e[5])}, Times: index.Sum{Bytes: e[6], CRC: uint32(e[7])}}
		}
	}
	return nil
}

// readLengths returns the recorded lengths of the segments with these base offsets, and moves
// linkedBelow behind them.
func (t *Task) readLengths(bases []int64) (map[int64]int64, error) {
	lengths := map[int64]int64{}
	for i, base := range bases {
		if !t.files[base][layout.LengthSuffix] {
			continue
		}
		next := int64(-1)
		if i+1 < len(bases) {
			next = bases[i+1]
		}
		l, err := ReadLength(t.FS, t.Dir, base, next)
		if err != nil {
			return nil, err
		}
		lengths[base], t.linkedBelow = l.SizeBytes, max(t.linkedBelow, l.EndOffset)
	}
	return lengths, nil
}

// RemoveLength removes the length of a segment whose .log has lost its name. In the other order a crash
// would add a deposed leader's bytes to the log.
func RemoveLength(fsys vfs.FS, dir string, base int64) error {
	if err := fsys.Remove(layout.SegmentFile(dir, base, layout.LengthSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
