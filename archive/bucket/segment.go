package bucket

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/objstore"
	"kaas/logstore/index"
	"kaas/logstore/logfile"
	"kaas/meta"
)

// Locator is all that a reader needs to find and verify the blocks of a segment object.
type Locator struct {
	Object               ObjectID
	SizeBytes            int64 // of the log, after which the table begins
	TableBytes, TableCRC uint32
}

// LocatorBytes is the size of an encoded Locator.
const LocatorBytes = 40

// storedLocator is the layout of an encoded Locator.
type storedLocator struct {
	Term                 Term
	Number               uint64
	SizeBytes            int64
	TableBytes, TableCRC uint32
}

// Locator returns false unless the segment is stored as a segment object.
func (s *Segment) Locator() (Locator, bool) {
	if s.TableBytes == 0 {
		return Locator{}, false
	}
	return Locator{s.Extents[0].Object, s.SizeBytes, s.TableBytes, s.TableCRC}, true
}

// Bytes returns the form that a volume stores.
func (l Locator) Bytes() (b [LocatorBytes]byte) {
	_, _ = binary.Encode(b[:], binary.BigEndian, storedLocator{l.Object.Term, l.Object.Number, l.SizeBytes, l.TableBytes, l.TableCRC}) // the size is fixed
	return b
}

// ParseLocator is the reverse of Bytes.
func ParseLocator(b []byte) (Locator, error) {
	var l storedLocator
	if _, err := binary.Decode(b, binary.BigEndian, &l); err != nil || len(b) != LocatorBytes || l.SizeBytes < 0 || l.SizeBytes > maxQuantity || l.TableBytes == 0 {
		return Locator{}, fmt.Errorf("%.64x does not name a segment object", b)
	}
	return Locator{ObjectID{l.Term, l.Number, KindSegment}, l.SizeBytes, l.TableBytes, l.TableCRC}, nil
}

// Block is a range of whole batches. It has the offsets from FirstOffset to the next block's.
type Block struct {
	FirstOffset    int64
	At, SizeBytes  int64
	MaxTimestampMs int64 // batch.NoTimestamp if no batch has one
	CRC            uint32
}

// Table is the block table of a segment object.
type Table struct {
	tableHead
	Blocks []Block
}

// tableHead is the layout of the start of a table. The blocks follow it.
type tableHead struct {
	Magic                       [8]byte
	TopicID                     meta.UUID
	Index                       int32
	Base, End                   int64
	AbortedBytes, SnapshotBytes uint32
	RestCRC                     uint32 // of the aborted transactions and the snapshot
}

var tableMagic = [8]byte{'k', 'a', 'a', 's', 's', 'e', 'g', '0' + formatVersion}

// Find returns the index of the block that holds an offset, or of the nearest block.
func (t *Table) Find(offset int64) int {
	return max(sort.Search(len(t.Blocks), func(i int) bool { return t.Blocks[i].FirstOffset > offset })-1, 0)
}

// SegmentSource is a sealed segment.
type SegmentSource struct {
	TopicID         meta.UUID
	Index           int32
	Base, SizeBytes int64
	Log             io.ReaderAt
	Aborted         []index.AbortedTxn
	Snapshot        []byte // the producer snapshot at the segment's end
	// Reserve is called before a read buffer of this size replaces the last one, and Release when
	// none is needed any more. Both may be nil.
	Reserve func(sizeBytes int64) error
	Release func()
}

// PutSegment validates a segment's batches and uploads them with their trailer. The caller adds Inode
// and ModifiedMs to the result.
func (w *Writer) PutSegment(ctx context.Context, src SegmentSource) (*Segment, error) {
	s, blocks, err := scanSegment(ctx, src, limits.BucketBlockBytes)
	if err != nil {
		return nil, err
	}
	aborted := index.EncodeAbortedAll(src.Aborted)
	if _, err := index.DecodeAborted(aborted, src.Base); err != nil {
		return nil, classified{err, ErrInvalidLog}
	}
	rest := slices.Concat(aborted, src.Snapshot)
	if len(rest) > limits.BackupFileBytes {
		return nil, fmt.Errorf("segment %d has %d bytes of aborted transactions and producer state, and at most %d can be stored", src.Base, len(rest), limits.BackupFileBytes)
	}
	table, _ := binary.Append(nil, binary.BigEndian, tableHead{ // the sizes are fixed
		tableMagic, src.TopicID, src.Index, s.Base, s.End, uint32(len(aborted)), uint32(len(src.Snapshot)), crc32c.Sum(rest),
	})
	table, _ = binary.Append(table, binary.BigEndian, blocks)
	s.TableBytes, s.TableCRC = uint32(len(table)), crc32c.Sum(table)
	if len(src.Aborted) > 0 {
		s.Aborted = slices.Clone(src.Aborted)
	}
	body := withTrailer{src.Log, src.SizeBytes, bytes.NewReader(append(table, rest...))}
	if s.Extents[0].Object, err = w.Put(ctx, KindSegment, body, src.SizeBytes+body.trailer.Size()); err != nil {
		return nil, err
	}
	return s, nil
}

// withTrailer reads a log and then its trailer.
type withTrailer struct {
	log      io.ReaderAt
	logBytes int64
	trailer  *bytes.Reader
}

func (r withTrailer) ReadAt(p []byte, at int64) (n int, err error) {
	if inLog := int(min(int64(len(p)), r.logBytes-at)); inLog > 0 {
		if n, err = r.log.ReadAt(p[:inLog], at); n < inLog {
			return n, err
		} else if n == len(p) {
			return n, nil
		}
	}
	more, err := r.trailer.ReadAt(p[n:], at+int64(n)-r.logBytes)
	return n + more, err
}

func scanSegment(ctx context.Context, src SegmentSource, blockBytes int64) (*Segment, []Block, error) {
	s := &Segment{Base: src.Base, End: src.Base, SizeBytes: src.SizeBytes, MaxTimestampMs: batch.NoTimestamp, MaxTimestampOffset: src.Base}
	whole := Extent{SizeBytes: src.SizeBytes}
	var blocks []Block
	scanner := reservingScanner{reserve: src.Reserve}
	scanner.Scanner = logfile.Scanner{From: readable{src.Log}, Size: src.SizeBytes}
	if src.Release != nil {
		defer src.Release()
	}
	for {
		v, at, err := scanner.next()
		if err != nil && !errors.Is(err, logfile.ErrTorn) {
			return nil, nil, err
		} else if err == nil && v == nil {
			s.Extents = []Extent{whole}
			return s, blocks, nil
		} else if err == nil {
			_, _, err = logfile.ValidPrefix(v, s.End, 1<<63-1)
		}
		if err != nil {
			return nil, nil, errorf(ErrInvalidLog, "segment %d has a damaged batch at byte %d: %w", src.Base, at, err)
		}
		if n := len(blocks); n == 0 || blocks[n-1].SizeBytes+int64(len(v)) > blockBytes {
			if err := context.Cause(ctx); err != nil {
				return nil, nil, err
			}
			blocks = append(blocks, Block{FirstOffset: s.End, At: at, MaxTimestampMs: batch.NoTimestamp})
		}
		b := &blocks[len(blocks)-1]
		b.SizeBytes += int64(len(v))
		b.CRC, whole.CRC = crc32c.Update(b.CRC, v), crc32c.Update(whole.CRC, v)
		if v.RecordCount() > 0 { // as in the time index
			s.Untimed = s.Untimed || v.MaxTimestamp() < 0
			if b.MaxTimestampMs = max(b.MaxTimestampMs, v.MaxTimestamp()); b.MaxTimestampMs > s.MaxTimestampMs {
				s.MaxTimestampMs, s.MaxTimestampOffset = b.MaxTimestampMs, v.LastOffset()
			}
		}
		s.End, s.LastAt, s.LastHeader = v.LastOffset()+1, at, [batch.HeaderBytes]byte(v)
	}
}

// scanBytes is the smallest read buffer of a scan, and the step in which it grows.
const scanBytes = 256 << 10

// reservingScanner looks at the size of each batch before it reads it.
type reservingScanner struct {
	logfile.Scanner
	reserve func(sizeBytes int64) error
}

func (s *reservingScanner) next() (batch.View, int64, error) {
	if s.reserve == nil {
		return s.Next()
	}
	s.HeadersOnly = true
	header, at, err := s.Next()
	if header == nil {
		return nil, at, err
	}
	if sizeBytes := header.SizeBytes(); sizeBytes > s.ChunkBytes {
		s.Close()
		s.ChunkBytes = (sizeBytes + scanBytes - 1) / scanBytes * scanBytes
		if err := s.reserve(int64(s.ChunkBytes)); err != nil {
			return nil, at, err
		}
	}
	s.HeadersOnly, s.At = false, at
	return s.Next()
}

// readable gives a logfile.Scanner its source, of which the scanner calls only ReadAt.
type readable struct{ io.ReaderAt }

func (readable) Size() (int64, error) { return 0, errors.ErrUnsupported }
func (readable) Close() error         { return nil }

// ReadTable reads and verifies a block table with one request.
func ReadTable(ctx context.Context, s objstore.Store, l Locator) (*Table, error) {
	content, err := get(ctx, s, l.Object.Key(), l.SizeBytes, int64(l.TableBytes), bucketTableBytes)
	if err != nil {
		return nil, err
	} else if crc32c.Sum(content) != l.TableCRC {
		return nil, damaged(s, l.Object.Key(), errors.New("its block table has a wrong checksum"))
	}
	t := new(Table)
	n, err := binary.Decode(content, binary.BigEndian, &t.tableHead)
	t.Blocks = make([]Block, (len(content)-n)/binary.Size(Block{}))
	_, blocksErr := binary.Decode(content[n:], binary.BigEndian, t.Blocks)
	if cmp.Or(err, blocksErr) != nil || t.Magic != tableMagic || !t.covers(l.SizeBytes) {
		return nil, damaged(s, l.Object.Key(), errors.New("its block table does not describe its records"))
	}
	return t, nil
}

func (t *Table) covers(sizeBytes int64) bool {
	var at int64
	offset := t.Base
	for i, b := range t.Blocks {
		if b.At != at || b.SizeBytes < batch.HeaderBytes || b.SizeBytes > limits.RecoveryBatchBytes ||
			b.FirstOffset < offset || b.FirstOffset >= t.End || i == 0 && b.FirstOffset != t.Base {
			return false
		}
		at, offset = at+b.SizeBytes, b.FirstOffset+1
	}
	return at == sizeBytes
}

// BlockBufferBytes is the memory that one ReadBlock takes beside its connection.
const BlockBufferBytes = 64 << 10

// ReadBlock copies a block to w. The bytes are verified only once it has returned nil.
func ReadBlock(ctx context.Context, s objstore.Store, l Locator, b Block, w io.Writer) error {
	return copyExtent(ctx, s, Extent{l.Object, b.At, b.SizeBytes, b.CRC}, w, BlockBufferBytes)
}

// ReadTrailer returns the aborted transactions of a segment object, and the producer snapshot at its end.
func ReadTrailer(ctx context.Context, s objstore.Store, l Locator) (aborted []index.AbortedTxn, snapshot []byte, err error) {
	t, err := ReadTable(ctx, s, l)
	if err != nil {
		return nil, nil, err
	}
	e := Extent{l.Object, l.SizeBytes + int64(l.TableBytes), int64(t.AbortedBytes) + int64(t.SnapshotBytes), t.RestCRC}
	rest, err := get(ctx, s, e.Object.Key(), e.At, e.SizeBytes, limits.BackupFileBytes)
	if err != nil {
		return nil, nil, err
	} else if crc32c.Sum(rest) != e.CRC {
		return nil, nil, e.errChecksum(s)
	}
	if aborted, err = index.DecodeAborted(rest[:t.AbortedBytes], t.Base); err != nil {
		return nil, nil, damaged(s, e.Object.Key(), err)
	}
	return aborted, rest[t.AbortedBytes:], nil
}
