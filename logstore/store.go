package logstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/compaction"
	"kaas/logstore/dirmove"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/reopen"
	"kaas/logstore/segment"
	"kaas/logstore/tier"
	"kaas/logstore/volume"
)

const (
	// flushWorkers is how many fdatasync calls of a group commit run at once. Each holds one OS thread while it waits
	// for the disk; a journalling file system folds parallel calls into one journal commit, so more is better up to
	// the number of partitions that are written at the same time.
	flushWorkers = 64
	// recoveryThreads is how many logs of a directory are recovered at once by default. They mostly
	// wait for small reads, of which a rented volume serves many in the time of one.
	recoveryThreads = 32
	// filesPerRecovery of the limit for open files allow one of them.
	filesPerRecovery = 32
	// reclaimBusyMs is for how long after a commit another one is expected.
	reclaimBusyMs = 250
)

// Counters are things that should be rare; a test asserts zero after plain traffic where that is promised.
type Counters struct {
	segment.LookupCounters
	commit.Counters
	compaction.Totals
	partition.ValidationCounters
	// Bytes scanned by recoveries, and bytes cut off torn tails.
	RecoveredBytes, CutBytes atomic.Int64
	Reopened                 atomic.Int64 // partitions that came back after their disk failed

	EvictedSegments, EvictedBytes atomic.Int64 // that left the volume and stay in the bucket

	ScrubReadBytes, ScrubPasses atomic.Int64
	ScrubDamagedSegments        atomic.Int64 // segments in use that are known to be damaged
}

// Store is a set of partitions in one or more log directories.
type Store struct {
	options   Options
	fs        vfs.FS
	logger    *slog.Logger
	clusterID string
	clock     *partition.Clock
	env       *partition.Env // what the logs need of these fields
	dirs      []*logDir
	logDirs   map[*partition.LogDir]*logDir // immutable after openDirs
	known     *volume.Known
	committer *commit.Committer
	janitor   *partition.Janitor[*partition.Log]
	compactor *compaction.Compactor
	retrier   *partition.Retrier[*partition.Log]
	mover     *dirmove.Mover
	probes    dirProbes
	deleting  sync.Map // *Partition → deletionStep
	segments  *segment.Env
	strays    volume.Strays
	counters  Counters
	ids       checkpoint.ProducerIDs
	fence     *volume.FenceGuard // nil without Options.Fence
	shared    sharedState
	evictions tier.Evictions

	memory         budget.Budget
	sealedJournals *budget.Share // the records that all takeovers have in memory

	turns       keyedMutex[checkpoint.Key] // Ensure and Delete of one partition at a time
	closeIdleMu sync.Mutex                 // one closeIdle at a time
	partitions  *partitionMap[*Partition]  // writer: mu
	transfers   transfers

	mu sync.Mutex
	// +checklocks:mu
	broken map[checkpoint.Key]*brokenDir // directories that could not be recovered
	// +checklocks:mu
	closed bool
}

// logDir is one element of log.dirs, and what the store keeps in it.
type logDir struct {
	*partition.LogDir
	path   string // Dir.Path
	opener *reopen.Opener
	// staleNames says that a lookup may miss what another machine has renamed into the directory.
	staleNames bool

	// summariesDueBytes is how much the journal takes until the next summaries are written.
	summariesDueBytes atomic.Int64

	checkpointMu sync.Mutex // serialises rewrites of the checkpoint files
	// +checklocks:checkpointMu
	hasCleanedTo bool                    // there is a cleaner-offset-checkpoint
	partitions   int                     // served or being made; owner: Store.mu
	stale        map[checkpoint.Key]bool // deleted partitions that the checkpoint files may still name; owner: Store.mu
}

// Open takes the directories' locks, reads meta.properties and recovers every partition. A partition gets no retention
// and no compaction until Ensure gives it a configuration.
func Open(ctx context.Context, o Options) (*Store, error) {
	s, err := newStore(o)
	if err != nil {
		return nil, err
	}
	started := time.Now()
	if err := s.openDirs(); err != nil {
		return nil, s.failOpen(err)
	}
	knownIDs, err := s.ids.Open(s.fs, s.known.Home())
	if err != nil {
		return nil, s.failOpen(err)
	}
	unfinished, err := s.settleMoves()
	if err != nil {
		return nil, s.failOpen(err)
	}
	count := 0
	for _, d := range slices.Clone(s.dirs) {
		n, err := 0, d.NoteCopy()
		if err == nil {
			n, err = s.recoverDir(ctx, d)
		}
		if err != nil && ctx.Err() == nil {
			err = s.abandon(d, err)
		}
		if err != nil {
			return nil, s.failOpen(err)
		}
		count += n
	}
	if o.ProducerIDs == nil {
		s.settleProducerIDs(knownIDs)
	}
	if err := s.startShared(); err != nil {
		return nil, s.failOpen(err)
	}
	s.janitor.Start()
	for _, d := range s.dirs {
		d.Commits.Start()
		s.probes.Begin(s.fs, s.logger, d.path, d.ID, s.upMs, s.options.ProbeIntervalMs)
	}
	s.segments.StartAhead()
	s.resumeMoves(unfinished) // before a round of compaction changes what is copied
	s.compactor.Start()
	s.logger.Debug("log directories opened", "dirs", len(s.dirs), "partitions", count, "took", time.Since(started))
	return s, nil
}

// failOpen unlocks the directories, once nothing retries the writes of a recovery any more.
func (s *Store) failOpen(cause error) error {
	for _, d := range s.dirs {
		cause = errors.Join(cause, d.Commits.Stop(false))
	}
	return errors.Join(cause, s.unlock())
}

func newStore(o Options) (*Store, error) {
	if len(o.Dirs) == 0 {
		return nil, errors.New("logstore: log.dirs is empty")
	}
	setDefaults(&o)
	s := &Store{options: o, logger: o.Logger, partitions: newPartitionMap[*Partition](), broken: map[checkpoint.Key]*brokenDir{}}
	s.clock = partition.NewClock(o.Clock, o.Uptime)
	s.logDirs = map[*partition.LogDir]*logDir{}
	s.fs = s.shareErrors(o.FS)
	s.segments = segment.NewEnv(s.fs, s.logger, s.clock.Steady, &s.counters.LookupCounters)
	s.segments.CountDamagedIn(&s.counters.ScrubDamagedSegments)
	s.segments.OnColdRead(s.checkWriteBack)
	s.initMemory()
	s.initShared()
	s.segments.Cache.LimitFiles(min(o.OpenFiles, limits.OpenFiles))
	s.committer = commit.NewCommitter(o.FlushWorkers, s.upMs, &s.counters.Counters)
	s.segments.Reclaim.Busy = func() bool { return s.committer.AskedWithin(reclaimBusyMs) }
	s.janitor = newJanitor(s)
	s.compactor = newCompactor(s)
	s.retrier = newRetrier(s.options.ReopenIntervalMs)
	s.mover = dirmove.New(moveStore{s}, o.MoveMaxBytesPerSecond)
	s.evictions = tier.Evictions{
		Segments:  &s.counters.EvictedSegments,
		Bytes:     &s.counters.EvictedBytes,
		FreeSpace: s.diskFull,
	}
	s.env = s.newEnv()
	return s, nil
}

func setDefaults(o *Options) {
	orElse := func(v *int64, d int64) {
		if *v <= 0 {
			*v = d
		}
	}
	orElse(&o.ProducerIDExpirationMs, 86_400_000)
	orElse(&o.RetentionCheckIntervalMs, 300_000)
	orElse(&o.CheckpointIntervalMs, 60_000)
	orElse(&o.InitialDelayMs, 30_000)
	orElse(&o.summariesEveryBytes, summariesEveryBytes)
	if o.InMemory {
		o.ProbeIntervalMs = -1 // there is no disk
	} else if o.ProbeIntervalMs == 0 {
		o.ProbeIntervalMs = limits.ProbeIntervalMs
	}
	orElse(&o.OpenFiles, limits.OpenFiles)
	orElse(&o.ReopenIntervalMs, reopenIntervalMs)
	if o.JournalBytes == 0 && (o.InMemory || o.FS != nil && o.FS != vfs.OS) {
		o.JournalBytes = -1 // nothing is gained in memory
	}
	if o.FS == nil {
		o.FS = vfs.OS
		if o.InMemory {
			o.FS = vfs.NewMem()
		}
	}
	if o.FS != vfs.OS && o.waves == commit.WavesByModel {
		o.waves = commit.WavesNever // its times say nothing about a volume
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.NumRecoveryThreadsPerDataDir <= 0 {
		o.NumRecoveryThreadsPerDataDir = int(min(max(o.OpenFiles/filesPerRecovery, 2), recoveryThreads))
	}
	if o.FlushWorkers <= 0 {
		o.FlushWorkers = flushWorkers
	}
	if o.Clock == nil && o.Uptime == nil {
		started := time.Now()
		o.Uptime = func() time.Duration { return time.Since(started) } // reads one clock, not two
	}
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Uptime == nil {
		started := o.Clock()
		o.Uptime = func() time.Duration { return o.Clock().Sub(started) } // of time.Now this is monotonic
	}
}

func (s *Store) nowMs() int64 { return s.clock.NowMs() }

func (s *Store) upMs() int64 { return s.clock.UpMs() }

// openDirs locks every directory and agrees on the cluster id.
func (s *Store) openDirs() error {
	dirs, known, clusterID, err := volume.OpenAll(s.fs, s.logger, s.options.Dirs, s.options.BrokerID, s.options.ClusterID)
	s.known, s.clusterID = known, clusterID
	for _, d := range dirs {
		s.dirs = append(s.dirs, s.newLogDir(d))
	}
	return err
}

func (s *Store) unlock() error {
	var errs []error
	for _, d := range s.dirs {
		errs = append(errs, d.Unlock())
	}
	return errors.Join(errs...)
}

// RecordOrigins lets the next Open tell the log directories from copies of them. A failure, as on a
// full volume, costs at most a further gap.
func (s *Store) RecordOrigins() {
	for _, d := range s.dirs {
		if err := d.RecordOrigin(s.nowMs()); err != nil {
			s.logger.Warn("cannot record where the log directory is; a copy of it may go unnoticed",
				"dir", d.path, "error", err)
		}
	}
}

// ClusterID is the cluster.id of meta.properties.
func (s *Store) ClusterID() string { return s.clusterID }

// Counters are the store's counters.
func (s *Store) Counters() *Counters { return &s.counters }

// Usage is what the volume of a log directory has and what is left of it.
func (s *Store) Usage(dir string) (totalBytes, usableBytes int64, err error) {
	if s.known.Unused(dir) {
		return 0, 0, fmt.Errorf("%s: %w: the log directory is missing or can't be used", dir, ErrStorage)
	}
	return s.fs.Usage(dir)
}

// Known are the log directories that partitions may lie in, those that are missing among them.
func (s *Store) Known() *volume.Known { return s.known }

// Dirs are the log directories, those of log.dirs that are missing among them.
func (s *Store) Dirs() []string { return s.options.Dirs }

// Get returns the partition or nil. It takes no lock and allocates nothing.
func (s *Store) Get(topic string, partition int32) *Partition {
	return s.partitions.Get(topic, partition)
}

// TopicID is the id of the topic whose partitions lie here; false when there are none.
func (s *Store) TopicID(topic string) ([16]byte, bool) {
	if p, ok := s.partitions.First(topic); ok {
		return p.TopicID, true
	}
	return [16]byte{}, false
}

// All returns every partition, sorted by topic and number.
func (s *Store) All() []*Partition { return s.partitions.All() }

// Stalled are the partitions whose disk does not answer.
func (s *Store) Stalled() []*Partition {
	var out []*Partition
	for _, p := range s.All() {
		if p.Stalled() {
			out = append(out, p)
		}
	}
	return out
}

// DirFaults says of each log directory that does not take writes, or does not answer, which it is and why; nil: all do. It waits for
// nothing. What lies in a missing one Known tells.
func (s *Store) DirFaults() []error { return s.probes.Faults() }

// publish puts p (or, with nil, nothing) at its place in the map.
//
// +checklocks:s.mu
func (s *Store) publish(key checkpoint.Key, p *Partition) {
	var old *Partition
	if p != nil {
		old, _ = s.partitions.Put(key.Topic, key.Partition, p)
		p.logDir().partitions++
	} else {
		old, _ = s.partitions.Remove(key.Topic, key.Partition)
	}
	if old != nil {
		old.logDir().partitions--
	}
}

// exclusive waits for its turn on one partition's directory.
func (s *Store) exclusive(key checkpoint.Key) (done func(), err error) {
	done = s.turns.Acquire(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		done()
		return nil, fmt.Errorf("%s-%d: %w", key.Topic, key.Partition, ErrClosed)
	}
	return done, nil
}

// Ensure opens or creates the partition's directory. A directory with another topic id is set aside (-stray) and not served;
// one that was set aside comes back when its topic id is asked for. Calls for different partitions may run at the same time, which lets their syncs overlap.
func (s *Store) Ensure(topic string, topicID [16]byte, partition int32, c Config) (*Partition, error) {
	if _, _, ok := layout.ParsePartitionDir(layout.PartitionDir(topic, partition)); !ok {
		return nil, fmt.Errorf("%q is not a valid topic name, or %d is not a valid partition", topic, partition)
	}
	return s.ensure(checkpoint.Key{Topic: topic, Partition: partition}, topicID, c, nil)
}

// ensure creates a new partition in the log directory in, or, if that is nil, in the emptiest one.
func (s *Store) ensure(key checkpoint.Key, topicID [16]byte, c Config, in *logDir) (*Partition, error) {
	defer contain.Fatal()
	done, err := s.exclusive(key)
	if err != nil {
		return nil, err
	}
	defer done()
	if p, err := s.reopen(key, topicID, c); p != nil || err != nil {
		return p, err
	}
	return s.create(key, topicID, c, in)
}

// reopen returns the partition of this topic id if it is in a log directory or set aside, and else nil. Caller: exclusive.
func (s *Store) reopen(key checkpoint.Key, topicID [16]byte, c Config) (*Partition, error) {
	err := s.settleDouble(key, topicID)
	if err == nil {
		err = s.retryBroken(key)
	}
	if err != nil {
		return nil, fmt.Errorf("%s-%d: %w: %w", key.Topic, key.Partition, ErrStorage, err)
	}
	if p := s.Get(key.Topic, key.Partition); p != nil {
		p, err := s.claim(p, topicID, c)
		if p != nil || err != nil {
			return p, err
		}
	}
	return s.unstray(key, topicID, c)
}

// claim gives p to who asks for a topic id, or sets it aside and returns nil. Caller: exclusive.
func (s *Store) claim(p *Partition, topicID [16]byte, c Config) (*Partition, error) {
	switch {
	case p.TopicID == topicID:
		p.SetConfig(c)
		return p, nil
	case p.TopicID == [16]byte{} || checkpoint.Misspelt(p.TopicID, topicID): // created, or copied here, without its metadata; or it is damaged
		if went, err := s.removeIfEmpty(p, topicID); went || err != nil {
			return nil, err
		}
		if err := checkpoint.WritePartitionMetadata(s.fs, p.Path(), topicID); err != nil {
			return nil, p.Wrap(err)
		}
		p.TopicID = topicID
		p.SetConfig(c)
		return p, nil
	}
	s.logger.Warn("directory of another topic id set aside", "dir", p.Path(), "found", checkpoint.UUIDString(p.TopicID), "wanted", checkpoint.UUIDString(topicID))
	_, err := s.setStray(p)
	return nil, err
}

// create makes a partition that is new, or whose directory is missing.
func (s *Store) create(key checkpoint.Key, topicID [16]byte, c Config, in *logDir) (*Partition, error) {
	if err := s.known.MayCreate(key, topicID); err != nil {
		return nil, fmt.Errorf("%s-%d: %w: %w", key.Topic, key.Partition, ErrStorage, err)
	}
	for _, d := range s.dirs { // a missing partition or a mirrored topic returns with its id
		entry := journal.Entry{Topic: key.Topic, Partition: key.Partition, TopicID: topicID}
		if err := d.Commits.CheckKept(entry); err != nil {
			return nil, fmt.Errorf("%s-%d: %w: %w", key.Topic, key.Partition, ErrStorage, err)
		}
	}
	if p, err := s.recreateMissing(key, topicID, c); p != nil || err != nil {
		return p, err
	}
	if key.Partition == 0 {
		s.noteCreated(topicID)
	}
	d, stale := s.placement(key, in)
	placed := true
	defer func() {
		if placed {
			s.mu.Lock()
			d.partitions--
			s.mu.Unlock()
		}
	}()
	if stale {
		if err := s.writeCheckpoints(d, nil); err != nil {
			return nil, fmt.Errorf("%s-%d: %w: %w", key.Topic, key.Partition, ErrStorage, err)
		}
	}
	p := s.newPartition(d, key, filepath.Join(d.path, layout.PartitionDir(key.Topic, key.Partition)))
	p.TopicID = topicID
	p.SetConfig(c)
	if err := s.createLog(d, p); err != nil {
		return nil, p.Wrap(partition.StorageError(err))
	}
	s.mu.Lock()
	s.publish(key, p) // counts it too
	d.partitions--
	placed = false
	s.mu.Unlock()
	p.enlist()
	return p, nil
}

// placement picks the directory with the fewest partitions, unless one is wanted.
func (s *Store) placement(key checkpoint.Key, wanted *logDir) (best *logDir, stale bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.dirs {
		if d == wanted || wanted == nil && (best == nil || d.partitions < best.partitions) {
			best = d
		}
	}
	best.partitions++ // several are made at the same time
	return best, best.stale[key]
}

// Stray renames directories that keep does not claim to *-stray; they are kept, not served until Ensure asks for their topic
// id, and logged.
func (s *Store) Stray(keep func(topic string, partition int32, id [16]byte) bool) error {
	defer contain.Fatal()
	var errs []error
	for _, p := range s.All() {
		if keep(p.Topic, p.ID, p.TopicID) {
			continue
		}
		done, err := s.exclusive(p.Key())
		if err != nil {
			return err
		}
		aside, err := s.setStray(p)
		done()
		if err != nil {
			errs = append(errs, err)
			continue
		}
		s.logger.Warn("directory without a topic set aside", "dir", p.Path(), "now", aside)
	}
	return errors.Join(errs...)
}

// settleProducerIDs tells what the logs know of producer ids; known: the file says something.
func (s *Store) settleProducerIDs(known bool) {
	s.mu.Lock()
	used := len(s.broken) > 0
	s.mu.Unlock()
	seen := func(yield func(int64) bool) {
		for _, p := range s.All() {
			for id := range p.Producers().IDs() {
				if !yield(id) {
					return
				}
			}
		}
	}
	used = used || slices.ContainsFunc(s.All(), func(p *Partition) bool { return p.LogEndOffset() > 0 })
	s.ids.Settle(known, used, seen, s.nowMs(), s.logger)
}

// NextProducerID returns an id that was never returned before, over all restarts.
func (s *Store) NextProducerID() (int64, error) {
	defer contain.Fatal()
	id, err := s.nextProducerID()
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrStorage, err)
	}
	return id, nil
}
