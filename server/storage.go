package server

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"

	"kaas/broker"
	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/meta"
)

func (s *Server) startStore(ctx context.Context) (err error) {
	dirs, inMemory := s.mode.logDirs()
	if err := vfs.CheckKernel(vfs.KernelRelease()); err != nil && !inMemory {
		s.logger.Warn("this kernel is not supported", "reason", err)
	}
	stopLimit := batch.LimitMemory(&s.memory)
	s.onStop("the memory of compression", func(context.Context) error {
		stopLimit()
		return nil
	})
	s.listener = &storeListener{}
	options := logstore.Options{
		Dirs: dirs, Logger: s.logger, InMemory: inMemory, Listener: s.listener, Memory: &s.memory,
		OpenFiles:                int64(budget.ProcessDescriptors().LogFiles()),
		BrokerID:                 s.config.NodeID,
		ClusterID:                s.config.ClusterID,
		ProducerIDExpirationMs:   int64(s.config.ProducerIDExpirationMs),
		RetentionCheckIntervalMs: s.config.RetentionIntervalMs(),
		InitialDelayMs:           s.config.FirstRetentionMs(),
		CheckpointIntervalMs:     s.config.CheckpointIntervalMs(),
		Cleaner:                  s.cleanerOptions(),
		MoveMaxBytesPerSecond:    1, // moves that a stop interrupted wait for the rate of brokerConfigChanged
	}
	if s.config.IsSet("num.recovery.threads.per.data.dir") {
		options.NumRecoveryThreadsPerDataDir = int(s.config.NumRecoveryThreadsPerDataDir)
	}
	if err := s.mode.prepareStore(ctx, s, &options); err != nil {
		return err
	}
	if err := s.prepareTiering(&options); err != nil {
		return err
	}
	if s.store, err = logstore.Open(ctx, options); err != nil {
		return err
	}
	closeStore := s.store.Close
	if s.incarnation != nil {
		closeStore = s.incarnation.storeOpened(s.store)
	}
	s.onStop("the log store", closeStore)
	if !inMemory {
		if err := s.noteCopiedVolume(); err != nil {
			return err
		}
		s.store.RecordOrigins()
	}
	s.startScrub()
	s.health.Probe("storage", func() string { return storageFaults(s.store) })
	s.onStop("the log store's listener", func(context.Context) error { s.listener.target.Store(nil); return nil })
	storeMetrics(s.registry, s.store)
	volumeMetrics(s.registry, s.volumeLoads)
	s.images.Store(meta.NewImage(s.store.ClusterID(), s.config.NodeID, s.config.NodeID, []meta.BrokerInfo{s.self()}, nil))
	return nil
}

// cleanerOptions is the configuration of compaction at this moment.
func (s *Server) cleanerOptions() logstore.CleanerOptions {
	c := s.config.CurrentCleaner()
	return logstore.CleanerOptions{
		Disabled: !s.config.LogCleanerEnable || s.config.LogCleanerThreads == 0, Threads: int(c.Threads),
		BackoffMs:         max(c.BackoffMs, 1), // 0 means no rest, to the store Kafka's default
		DedupeBufferBytes: c.DedupeBufferSize, IOBufferBytes: int(c.IOBufferSize),
		LoadFactor: c.IOBufferLoadFactor, IOMaxBytesPerSecond: c.IOMaxBytesPerSecond,
	}
}

// moveRate is what moves between log directories may copy at this moment. At 0 they stand still, as Kafka's do; to the
// store 0 means no bound, and at a byte a second a move stands still as well.
func (s *Server) moveRate() float64 { return float64(max(s.config.CurrentMoveMaxBytesPerSecond(), 1)) }

// existingTopicID finds the id of data that lies on disk and is not in the trash.
func (s *Server) existingTopicID(topic string) (meta.UUID, bool) {
	id, ok := s.store.TopicID(topic)
	return meta.UUID(id), ok && s.trash.Get(id) == nil
}

// storageFaults says which log directories fail and which partitions a disk keeps from being written, "" for none. It ends by
// itself when the disk is back.
func storageFaults(store *logstore.Store) string {
	const named = 3
	var faults []string
	for _, fault := range store.DirFaults() {
		faults = append(faults, fault.Error())
	}
	faults = append(faults, store.Offline()...)
	if why, _ := store.Known().Waiting(); why != "" {
		faults = append([]string{why}, faults...)
	}
	for _, p := range store.Stalled() {
		faults = append(faults, fmt.Sprintf("%s-%d: the disk of %s does not answer", p.Topic, p.ID, p.Dir().Path))
	}
	if more := len(faults) - named; more > 0 {
		faults = append(faults[:named:named], fmt.Sprintf("%d more", more))
	}
	return strings.Join(faults, "; ")
}

// storeListener passes the log store's events on to the broker, which is made
// after the store. target is stored once by startBroker, before the first
// append, and cleared before the broker's parts are gone; events that find
// none are dropped, because nobody waits yet or any more.
type storeListener struct {
	target atomic.Pointer[broker.Broker]
}

// Advanced implements logstore.Listener.
func (l *storeListener) Advanced(p *logstore.Partition) {
	if target := l.target.Load(); target != nil {
		target.Advanced(p)
	}
}

// Failed implements logstore.Listener.
func (l *storeListener) Failed(p *logstore.Partition, err error) {
	if target := l.target.Load(); target != nil {
		target.Failed(p, err)
	}
}
