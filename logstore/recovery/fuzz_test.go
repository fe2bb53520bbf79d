package recovery_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logtest"
	"kaas/logstore/producer"
)

// FuzzRecovery opens a partition whose files hold anything. It must open, serve whole and valid batches with growing
// offsets, and go on.
func FuzzRecovery(f *testing.F) {
	good := bytes.Clone(logtest.Records("a", "b"))
	second := batch.View(logtest.Produced(7, 0, 0, true, "c"))
	second.SetBaseOffset(2)
	third := batch.View(batch.EndTxnMarker(nil, 7, 0, false, 0, 5))
	third.SetBaseOffset(3)
	whole := append(append(bytes.Clone(good), second...), third...)
	snapshot := producer.New()
	snapshot.Apply(second, producer.Marker{}, producer.Position{Offset: 2}, 5)
	f.Add(whole, index.EncodeOffsets([]index.OffsetEntry{{RelativeOffset: 2, Position: int32(len(good))}}), index.EncodeTimes([]index.TimeEntry{{TimestampMs: 1000, RelativeOffset: 1}}), index.EncodeAborted(logstore.AbortedTxn{ProducerID: 7, FirstOffset: 2, LastOffset: 3, LastStableOffset: 4}), snapshot.Encode(), uint8(4), uint8(1))
	f.Add(whole, []byte{}, []byte{}, []byte{}, snapshot.Encode(), uint8(3), uint8(3))
	f.Add(whole[:len(whole)-5], []byte{1}, []byte{2}, []byte{3}, []byte{4}, uint8(0), uint8(0))
	f.Add(append(bytes.Clone(whole), make([]byte, 4096)...), []byte{}, []byte{}, []byte{}, []byte{}, uint8(2), uint8(2))
	f.Add(append(bytes.Clone(whole), good...), index.EncodeOffsets([]index.OffsetEntry{{RelativeOffset: 2, Position: 5000}}), []byte{}, []byte{}, snapshot.Encode()[:30], uint8(3), uint8(3))
	flipped := bytes.Clone(whole)
	flipped[len(good)+70] ^= 1
	f.Add(flipped, index.EncodeOffsets([]index.OffsetEntry{{RelativeOffset: 2, Position: 1}}), make([]byte, 24), make([]byte, 34), []byte{}, uint8(2), uint8(1))
	f.Add([]byte{}, []byte{}, []byte{}, []byte{}, []byte{}, uint8(200), uint8(1))
	check := func(t *testing.T, repaired bool, log, index, timeIndex, txnIndex, snapshot []byte, point, snapshotAt uint8) {
		fsys := vfs.NewMem()
		t.Cleanup(func() { testutil.Must(t, fsys.Close()) })
		if err := fsys.MkdirAll("/data/t-0"); err != nil {
			t.Fatal(err)
		}
		write := func(name string, b []byte) {
			if err := vfs.WriteFileAtomic(fsys, name, "/data/t-0", b); err != nil {
				t.Fatal(err)
			}
		}
		write("/data/t-0/00000000000000000000.log", log)
		for suffix, b := range map[string][]byte{layout.IndexSuffix: index, layout.TimeIndexSuffix: timeIndex, layout.TxnIndexSuffix: txnIndex} {
			if len(b) > 0 {
				write(layout.SegmentFile("/data/t-0", 0, suffix), b)
			}
		}
		if len(snapshot) > 0 {
			write(layout.SegmentFile("/data/t-0", int64(snapshotAt), layout.SnapshotSuffix), snapshot)
		}
		points := checkpoint.Offsets{}
		points.Add("t", 0, int64(point))
		if err := points.Write(fsys, "/data", layout.RecoveryPointName); err != nil {
			t.Fatal(err)
		}
		s, err := logstore.Open(context.Background(), logstore.Options{Dirs: []string{"/data"}, FS: fsys})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := s.Close(context.Background()); err != nil {
				t.Error(err)
			}
		}()
		// No crash leaves a right CRC over records that cannot be read, so those are reported.
		mayFail := func(err error) bool {
			unreadable := errors.Is(err, batch.ErrCorrupt) || errors.Is(err, batch.ErrCompression) ||
				errors.Is(err, batch.ErrTooLarge)
			return point > 0 || repaired && unreadable
		}
		p, err := s.Ensure("t", logtest.TopicID, 0, logstore.DefaultConfig())
		if err != nil {
			// Only damage below the recovery point, which was promised to be whole, may keep a partition closed.
			if !mayFail(err) {
				t.Fatal(err)
			}
			return
		}
		readAll(t, p, point == 0)
		end := p.LogEndOffset()
		next := end
		if gaps := p.Gaps().List(); len(gaps) > 0 { // its recovery point or its snapshot shows a lost end
			next = gaps[0].To
		}
		if r, err := p.AppendRecords(logtest.Stamped(time.Now().UnixMilli(), "next"), logstore.AppendOptions{LeaderEpoch: p.LeaderEpoch()}); err != nil || r.BaseOffset != next {
			t.Fatalf("append at %d: %+v %v", end, r, err)
		}
		if _, _, err := p.Reader().OffsetForTimestamp(context.Background(), 500, logstore.ReadLogEnd); err != nil && !mayFail(err) {
			t.Fatal(err)
		}
		abortedOf(t, p, 0, end)
	}
	f.Fuzz(func(t *testing.T, log, index, timeIndex, txnIndex, snapshot []byte, point, snapshotAt uint8) {
		check(t, false, log, index, timeIndex, txnIndex, snapshot, point, snapshotAt)
		if len(snapshot) >= 6 {
			snapshot = bytes.Clone(snapshot)
			binary.BigEndian.PutUint32(snapshot[2:], crc32c.Sum(snapshot[6:]))
		}
		check(t, true, testutil.RepairBatches(log), index, timeIndex, txnIndex, snapshot, point, snapshotAt)
	})
}

func readAll(t *testing.T, p *logstore.Partition, checked bool) {
	next := p.LogStartOffset()
	lastIsWhole := true
	for next < p.LogEndOffset() {
		s, err := p.Reader().Read(logstore.ReadRequest{
			Offset:      next,
			MaxBytes:    1 << 20,
			MinOneBatch: true,
			Isolation:   logstore.ReadUncommitted,
		})
		if !checked && errors.Is(err, logstore.ErrCorruptMessage) {
			return // recovery does not read all that is below the recovery point
		}
		if err != nil {
			t.Fatal(err)
		}
		if s.Len == 0 && !checked && !lastIsWhole {
			return // a damaged length spans the later batches, and consumers fail on that one
		}
		if s.Len == 0 {
			t.Fatalf("nothing at %d, the end is %d", next, p.LogEndOffset())
		}
		for rest := s.Mem; len(rest) > 0; {
			v, after, err := batch.Next(rest)
			if err != nil || checked && v.Validate() != nil || v.LastOffset() < next {
				if !checked && isReportedAsDamaged(t, p, &s, s.Len-len(rest)) {
					s.Release()
					return
				}
				t.Fatalf("at %d: %v", next, err)
			}
			next, rest = v.LastOffset()+1, after
			lastIsWhole = recordsFit(v)
		}
		s.Release()
	}
}

// isReportedAsDamaged reports whether a verifying read of s stops at position at or before it.
// A zero-copy read returns synced batches as they are stored, damaged headers included.
func isReportedAsDamaged(t *testing.T, p *logstore.Partition, s *logstore.Slice, at int) bool {
	intact, err := p.Reader().CopyIntact(s, make([]byte, s.Len))
	if err != nil && !errors.Is(err, logstore.ErrCorruptMessage) {
		t.Fatal(err)
	}
	return intact <= at
}

// recordsFit reports whether the lengths of the uncompressed records lead to the end of the batch,
// and leave each record room for its fields.
func recordsFit(v batch.View) bool {
	const minRecordFields = 6
	for rest := v[batch.HeaderBytes:]; len(rest) > 0; {
		length, n := binary.Varint(rest)
		if n <= 0 || length < minRecordFields || length > int64(len(rest)-n) {
			return false
		}
		rest = rest[n+int(length):]
	}
	return true
}
