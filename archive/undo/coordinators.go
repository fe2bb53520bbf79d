package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/archive/bucket"
	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/meta"
)

// As when a coordinator loads its log, a record that cannot be decoded is skipped here.

// eachRecord reads the extracted log of a coordinator's partition.
func eachRecord(ctx context.Context, dir string, p *bucket.Partition, see func(batch.View, *batch.Record)) error {
	for _, s := range p.Segments {
		path := layout.SegmentFile(filepath.Join(dir, p.Name), s.Base, layout.LogSuffix)
		f, err := vfs.OS.OpenFile(path, vfs.ReadOnly)
		if err != nil {
			return err
		}
		scanner := logfile.Scanner{File: f}
		scanner.Size, err = f.Size()
		for err == nil {
			var v batch.View
			if v, _, err = scanner.Next(); v == nil {
				break
			}
			records := v.Stream(batch.Bounds{MaxBytes: limits.CoordLoadBatchBytes})
			for records.Next() {
				see(v, records.Record())
			}
			records.Close()
			err = context.Cause(ctx)
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

func (c *choice) partitionsOf(topic string) []*bucket.Partition {
	return slices.DeleteFunc(slices.Clone(c.internal), func(p *bucket.Partition) bool { return p.Name != layout.PartitionDir(topic, p.Index) })
}

// decisions has, by producer id, the partitions of the transactions that were decided to commit and not
// completed at the cut. Every other open transaction is aborted.
type decisions map[int64][]kmsg.TxnMetadataValueTopic

func (d decisions) commits(producerID int64, topic string, partition int32) bool {
	return slices.ContainsFunc(d[producerID], func(t kmsg.TxnMetadataValueTopic) bool {
		return t.Topic == topic && slices.Contains(t.Partitions, partition)
	})
}

func (c *choice) readDecisions(ctx context.Context, dir string) (decisions, error) {
	prepared := map[string]kmsg.TxnMetadataValue{} // by record key
	for _, p := range c.partitionsOf(meta.TransactionStateTopic) {
		err := eachRecord(ctx, dir, p, func(v batch.View, r *batch.Record) {
			value := kmsg.NewTxnMetadataValue()
			switch {
			case v.IsControl() || r.Value != nil && value.ReadFrom(r.Value) != nil:
			case r.Value != nil && value.State == kmsg.TransactionStatePrepareCommit:
				prepared[string(r.Key)] = value
			default:
				delete(prepared, string(r.Key))
			}
		})
		if err != nil {
			return nil, err
		}
	}
	decided := decisions{}
	for _, value := range prepared {
		decided[value.ProducerID] = value.Topics
	}
	return decided, nil
}

type offsetKey struct {
	group     string
	partition int32
}

type loggedOffset struct {
	kmsg.OffsetCommitValue
	at int64 // the record's own offset
}

// offsetLog replays one topic's records in one partition of __consumer_offsets.
type offsetLog struct {
	topic     string
	committed map[offsetKey]loggedOffset
	pending   map[int64]map[offsetKey]loggedOffset // by producer id
}

func (l *offsetLog) see(v batch.View, r *batch.Record) {
	if v.IsControl() {
		if kind, _, err := batch.ParseEndTxnMarker(r); err == nil && (kind == batch.ControlCommit || kind == batch.ControlAbort) {
			l.end(v.ProducerID(), kind == batch.ControlCommit)
		}
		return
	}
	var k kmsg.OffsetCommitKey
	if k.ReadFrom(r.Key) != nil || k.Version != 0 && k.Version != 1 || k.Topic != l.topic { // other versions are group state
		return
	}
	key, o := offsetKey{k.Group, k.Partition}, loggedOffset{kmsg.NewOffsetCommitValue(), r.Offset}
	switch {
	case r.Value == nil:
		delete(l.committed, key)
		for _, offsets := range l.pending {
			delete(offsets, key)
		}
	case o.ReadFrom(r.Value) != nil:
	case !v.IsTransactional():
		l.committed[key] = o
	case l.pending[v.ProducerID()] == nil:
		l.pending[v.ProducerID()] = map[offsetKey]loggedOffset{key: o}
	default:
		l.pending[v.ProducerID()][key] = o
	}
}

func (l *offsetLog) end(producerID int64, commit bool) {
	for key, o := range l.pending[producerID] {
		if other, ok := l.committed[key]; commit && (!ok || other.at < o.at) {
			l.committed[key] = o
		}
	}
	delete(l.pending, producerID)
}

// readOffsets returns the groups' offsets for the topic, once the open transactions have ended.
func (c *choice) readOffsets(ctx context.Context, dir string, decided decisions) (offsets []meta.CommittedOffset, _ error) {
	for _, p := range c.partitionsOf(meta.ConsumerOffsetsTopic) {
		l := &offsetLog{c.name, map[offsetKey]loggedOffset{}, map[int64]map[offsetKey]loggedOffset{}}
		if err := eachRecord(ctx, dir, p, l.see); err != nil {
			return nil, err
		}
		for _, id := range slices.Collect(maps.Keys(l.pending)) {
			l.end(id, decided.commits(id, meta.ConsumerOffsetsTopic, p.Index))
		}
		for key, o := range l.committed {
			if o.Version < 3 {
				o.LeaderEpoch = -1
			}
			// An offset without an id belongs to the topic that has the name.
			if id := meta.UUID(o.TopicID); id.IsZero() && !c.trashed || id == c.oldID {
				offsets = append(offsets, meta.CommittedOffset{Group: key.group, Partition: key.partition, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata})
			}
		}
	}
	slices.SortFunc(offsets, func(a, b meta.CommittedOffset) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Partition, b.Partition))
	})
	return offsets, nil
}
