package logstore

import (
	"sync"
	"time"

	"kaas/internal/clock"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/partition"
	"kaas/logstore/reopen"
	"kaas/logstore/segment"
	"kaas/logstore/volume"
)

// newLogDir gives a log directory its commit pipeline, as its kind of volume allows.
func (s *Store) newLogDir(d *volume.Dir) *logDir {
	network := s.fs.OnNetwork(d.Path)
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
	dir := &logDir{path: d.Path, stale: map[checkpoint.Key]bool{}}
	dir.summariesDueBytes.Store(s.options.summariesEveryBytes)
	commits := commit.NewPipeline(commit.PipelineOptions{
		FS:        s.fs,
		Dir:       d.Path,
		Logger:    s.logger,
		Clock:     s.options.Uptime,
		Committer: s.committer,
		Counters:  &s.counters.Counters,
		Confirm:   s.fence.Confirm,
		HalfBytes: halfBytes,
		Split:     vfs.SplitsSyncs(s.options.FS, d.Path),
		Waves:     s.options.waves,
		Workers:   s.options.FlushWorkers,
		Network:   network,
		Tails:     segment.NewTailWriter(segment.TailOptions{Memory: s.memory.Tails, Network: network}),

		WrittenBack: func(halfBytes int64) { s.halfWrittenBack(dir, halfBytes) },
	})
	s.segments.SetPacer(d.Path, commits)
	dir.LogDir = partition.NewLogDir(s.env, d, commits)
	dir.OnCephFS = vfs.OnCephFS(d.Path)
	dir.PollsWriteBack = !network && commits.Split
	dir.staleNames = !vfs.VolumeAt(s.fs, d.Path).Local && !dir.OnCephFS
	dir.opener = reopen.New(reopen.Options{
		Env:              s.env,
		Dir:              dir.LogDir,
		MemoryLimitBytes: s.memory.LimitBytes,
		Absences:         s.absences,
		ScannedBytes:     &s.counters.RecoveredBytes,
		CutBytes:         &s.counters.CutBytes,
	})
	s.logDirs[dir.LogDir] = dir
	return dir
}

// sealWithin is the time over which the files of sealed segments are spread. Retention waits for it.
const sealWithin = time.Second

// checkpointWithin is that time for a checkpoint. A recovery reads what was appended since its start.
func (s *Store) checkpointWithin() time.Duration {
	return min(clock.FromMillis(s.options.CheckpointIntervalMs), time.Minute) / 2
}

// paced runs work for each log, at the pace of its volume.
func paced(all []*partition.Log, within time.Duration, work func(*partition.Log)) {
	byDir := map[*partition.LogDir][]*partition.Log{}
	for _, l := range all {
		d := l.Dir()
		byDir[d] = append(byDir[d], l)
	}
	var dirs sync.WaitGroup
	for d, here := range byDir {
		dirs.Go(func() { d.Commits.Chores(len(here), within, func(i int) { work(here[i]) }) })
	}
	dirs.Wait()
}

func pacedSeals(all []*partition.Log, work func(*partition.Log)) { paced(all, sealWithin, work) }

// SeveralVolumes says that the store's log directories are on more than one file system, or that one is on a network volume. Then
// a goroutine that also has other work, such as an event loop, must append with NoWait.
func (s *Store) SeveralVolumes() bool { return s.segments.SeveralVolumes() }

// OnNetwork reports whether a log directory is on a network volume. Then a read with NoWait returns only buffered records, slices have
// no map, and their descriptors must not be used on an event loop, not even for sendfile. See Slice.OnNetwork.
func (s *Store) OnNetwork() bool { return s.segments.Network() }

// VolumeLoad is what the commit pipeline of a log directory has measured.
type VolumeLoad struct {
	Dir            string
	Latency        time.Duration // of a small durable write; 0: not measured yet
	BytesPerSecond float64       // the estimated bandwidth; 0: not measured yet

	// Bytes and Operations are totals of commits, write-back and paced reads, as the store issues
	// them. The file system adds its own.
	Bytes, Operations int64

	// The total times for which bytes or operations held the load back.
	LimitedByBytes, LimitedByOperations time.Duration
}

// VolumeLoads describes each log directory in use. It never waits for a disk.
func (s *Store) VolumeLoads() []VolumeLoad {
	loads := make([]VolumeLoad, len(s.dirs))
	for i, d := range s.dirs {
		estimate, usage := d.Commits.Load()
		loads[i] = VolumeLoad{
			Dir:                 d.path,
			Latency:             estimate.Latency,
			BytesPerSecond:      estimate.BytesPerSecond,
			Bytes:               usage.Bytes,
			Operations:          usage.Operations,
			LimitedByBytes:      usage.LimitedByBytes,
			LimitedByOperations: usage.LimitedByOperations,
		}
	}
	return loads
}

// WriteBuffered writes the records that a partition has buffered in memory to its active segment,
// without a sync. It is for readers of the files, and may wait for the volume.
//
// It reports whether the files in logDir then have every record that was committed before the call.
// If not, the directory's commit journal may have more: the volume is full, or the partition is
// offline or not open there.
func (s *Store) WriteBuffered(logDir, topic string, partition int32) bool {
	p := s.Get(topic, partition)
	return p != nil && p.Files().WriteTail() && p.Dir().Path == logDir
}
