package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"kaas/archive/backup"
	"kaas/archive/bucket"
	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/objstore"
)

// lastCutTimeout is the part of limits.StopTimeout in which a stopping broker uploads its last cut.
const lastCutTimeout = 3 * time.Second

// The steps of this file do nothing without object.storage.url.

// openBucket makes no request. A test may have set s.bucket.
func (s *Server) openBucket(context.Context) error {
	if s.config.ObjectStorageURL == "" || s.config.Dev || s.bucket != nil {
		return nil
	}
	url, err := objstore.ParseURL(s.config.ObjectStorageURL)
	if err != nil {
		return err
	}
	s.bucket = s.bucketOpener(url, s.memory.LimitBytes)
	cuts := s.config.ObjectStorageRestoreWindowMs / s.config.ObjectStorageIntervalMs
	if most := objstore.MostListed(s.memory.LimitBytes); cuts > most/2 {
		s.logger.Warn("the backup stops if the restore window gets more cuts than the broker can list; "+
			"raise the memory limit or object.storage.interval.ms, or lower object.storage.restore.window.ms",
			"cuts", cuts, "most", most)
	}
	return nil
}

func (s *Server) backupInterval() time.Duration {
	return clock.FromMillis(s.config.ObjectStorageIntervalMs)
}

// prepareArchiver comes before the network, so that the last cut of a stop has every acknowledged record.
// The archiver runs only when the start has succeeded: a start that fails claims no bucket.
func (s *Server) prepareArchiver(context.Context) error {
	if s.bucket == nil {
		return nil
	}
	options := backup.ArchiverOptions{
		Store: s.bucket, LogDirs: s.config.LogDirs, Logger: s.logger, Interval: s.backupInterval(), Hold: s.broker.HoldTransactions,
		RestoreWindow: max(clock.FromMillis(s.config.ObjectStorageRestoreWindowMs), time.Millisecond), // 0 would be the default
		Tiering:       s.config.RemoteLogStorageSystemEnable,
		Memory:        s.memory,
		Flush:         s.store.WriteBuffered,
		CacheDir:      cmp.Or(s.config.ObjectStorageCacheDir, os.TempDir()),
	}
	if cluster, ok := s.mode.(*clusterMode); ok {
		options.Pool = s.incarnation.pool
		options.Installation = cluster.client.Namespace() + "/" + s.config.KubernetesCluster()
	}
	ctx, cancel := context.WithCancel(context.Background())
	options.Damaged = func(partitionDir string, from, to int64) { s.inspectDamage(ctx, partitionDir, from, to) }
	archiver := backup.NewArchiver(options)
	s.backupMetrics(archiver)
	var running sync.WaitGroup
	s.startArchiver = func() { running.Go(func() { s.archiveWhileInCharge(ctx, archiver) }) }
	s.onStop("the archiver", bounded(limits.StopStepTimeout, func() error { cancel(); running.Wait(); return nil }))
	s.onStop("the last cut", s.uploadLastCut)
	return nil
}

// archiveWhileInCharge goes by the controller that the assignment names, and not by the controller's Lease.
// So the backup goes on while the API server is away, and during a stop until another broker takes over.
func (s *Server) archiveWhileInCharge(ctx context.Context, archiver *backup.Archiver) {
	i := s.incarnation
	if i == nil {
		s.archive(ctx, archiver)
		return
	}
	await := func(ctx context.Context, inCharge bool) bool {
		for ctx.Err() == nil {
			state := i.log.Current()
			if i.isController(state) == inCharge {
				return true
			}
			select {
			case <-i.log.Changed(state.Version):
			case <-ctx.Done():
			}
		}
		return false
	}
	for await(ctx, true) {
		term, end := context.WithCancel(ctx)
		go func() { await(term, false); end() }()
		s.archive(term, archiver)
		end()
	}
}

func (i *incarnation) isController(state *assignment.State) bool {
	return state.Controller == i.nodeID && !state.IsDead(i.ID)
}

func (s *Server) archive(ctx context.Context, archiver *backup.Archiver) {
	s.archivingSince.Store(new(time.Now()))
	s.archiver.Store(archiver)
	defer s.archiver.Store(nil)
	archiver.Run(ctx)
}

// uploadLastCut does not fail the stop: the records are on the volume, and the next start uploads them.
func (s *Server) uploadLastCut(ctx context.Context) error {
	archiver := s.archiver.Load()
	if archiver == nil || archiver.Status().Refused {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lastCutTimeout)
	defer cancel()
	err := archiver.Flush(ctx)
	if errors.Is(err, bucket.ErrDeposed) && s.archiver.Load() != nil {
		// kaas backup may have run since the last round. The next round claims the bucket again.
		err = archiver.Flush(ctx)
	}
	if err != nil && s.archiver.Load() != nil {
		s.logger.Warn("stopping without a last cut; the bucket lacks the newest records until a broker runs again",
			slog.String("bucket", s.bucket.String()), slog.Any("error", err))
	}
	return nil
}
