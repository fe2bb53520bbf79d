package coordinators

import (
	"context"
	"sync"

	"kaas/cluster/assignment"
	"kaas/coord"
	"kaas/coord/shardlog"
	"kaas/logstore"
	"kaas/meta"
	"kaas/netio/peer"
	"kaas/obs"
)

// peerMarkerRetryMaxMs is the longest wait before a transaction marker is sent again in a cluster.
// read_committed consumers wait this much longer after a failover.
const peerMarkerRetryMaxMs = 200

// Cluster is what coordinators need when partitions and shards may be on other brokers.
type Cluster struct {
	Log  assignment.Log
	Self assignment.IncarnationID
	// Peers reaches the other brokers. With nil, none can be reached.
	Peers *peer.Node
	// ConfirmFence is logstore.Store.ConfirmFence.
	ConfirmFence func(done func(error))
}

// cluster sends markers and verifications to the brokers that the assignment names, and serves those of
// other brokers. It never decides by the image, which lags while the API server is away.
type cluster struct {
	Cluster
	coordinators *Coordinators
	// served are the topics of this broker's resources.
	served   Topics
	names    assignment.Index
	warnings obs.Limited
	// appending has an appendingMarker key for each marker that is not committed yet.
	appending sync.Map

	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{}

	mu sync.Mutex
	// jobs has at most one entry for each transaction and load of its shard.
	// +checklocks:mu
	jobs []markerJob
}

func newCluster(c *Coordinators, o Cluster) *cluster {
	return &cluster{Cluster: o, coordinators: c, served: c.topics, wake: make(chan struct{}, 1)}
}

func (c *cluster) start() {
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.running.Go(func() { c.routeMarkers(ctx) })
	c.running.Go(func() { c.dropDeletedShareState(ctx) })
	if c.Peers != nil {
		c.Peers.Handle(peer.ShareState, c.serveShareState)
		c.Peers.Handle(peer.WriteMarkers, c.serveMarkers)
		c.Peers.Handle(peer.Enlist, c.serveEnlist)
		c.Peers.Handle(peer.Hold, c.serveHold)
		c.running.Go(func() { c.dropDeadPeers(ctx) })
	}
}

func (c *cluster) stop() {
	c.cancel()
	c.running.Wait()
}

// dropDeadPeers fails the requests to a broker as soon as it is known to be gone. A paused process or a
// lost machine does not close its connections.
func (c *cluster) dropDeadPeers(ctx context.Context) {
	for {
		version := c.Log.Current().Version
		c.Peers.Retain(func(address string) bool {
			for _, incarnation := range c.Log.Current().Incarnations {
				if incarnation.PeerAddress == address && incarnation.Live() {
					return true
				}
			}
			return false
		})
		select {
		case <-c.Log.Changed(version):
		case <-ctx.Done():
			return
		}
	}
}

// send calls a method of another incarnation.
func (c *cluster) send(to *assignment.Incarnation, method peer.Method, request []byte, done func([]byte, error)) {
	if c.Peers == nil || !to.Live() {
		done(nil, peer.ErrClosed)
		return
	}
	c.Peers.Send(to.PeerAddress, method, request, done)
}

// removed reports whether the assignment has the topic as Trashed or Deleted.
func (c *cluster) removed(id meta.UUID) bool {
	topic := c.Log.Current().Topics[id]
	return topic != nil && topic.Phase != assignment.Active
}

func (c *cluster) deleting(name string) bool {
	topics := c.names.Named(c.Log.Current(), name)
	for _, topic := range topics {
		if topic.Phase != assignment.Deleted {
			return false
		}
	}
	return len(topics) > 0
}

// topicsLoaded does nothing: the image may lag, so only the assignment says which offsets to delete.
func (*cluster) topicsLoaded() {}

func (*cluster) markerRetryMaxMs() int64 { return peerMarkerRetryMaxMs }

func (c *cluster) newShardLog(log *logstore.Partition) coord.Log {
	return shardlog.NewFenced(log, c.ConfirmFence)
}
