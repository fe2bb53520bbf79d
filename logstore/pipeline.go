package logstore

import (
	"sync"
	"time"

	"kaas/internal/base/millis"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
	"kaas/internal/storage/commit"
	"kaas/internal/storage/policy"
	"kaas/internal/storage/tail"
	"kaas/logstore/checkpoint"
	"kaas/logstore/volume"
)

// newLogDir gives a log directory its commit pipeline, as its kind of volume allows.
func (s *Store) newLogDir(d *volume.Dir) *logDir {
	network := vfs.OnNetwork(s.fs, d.Path)
	if network {
		s.segments.AddNetworkVolume()
	}
	if device, ok := vfs.Device(d.Path); ok {
		s.segments.AddDevice(device)
	}
	halfBytes := max(s.options.JournalBytes, 0)
	if s.options.JournalBytes == 0 && (vfs.Local(d.Path) || network && s.Shared()) {
		halfBytes = s.journalHalfBytes()
	}
	dir := &logDir{Dir: d, path: d.Path, stale: map[checkpoint.Key]bool{}}
	dir.onCephFS = vfs.OnCephFS(d.Path)
	dir.staleNames = !uncached.At(s.fs, d.Path).Local && !dir.onCephFS
	dir.pollsWriteBack = !network && vfs.SplitsSyncs(s.options.FS, d.Path)
	dir.gate.slots = make(chan struct{}, volumeAppends)
	dir.recoveries = s.newRecoveryGate()
	dir.commits = commit.New(commit.Options{
		FS:        s.fs,
		Dir:       d.Path,
		Logger:    s.logger,
		Clock:     s.options.Uptime,
		Committer: s.committer,
		Counters:  &s.counters.Counters,
		Confirm:   s.fence.Confirm,
		HalfBytes: halfBytes,
		Split:     !s.options.WholeSyncs && vfs.SplitsSyncs(s.options.FS, d.Path),
		Waves:     s.options.waves,
		Workers:   s.options.FlushWorkers,
		Network:   network,
		Tails:     tail.NewWriter(tail.Options{Memory: s.memory.Tails, Network: network}),
	})
	s.segments.SetPacer(d.Path, dir.commits)
	return dir
}

// sealWithin is the time over which the files of sealed segments are spread. Retention waits for it.
const sealWithin = time.Second

// checkpointWithin is that time for a checkpoint. A recovery reads what was appended since its start.
func (s *Store) checkpointWithin() time.Duration {
	return min(millis.Duration(s.options.CheckpointIntervalMs), time.Minute) / 2
}

// chores runs work for each partition, at the pace of its volume.
func (s *Store) chores(all []*Partition, within time.Duration, work func(*Partition)) {
	byDir := map[*logDir][]*Partition{}
	for _, p := range all {
		d := p.logDir()
		byDir[d] = append(byDir[d], p)
	}
	var dirs sync.WaitGroup
	for d, here := range byDir {
		dirs.Go(func() { d.commits.Chores(len(here), within, func(i int) { work(here[i]) }) })
	}
	dirs.Wait()
}

func (p *Partition) choreFS() vfs.FS { return p.logDir().commits.ChoreFS() }

// VolumeLimit says what holds a volume's load back: "none", "bytes" or "operations".
type VolumeLimit = policy.Limit

// The limits of a volume.
const (
	VolumeNotLimited          = policy.NotLimited
	VolumeLimitedByBytes      = policy.LimitedByBytes
	VolumeLimitedByOperations = policy.LimitedByOperations
)

// VolumeLoad is what the commit pipeline of a log directory has measured.
type VolumeLoad struct {
	Dir            string
	Latency        time.Duration // of a small durable write; 0: not measured yet
	BytesPerSecond float64       // the estimated bandwidth; 0: not measured yet

	// Bytes and Operations are totals of commits, write-back and paced reads, as the store issues
	// them. The file system adds its own.
	Bytes, Operations int64

	Limit VolumeLimit // in the last second
	// The total times for which each was the limit.
	LimitedByBytes, LimitedByOperations time.Duration
}

// VolumeLoads describes each log directory in use. It never waits for a disk.
func (s *Store) VolumeLoads() []VolumeLoad {
	loads := make([]VolumeLoad, len(s.dirs))
	for i, d := range s.dirs {
		estimate, usage := d.commits.Load()
		loads[i] = VolumeLoad{
			Dir:                 d.path,
			Latency:             estimate.Latency,
			BytesPerSecond:      estimate.BytesPerSecond,
			Bytes:               usage.Bytes,
			Operations:          usage.Operations,
			Limit:               usage.Limit,
			LimitedByBytes:      usage.LimitedByBytes,
			LimitedByOperations: usage.LimitedByOperations,
		}
	}
	return loads
}
