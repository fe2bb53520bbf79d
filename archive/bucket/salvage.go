package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/logstore/remotelog"
)

// errBroken is an ErrDamaged of the newest chain, found by the volume that has written it.
var errBroken = fmt.Errorf("%w: the newest chain", ErrDamaged)

const salvageAdvice = "While the cluster's volume exists, kaas backup --full starts a new chain from it"

// salvages lets a broken chain pass if it may be salvaged. The newest manifest's key has still told
// a snapshot of the volume from the original.
func (o Options) salvages(err error) bool { return o.Salvage && errors.Is(err, errBroken) }

// salvage returns what a new chain continues if the newest cut cannot be read: the last readable cut, or an
// empty one. The damaged chain stays in the history, so its objects last for another restore window.
func (v survey) salvage(ctx context.Context, clusterID string) (*manifest, error) {
	base := &manifest{cut: new(Cut)}
	var t *timeline
	err := errBroken
	if len(v.manifests) > 0 {
		t, err = readTimeline(ctx, v.store, v.manifests)
	}
	if errors.Is(err, ErrDamaged) {
		base.windowMs, base.history = limits.BucketRestoreWindow.Milliseconds(), []chain{{start: v.lostStart()}}
		return base, nil
	} else if err != nil {
		return nil, err
	} else if t.head.clusterID != clusterID {
		return nil, errOtherCluster(v.store, t.head.clusterID, clusterID)
	}
	base.header = t.head.header
	base.ageMs = t.newest().ageMs
	if !base.name.Term.sameRestore(v.top()) { // the restored volume may have other records at these offsets
		return base, nil
	}
	var m *manifest
	for i, _ := t.find(base.name.CutID); i < len(v.manifests); i++ {
		if m, err = advance(ctx, v.store, m, v.manifests[i:i+1]); errors.Is(err, ErrDamaged) {
			return base, nil
		} else if err != nil {
			return nil, err
		}
		base.cut = m.cut
	}
	base.history[len(base.history)-1].deltas++ // a whole term is missing, and its times must not get this cut
	return base, nil
}

// lostStart stands for the oldest complete manifest if none can be read.
func (v survey) lostStart() manifestName {
	if len(v.manifests) == 0 {
		return manifestName{CutID{v.claims[0].Term, 1}, 0, true}
	}
	name := v.manifests[0].manifestName
	if !name.complete {
		name.Number, name.complete = name.Number-1, true
	}
	return name
}

// Salvaged reports whether Cut may lack evicted segments: after damage, or with Options.Force.
func (w *Writer) Salvaged() bool { return w.restoring && w.place != nil }

// Adopt describes an evicted segment from its object's trailer and last block, and lets the next cut name it.
// Only the first cut of a salvage may do so, since Collect keeps what that one names.
func (w *Writer) Adopt(ctx context.Context, g remotelog.Segment) (*Segment, error) {
	l, err := ParseLocator([]byte(g.Locator))
	if err != nil {
		return nil, err
	}
	t, err := ReadTable(ctx, w.store, l)
	if err != nil {
		return nil, err
	} else if len(t.Blocks) == 0 {
		return nil, damaged(w.store, l.Object.Key(), errors.New("it has no records"))
	}
	last, content := t.Blocks[len(t.Blocks)-1], new(bytes.Buffer)
	if err := ReadBlock(ctx, w.store, l, last, content); err != nil {
		return nil, err
	}
	s, _, err := scanSegment(ctx, SegmentSource{Base: last.FirstOffset, SizeBytes: last.SizeBytes, Log: bytes.NewReader(content.Bytes())}, last.SizeBytes)
	if err != nil {
		return nil, err
	}
	s.Base, s.SizeBytes, s.LastAt, s.TableBytes, s.TableCRC = t.Base, l.SizeBytes, last.At+s.LastAt, l.TableBytes, l.TableCRC
	s.ModifiedMs, s.MaxTimestampMs, s.MaxTimestampOffset, s.Untimed = g.ModifiedMs, g.MaxTimestampMs, g.MaxTimestampAt, g.Untimed
	s.Extents = []Extent{{Object: l.Object, SizeBytes: l.SizeBytes, CRC: t.logCRC()}}
	if found, _ := s.Remote(); found != g {
		return nil, damaged(w.store, l.Object.Key(), errors.New("it holds another segment"))
	}
	if s.Aborted, _, err = ReadTrailer(ctx, w.store, l); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uploads[l.Object] = w.clock()
	return s, nil
}

// logCRC returns the checksum of all blocks. A CRC is linear: that of a+b is that of b, xor that of a shifted
// by as many zeros as b has bytes.
func (t *Table) logCRC() (sum uint32) {
	zeros := make([]byte, 64<<10)
	for _, b := range t.Blocks {
		for left := b.SizeBytes; left > 0; left -= int64(len(zeros)) {
			sum = ^crc32c.Update(^sum, zeros[:min(left, int64(len(zeros)))])
		}
		sum ^= b.CRC
	}
	return sum
}
