package logstore

import (
	"sync/atomic"

	"kaas/internal/base/offsetgap"
	"kaas/internal/storage/compaction"
	"kaas/internal/storage/locallog"
	"kaas/internal/storage/tier"
	"kaas/internal/storage/trim"
	"kaas/logstore/checkpoint"
)

// Partition is one log. Its methods are safe for concurrent use.
type Partition struct {
	// Context belongs to the broker: set once right after Ensure or Open, before the partition is published.
	Context any

	store *Store
	log   locallog.Log // before the other parts, because each append uses its first fields

	evictor    tier.Evictor
	compaction compaction.Job

	sourceEndPlusOne atomic.Int64 // 0 until a mirrored partition has heard from its source
	recallAtMs       atomic.Int64 // when handover.Recall is due, or 0
	scrubFoundDamage atomic.Bool
}

// newPartition returns a partition whose log has no segments until d.opener has opened it.
func (s *Store) newPartition(d *logDir, key checkpoint.Key, path string) *Partition {
	p := &Partition{store: s}
	p.log.Init(p, d.LogDir, key, path)
	p.evictor.Init(&p.log, &s.evictions)
	p.compaction.Init(&p.log)
	return p
}

func partitionOf(l *locallog.Log) *Partition { return l.Owner.(*Partition) }

func (p *Partition) logDir() *logDir { return p.store.logDirs[p.log.Dir()] }

// Topic is the topic's name.
func (p *Partition) Topic() string { return p.log.Topic }

// ID is the partition's number.
func (p *Partition) ID() int32 { return p.log.Partition }

// TopicID is the id in partition.metadata.
func (p *Partition) TopicID() [16]byte { return p.log.TopicID }

// Dir is the log directory (an element of Options.Dirs) that holds the partition.
func (p *Partition) Dir() string { return p.log.Dir().Path }

// SetConfig changes the configuration; the next append obeys it.
func (p *Partition) SetConfig(c Config) { p.log.SetConfig(c) }

// Config is the configuration in force.
func (p *Partition) Config() Config { return *p.log.Config() }

// ClearConfig stops retention and compaction of the partition until the next Ensure or SetConfig.
func (p *Partition) ClearConfig() { p.log.ClearConfig() }

// LogStartOffset is the first offset that may be read.
func (p *Partition) LogStartOffset() int64 { return p.log.Start() }

// HighWatermark is the end of what the flush policy holds for.
func (p *Partition) HighWatermark() int64 { return p.log.HighWatermark() }

// LastStableOffset is the first offset of the oldest open transaction, or the high watermark. It is not below the log start,
// also when DeleteRecords took the beginning of an open transaction.
func (p *Partition) LastStableOffset() int64 { return p.log.LastStable() }

// LogEndOffset is the offset that the next record gets.
func (p *Partition) LogEndOffset() int64 { return p.log.End() }

// DurableOffset is the end of what is on stable storage.
func (p *Partition) DurableOffset() int64 { return p.log.Durable() }

// SizeBytes is the sum of the sizes of the local segments. Tiers has the others.
func (p *Partition) SizeBytes() int64 { return p.log.SizeBytes() }

// Gaps are the offsets that were left unused after losses.
func (p *Partition) Gaps() offsetgap.List { return p.log.Gaps().List() }

// InRange reports whether a consumer may have this position: it is in the log or at its end, or in a
// gap whose end the log start has not passed. A consumer that comes from the source of a copy may
// also be ahead of that.
func (p *Partition) InRange(offset int64) bool {
	return p.log.InRange(offset) || offset >= p.log.Start() && p.ReadOnly()
}

// LeaderEpoch is the newest epoch that the log knows; 0 for a new log. In a mirrored
// partition it is the serving epoch.
func (p *Partition) LeaderEpoch() int32 { return p.log.LeaderEpoch() }

// EndOffsetForEpoch answers OffsetForLeaderEpoch: the largest epoch <= epoch and the end of it, or the epoch itself and the start of the first
// one; -1, -1 for -1 and for an epoch of the future.
func (p *Partition) EndOffsetForEpoch(epoch int32) (epochFound int32, endOffset int64) {
	return p.log.EndOffsetForEpoch(epoch)
}

// RaiseLeaderEpoch lets a leader epoch begin at the log end; appends in older ones are refused from then on.
// An epoch that is not above LeaderEpoch changes nothing. The log forgets an epoch without records in a
// crash, so its holder raises it again after each start.
func (p *Partition) RaiseLeaderEpoch(epoch int32) { p.log.RaiseLeaderEpoch(epoch) }

// Err says why the partition is offline: nil while it serves.
func (p *Partition) Err() error { return p.log.Err() }

// Stalled says that the disk has not answered a commit for so long that appends are refused. It ends by itself when the
// commit returns.
func (p *Partition) Stalled() bool { return p.log.Stalled() }

// OpenCount is 1, plus the number of recoveries after a failure. A recovery gives the offsets of
// uncommitted records to later ones, so a Waiter carries the count of its append, and fails if that
// has changed.
func (p *Partition) OpenCount() int32 { return p.log.OpenCount() }

// SeveralVolumes is that of the partition's store.
func (p *Partition) SeveralVolumes() bool { return p.store.SeveralVolumes() }

// DeleteRecords moves the log start offset to before (-1: the high watermark), durably before it returns (KIP-107), and
// deletes the segments below it. A lower offset than the log start changes nothing.
func (p *Partition) DeleteRecords(before int64) (lowWatermark int64, err error) {
	return trim.DeleteRecords(&p.log, before)
}

// Lost returns what the log has lost, for a mirror that may have the only copy. It reads a file.
func (p *Partition) Lost() (checkpoint.Lost, error) { return trim.Lost(&p.log) }

// Uncleanable says that the log is compacted no more until the next start: its files can't be read, or
// the cleaner panicked on it.
func (p *Partition) Uncleanable() bool { return p.compaction.Uncleanable() }

// ScrubFoundDamage reports whether the scrub has found a damaged segment since the log was opened.
func (p *Partition) ScrubFoundDamage() bool { return p.scrubFoundDamage.Load() }
