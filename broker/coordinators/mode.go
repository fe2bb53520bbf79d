package coordinators

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/coord"
	"kaas/coord/group"
	"kaas/coord/shardlog"
	"kaas/coord/share"
	"kaas/coord/txn"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
)

// mode is what differs between one broker (alone) and a cluster (cluster.go): where the other end of a
// transaction is, who may write a shard's log, and who knows that a topic is gone.
type mode interface {
	start()
	stop()
	newShardLog(*logstore.Partition) coord.Log
	// enlist brings the request to the coordinator of its transactional id.
	enlist(request txn.AddRequest, add bool, done func(codes []int16))
	// writeMarkers brings the markers to the leaders of their partitions. It does not block.
	writeMarkers(markerJob)
	markerRetryMaxMs() int64
	// holdPeers begins or ends a hold on the other brokers. Each one that was asked sends one answer.
	holdPeers(held bool) (answers <-chan error, asked int)
	// removed reports whether a topic is gone although its committed offsets may not be deleted yet.
	removed(meta.UUID) bool
	// deleting reports whether the topic of this name is deleted, and its offsets may still be stored.
	deleting(name string) bool
	// topicsLoaded is told once, after the first complete list of topics is served.
	topicsLoaded()
	// deleted reports whether the assignment has a topic as deleted for good.
	deleted(meta.UUID) bool
	// These are the parts of share.Transport that may need another broker.
	sendShareState(topic Topic, shard int32, r *share.StateRequest, done func(share.State, *kerr.Error))
	tellShareLeader(key share.Key, done func())
	confirmShareLeader(key share.Key, leaderEpoch int32, done func(newest bool))
}

// alone is the mode of a standalone broker, which leads every partition and coordinates every key.
type alone struct{ c *Coordinators }

func (alone) start()                                        {}
func (alone) stop()                                         {}
func (alone) newShardLog(log *logstore.Partition) coord.Log { return shardlog.New(log) }
func (alone) markerRetryMaxMs() int64                       { return limits.TxnMarkerRetryMaxMs }
func (alone) removed(meta.UUID) bool                        { return false }
func (alone) deleting(string) bool                          { return false }

func (a alone) enlist(request txn.AddRequest, add bool, done func(codes []int16)) {
	a.c.enlistHere(request, add, done)
}

func (a alone) writeMarkers(job markerJob) {
	all, results := newGather(len(job.partitions), job.finished), job.results
	for i, p := range job.partitions {
		a.c.writeMarker(p.Topic, p.Partition, job.marker, func(err error) {
			result := a.c.markerResult(p, err)
			all.part(func() { results[i] = result })
		})
	}
}

// topicsLoaded drops the offsets of topics that were deleted and created again while the broker was down.
func (a alone) topicsLoaded() {
	a.c.tellGroups(func(m *group.Machine, t *coord.Turn) { m.TopicsReplaced(t, a.c.topicIDOf) })
}
