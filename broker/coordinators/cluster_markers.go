package coordinators

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/errcode"
	"kaas/cluster/assignment"
	"kaas/coord/txn"
	"kaas/internal/parallel"
	"kaas/logstore"
	"kaas/meta"
	"kaas/netio/peer"
)

// A marker that is wrongly counted as written leaves a transaction open for ever. A marker of
// transaction version 1 that is appended late ends the producer's next transaction. So:
//
//  1. Markers are routed by an assignment that was read after the decision was committed. It has every
//     partition that the transaction can have written to.
//  2. A transaction names topics by name, so the marker goes to each id of that name that is not Deleted.
//  3. Only a holder's answer counts. The exception is a topic in the trash whose holder is Stopped or
//     Dead, because nobody takes it over; see saved_markers.go.
//  4. A holder appends only in the leader epoch that the sender named, and package peer never delivers
//     a request after its retry. A marker of a deposed coordinator is fenced by its coordinator epoch.

// markerJob is one attempt to write the markers of a transaction.
type markerJob struct {
	marker     marker
	partitions []txn.TopicPartition
	// results start as MarkerDone. finished is called once when they are final.
	results  []txn.MarkerResult
	finished func()
}

// markerTarget is a partition in one leader epoch.
type markerTarget struct {
	topicID     meta.UUID
	partition   int32
	leaderEpoch int32
}

// holderMarkers is the part of a job for one holder. places are indexes of the job's partitions.
type holderMarkers struct {
	targets []markerTarget
	places  []int
}

// writeMarkers queues the job for routeMarkers.
func (c *cluster) writeMarkers(job markerJob) {
	c.mu.Lock()
	c.jobs = append(c.jobs, job)
	c.mu.Unlock()
	parallel.Signal(c.wake)
}

// routeMarkers reads the assignment once for all jobs that wait. The jobs that are left at the end
// belong to shards that are unloaded.
func (c *cluster) routeMarkers(ctx context.Context) {
	for {
		select {
		case <-c.wake:
		case <-ctx.Done():
			return
		}
		c.mu.Lock()
		jobs := c.jobs
		c.jobs = nil
		c.mu.Unlock()
		if len(jobs) == 0 {
			continue
		}
		state, err := c.Log.Refresh(ctx)
		if err == nil {
			state, err = c.saveMarkers(ctx, state, jobs)
		}
		if err != nil && ctx.Err() == nil {
			c.warnings.Warn(c.coordinators.logger, "transaction markers wait because the assignment cannot be read or written", "error", err)
		}
		for _, job := range jobs {
			if err == nil {
				c.sendMarkers(state, job)
				continue
			}
			for i := range job.results {
				job.results[i] = txn.MarkerAgain
			}
			job.finished()
		}
	}
}

func (c *cluster) sendMarkers(state *assignment.State, job markerJob) {
	holders := c.markersByHolder(state, job.partitions)
	all := newGather(len(holders), job.finished)
	for holder, part := range holders {
		// codes is nil if the holder did not answer.
		answered := func(codes []int16) {
			all.part(func() {
				for i, place := range part.places {
					if codes == nil || !c.markerSettled(job.partitions[place], codes[i]) {
						job.results[place] = txn.MarkerAgain
					}
				}
			})
		}
		if holder == c.Self {
			c.writeHeldMarkers(job.marker, part.targets, answered)
			continue
		}
		c.send(state.Incarnations[holder], peer.WriteMarkers, encodeMarkers(job.marker, part.targets), func(response []byte, err error) {
			codes, _ := c.codesOf(response, err, len(part.targets))
			answered(codes)
		})
	}
}

// markersByHolder leaves out the partitions in which the transaction cannot be open, or cannot be ended.
func (c *cluster) markersByHolder(state *assignment.State, partitions []txn.TopicPartition) map[assignment.IncarnationID]holderMarkers {
	holders := map[assignment.IncarnationID]holderMarkers{}
	for place, named := range partitions {
		for _, topic := range c.names.Named(state, named.Topic) {
			p, ok := state.Partition(topic.ID, named.Partition)
			if !ok || topic.Phase == assignment.Deleted || topic.Phase == assignment.Trashed && !state.Incarnations[p.Holder].Live() {
				continue
			}
			part := holders[p.Holder]
			part.targets, part.places = append(part.targets, markerTarget{topic.ID, named.Partition, p.Epoch}), append(part.places, place)
			holders[p.Holder] = part
		}
	}
	return holders
}

// markerSettled reports whether a holder's answer makes another attempt needless.
func (c *cluster) markerSettled(p txn.TopicPartition, code int16) bool {
	if code == kerr.InvalidProducerEpoch.Code || code == kerr.TransactionCoordinatorFenced.Code {
		// A later marker has ended the transaction. If it came from this shard's next coordinator, this
		// one cannot commit anything any more.
		c.warnings.Warn(c.coordinators.logger, "a transaction marker was fenced by a newer epoch in the partition",
			"topic", p.Topic, "partition", p.Partition, "error", kerr.ErrorForCode(code))
		return true
	}
	return code == 0
}

func (c *cluster) serveMarkers(body []byte, respond func([]byte, error)) {
	m, targets, err := decodeMarkers(body)
	if err != nil {
		respond(nil, err)
		return
	}
	c.writeHeldMarkers(m, targets, func(codes []int16) { respond(encodeCodes(codes), nil) })
}

// writeHeldMarkers is the holder's side. The code is 0 when the marker is committed, and for a partition
// in the trash that has been set aside.
func (c *cluster) writeHeldMarkers(m marker, targets []markerTarget, done func(codes []int16)) {
	codes := make([]int16, len(targets))
	all := newGather(len(targets), func() { done(codes) })
	for i, target := range targets {
		c.writeHeldMarker(m, target, func(err error) {
			code := errcode.Markers.Code(err)
			all.part(func() { codes[i] = code })
		})
	}
}

type appendingMarker struct {
	log        *logstore.Partition
	producerID int64
}

func (c *cluster) writeHeldMarker(m marker, target markerTarget, done func(error)) {
	loaded, state := c.coordinators.topicsLoaded.Load(), c.Log.Current()
	if p, ok := state.Partition(target.topicID, target.partition); !ok || p.Holder != c.Self || p.Epoch != target.leaderEpoch {
		done(kerr.NotLeaderForPartition)
		return
	}
	topic := state.Topics[target.topicID]
	log := c.heldLog(topic, target.partition)
	switch {
	case log == nil && loaded && topic.Phase != assignment.Active:
		done(nil)
		return
	case log == nil:
		done(kerr.NotLeaderForPartition)
		return
	}
	// An append may wait on its own goroutine, where a retry must not overtake it.
	key := appendingMarker{log, m.producerID}
	if _, busy := c.appending.LoadOrStore(key, true); busy {
		done(kerr.ConcurrentTransactions)
		return
	}
	c.coordinators.appendMarker(log, m, func(err error) {
		c.appending.Delete(key)
		done(err)
	})
}

// heldLog returns the open log of a partition, served or not, or nil.
func (c *cluster) heldLog(topic *assignment.Topic, partition int32) *logstore.Partition {
	for range 2 { // the second pass finds a partition that entered the trash between the two lookups
		if unserved := c.coordinators.trashedLog; unserved != nil {
			if log := unserved(topic.Name, partition); log != nil && log.TopicID == topic.ID {
				return log
			}
		}
		if served := c.served.TopicByID(topic.ID); served != nil {
			if log, err := served.Log(partition); err == nil {
				return log
			}
		}
	}
	return nil
}
