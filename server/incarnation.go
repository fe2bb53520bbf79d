package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"kaas/archive/bucket"
	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/prefixes"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/volume"
	"kaas/meta"
	"kaas/meta/lineage"
	"kaas/netio/peer"
	"kaas/obs"
)

const (
	// fenceCheckInterval is how often the broker makes sure that the fence is being read.
	fenceCheckInterval = 500 * time.Millisecond
	// fenceCheckAge is the age of the last read at which the broker makes one itself. An open log
	// store reads more often than that.
	fenceCheckAge = 750 * time.Millisecond
)

// incarnation is this process's run as a broker of a cluster, from its entry in the assignment to its end.
type incarnation struct {
	*sharedvolume.Incarnation
	nodeID int32
	pool   *sharedvolume.Pool
	log    assignment.Log
	lease  assignment.Lease
	run    *sharedvolume.Run
	peers  *peer.Node
	logger *slog.Logger

	// store is set when the log store is open.
	store atomic.Pointer[logstore.Store]
	// storeClosed is set when the log store has made its last write.
	storeClosed bool
	// ended is Server.ended.
	ended   chan<- error
	endOnce sync.Once
	over    atomic.Bool
}

// Ended delivers the reason when a broker in cluster mode has lost the right to its partitions. It has
// stopped serving them and writes nothing more. The process must exit or start again without Shutdown,
// which could wait for the volume. Ended may be called at any time.
func (s *Server) Ended() <-chan error { return s.ended }

// prepareStore opens the volumes and enters this broker into the assignment.
func (m *clusterMode) prepareStore(ctx context.Context, s *Server, options *logstore.Options) (err error) {
	cfg := m.config
	if m.prefixes, err = prefixes.New(cfg, m.client.Namespace()); err != nil {
		return err
	}
	i := &incarnation{nodeID: cfg.NodeID, logger: s.logger, ended: s.ended}
	unverified, err := m.openPool(ctx, s, i)
	if err != nil {
		return err
	}
	// On a local volume a lock keeps a second process out.
	if !unverified && !i.pool.Home().Local {
		if err := m.awaitNodeID(ctx, s, i.log); err != nil {
			return err
		}
	}

	i.peers, err = peer.Listen(peer.Options{
		Key: i.pool.PeerKey(), NodeID: cfg.NodeID, Address: cfg.PeerAddress, Logger: s.logger, Memory: s.memory.Responses,
		ListenerHost: cfg.Listeners[0].Host, AdvertisedHost: cfg.Listeners[0].AdvertisedHost, PodIP: os.Getenv("MY_POD_IP"),
	})
	if err != nil {
		return err
	}
	s.onStop("the peer listener", func(context.Context) error { i.peers.Close(); return nil })
	i.pool.Proofs().Serve(i.peers, cfg.NodeID)

	// The endpoints follow when the listeners are open, so that no client is sent here during recovery.
	i.Incarnation, err = i.pool.Start(ctx, assignment.Incarnation{NodeID: cfg.NodeID, Rack: cfg.BrokerRack, PeerAddress: i.peers.Address()})
	if err != nil {
		return err
	}
	s.logger.Info("joining the cluster", slog.Int64("incarnation", int64(i.ID)), slog.Bool("resumed", i.Resumed))
	i.pool.Log().Connect(i.peers, i.ID)
	i.run = i.pool.StartRun(cfg.NodeID)
	lease := assignment.LeaseOptions{
		Config: cfg, ClusterID: i.pool.ClusterID(), Version: s.version, Addr: s.Addr, Logger: s.logger,
		Incarnation: i.ID, FenceRead: i.fenceRead, Unused: i.unused, Marks: i.run.Marks,
		VolumeWritten: i.run.Written, Assignment: i.log.Current,
		Backup: s.backupReport,

		ResourceBytes: s.memory.Resources.LimitBytes(),
	}
	if unverified {
		lease.Verify, lease.WrongVolume = i.pool.Verify, i.end
	}
	i.lease = m.client.StartLease(lease)
	s.onStop("the broker's Lease", func(context.Context) error { i.lease.Stop(); return nil })
	watching, stopWatching := context.WithCancel(context.Background())
	go i.watch(watching)
	s.onStop("the incarnation", bounded(limits.StopStepTimeout, func() error {
		stopWatching()
		i.markStopped()
		i.run.Stop()
		return i.Close()
	}))
	if err := i.pool.Joiner(i.Incarnation, i.peers, i.end).Join(ctx, watching); err != nil {
		return fmt.Errorf("cannot join the cluster on %s: %w", i.pool.Home().Path, err)
	}

	m.incarnation, s.incarnation = i, i
	options.Dirs, options.ClusterID = i.Dirs, i.pool.ClusterID()
	options.Fence, options.FenceFailed, options.ProducerIDs = i.Fence, i.end, i.takeProducerIDs
	return nil
}

// openPool waits for the cluster's volumes. unverified says that the API server could not be asked for their id.
func (m *clusterMode) openPool(ctx context.Context, s *Server, i *incarnation) (unverified bool, err error) {
	options := sharedvolume.Options{
		Dirs: m.config.LogDirs, ClusterID: m.config.ClusterID, MustExist: m.restarted, Logger: s.logger,
		Waiting:   func(reason string) { s.health.NotReady("volumes", reason) },
		StartOver: "stop all brokers and run: " + m.client.ForgetCommand(),
	}
	var expected lineage.Cluster
	options.Expected = func(ctx context.Context) (_ lineage.Cluster, err error) {
		if s.testLeases != nil {
			expected = m.testExpected
			return expected, nil
		}
		expected, err = m.client.ExpectedCluster(ctx)
		unverified = err != nil
		return expected, err
	}
	if s.testLeases == nil {
		var stop func()
		if options.VetEmpty, stop, err = m.client.VetEmptyVolume(); err != nil {
			return false, err
		}
		defer stop()
	}
	if i.pool, err = sharedvolume.Open(ctx, options); err != nil {
		return false, err
	}
	s.health.Ready("volumes")
	s.onStop("the volumes", bounded(limits.StopStepTimeout, i.pool.Close))
	i.log = i.pool.Log()
	// The volumes may have been mounted since the early checks.
	if _, err := s.judgeMounts(); err != nil {
		return false, err
	}
	if _, err := s.acceptedSettings(i.pool.Home().Path); err != nil {
		return false, err
	}
	// This comes before the Lease is written, which would confirm the volume for the next start.
	place := bucket.PlaceAt(vfs.OS, i.pool.Home().Path, i.pool.ClusterID())
	doubt, err := s.compareWithBucket(ctx, place, expected.ID == place.ClusterID)
	if doubt != nil && !unverified {
		err = doubt
	}
	if errors.Is(err, bucket.ErrOtherCopy) {
		err = fmt.Errorf("%w. To run that in a broker's pod, first start once with an empty object.storage.url", err)
	}
	return unverified, err
}

func (m *clusterMode) awaitNodeID(ctx context.Context, s *Server, log assignment.Log) error {
	defer s.health.Ready("node.id")
	warnings := obs.Limited{Every: limits.AssignmentWarningInterval}
	return m.client.AwaitNodeID(ctx, log, func(reason string) {
		s.health.NotReady("node.id", reason)
		warnings.Warn(s.logger, "waiting for another process with the same node.id to end", "reason", reason)
	})
}

// unused implements assignment.LeaseOptions.Unused.
func (i *incarnation) unused() bool {
	for _, topic := range i.log.Current().Topics {
		if !meta.IsInternalTopicName(topic.Name) {
			return false
		}
	}
	return true
}

// fenceRead ends the renewals with the incarnation, because the Lease may now be another process's.
func (i *incarnation) fenceRead() time.Time {
	if i.over.Load() {
		return time.Time{}
	}
	return i.Fence.LastGood()
}

// storeOpened returns the stop step of the log store.
func (i *incarnation) storeOpened(store *logstore.Store) (stop func(context.Context) error) {
	i.store.Store(store)
	if i.over.Load() {
		store.Abandon()
	}
	return func(ctx context.Context) error {
		err := store.Close(ctx)
		i.storeClosed = err == nil
		return err
	}
}

// markStopped lets the next start resume the incarnation on any volume. Without it that start takes the
// partitions over, so a failure costs only time.
func (i *incarnation) markStopped() {
	if i.over.Load() || i.store.Load() != nil && !i.storeClosed {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), limits.StopStepTimeout)
	defer cancel()
	_, err := i.log.Update(ctx, func(c *assignment.Change) error {
		if !c.IsDead(i.ID) {
			c.EditIncarnation(i.ID).Phase = assignment.Stopped
		}
		return nil
	})
	if err != nil {
		i.logger.Warn("cannot record the clean stop on the volume; the next start treats it as a crash", slog.Any("error", err))
	}
}

// end stops serving at once. It does not wait for the volume.
func (i *incarnation) end(reason error) {
	i.endOnce.Do(func() {
		i.over.Store(true)
		if store := i.store.Load(); store != nil {
			store.Abandon()
		}
		if other := i.log.Current().OfNode(i.nodeID); other != nil && other.ID != i.ID {
			reason = fmt.Errorf("duplicate node.id %d: another process has started with it: %w", i.nodeID, reason)
		}
		i.ended <- fmt.Errorf("incarnation %d has ended: %w", i.ID, reason)
		go i.peers.Close()
	})
}

// watch ends the incarnation when it is declared dead, or its fence cannot be read. The Lease is renewed
// only while these reads succeed. A read that hangs is waited for, unless other brokers take over meanwhile.
func (i *incarnation) watch(ctx context.Context) {
	ticker := time.NewTicker(fenceCheckInterval)
	defer ticker.Stop()
	checked := make(chan error, 1)
	// Ticks are counted instead of time, so that a process that was suspended does not blame the volume.
	pendingTicks := 0
	const hangTicks = int(limits.VolumeHangTimeout / fenceCheckInterval)
	var asked time.Time
	var reason error
	for reason == nil || !volume.FenceEnabled {
		state := i.log.Current()
		if state.IsDead(i.ID) && volume.FenceEnabled {
			reason = errors.New("another broker has declared it dead")
			break
		}
		select {
		case <-ctx.Done():
			return
		case <-i.log.Changed(state.Version):
		case reason = <-checked:
			if pendingTicks > hangTicks && reason == nil {
				i.logger.Info("the volume answers again", "pausedMs", time.Since(asked).Milliseconds())
			}
			pendingTicks = 0
		case <-ticker.C:
			switch pendingTicks++; {
			case pendingTicks == 1 && time.Since(i.Fence.LastGood()) < fenceCheckAge:
				pendingTicks = 0
			case pendingTicks == 1:
				asked = time.Now()
				go func() { checked <- i.Fence.Check() }()
			case pendingTicks > hangTicks && i.lease.DeclaredDead():
				reason = fmt.Errorf("the volume %s has not answered for %v, and other brokers have taken over", i.pool.Home().Path, time.Since(asked).Round(time.Second))
			case pendingTicks == hangTicks+1:
				i.logger.Warn("the volume does not answer; waiting for it as long as no other broker can take over", "volume", i.pool.Home().Path)
			}
		}
	}
	if ctx.Err() == nil {
		i.end(reason)
	}
}

// takeProducerIDs implements logstore.Options.ProducerIDs.
func (i *incarnation) takeProducerIDs() (first, count int64, err error) {
	_, err = i.log.Update(context.Background(), func(c *assignment.Change) error {
		first = max(c.NextProducerID, checkpoint.ProducerIDAt(time.Now().UnixMilli()))
		c.NextProducerID = first + limits.ProducerIDBlock
		return nil
	})
	return first, limits.ProducerIDBlock, err
}
