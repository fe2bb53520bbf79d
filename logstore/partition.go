package logstore

import (
	"sync/atomic"

	"kaas/logstore/checkpoint"
	"kaas/logstore/compaction"
	"kaas/logstore/partition"
	"kaas/logstore/retention"
	"kaas/logstore/tier"
)

// Partition is a log with the state of the background work on it. Its methods are safe for
// concurrent use.
type Partition struct {
	// Context belongs to the broker: set once right after Ensure or Open, before the partition is published.
	Context any

	store         *Store
	partition.Log // before the other parts, because each append uses its first fields

	Tier       tier.Evictor
	Compaction compaction.Job

	sourceEndPlusOne atomic.Int64 // 0 until a mirrored partition has heard from its source
	recallAtMs       atomic.Int64 // when recallFiles is due, or 0
	scrubFoundDamage atomic.Bool
}

// newPartition returns a partition whose log has no segments until d.opener has opened it.
func (s *Store) newPartition(d *logDir, key checkpoint.Key, path string) *Partition {
	p := &Partition{store: s}
	p.Log.Init(p, d.LogDir, key, path)
	p.Tier.Init(&p.Log, &s.evictions)
	p.Compaction.Init(&p.Log)
	return p
}

func partitionOf(l *partition.Log) *Partition { return l.Owner.(*Partition) }

func (p *Partition) logDir() *logDir { return p.store.logDirs[p.Dir()] }

// DeleteRecords moves the log start offset to before (-1: the high watermark), durably before it returns (KIP-107), and
// deletes the segments below it. A lower offset than the log start changes nothing.
func (p *Partition) DeleteRecords(before int64) (lowWatermark int64, err error) {
	return retention.DeleteRecords(&p.Log, before)
}

// Lost returns what the log has lost, for a mirror that may have the only copy. It reads a file.
func (p *Partition) Lost() (checkpoint.Lost, error) { return retention.Lost(&p.Log) }

// ScrubFoundDamage reports whether the scrub has found a damaged segment since the log was opened.
func (p *Partition) ScrubFoundDamage() bool { return p.scrubFoundDamage.Load() }
