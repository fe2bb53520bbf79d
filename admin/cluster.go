package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/cluster/assignment"
	"kaas/codec"
	"kaas/logstore"
	"kaas/meta"
)

// Cluster is what the handlers know of the cluster in cluster mode.
type Cluster struct {
	// Log says which broker holds which partition.
	Log assignment.Log
}

// placement is what admin requests need to know or change about where partitions are. One broker has
// them all (alone). In a cluster the assignment log decides (inCluster, reassign.go).
type placement interface {
	change.Placement
	// placeManually gives new partitions the leaders that a request has named, and waits until wait ends.
	placeManually(wait context.Context, r *codec.Request, timeoutMs int32, placements []manualPlacement)
	// move passes each a function that starts a valid reassignment, or cancels one if replicas is nil.
	// each may be called more than once. A failure is one of the whole request.
	move(r *codec.Request, timeoutMs int32, each func(mover)) *failure
	// moving lists the reassignments that are under way.
	moving(*codec.Request, *kmsg.ListPartitionReassignmentsRequest) ([]kmsg.ListPartitionReassignmentsResponseTopic, *failure)
	elect(*codec.Request, *kmsg.ElectLeadersRequest, *meta.Image) *kmsg.ElectLeadersResponse
	// controller returns the controller's node id and epoch, and the version of what it has decided.
	controller(*meta.Image) (node, epoch int32, version int64)
	// volumeOf returns the entry of log.dirs that contains a directory of the log store.
	volumeOf(dir string) string
	// checkLogDir says why a partition cannot go to a directory of the log store. log is nil if it is not open here.
	checkLogDir(key topicPartition, log *logstore.Partition, target string) *kerr.Error
}

type mover func(topic *meta.Topic, index int32, replicas []int32) *failure

func (a *Admin) placement() placement {
	if a.Cluster != nil {
		return inCluster{a}
	}
	return alone{}
}

// alone is the placement of a standalone broker, which is the only replica of everything.
type alone struct{}

func (alone) HasLeaders(topic *meta.Topic, _ int32) bool                              { return topic != nil }
func (alone) placeManually(context.Context, *codec.Request, int32, []manualPlacement) {}
func (alone) controller(image *meta.Image) (int32, int32, int64)                      { return image.NodeID, 1, 1 }
func (alone) volumeOf(dir string) string                                              { return dir }

func (alone) AwaitRetired(context.Context, []meta.UUID) error { return nil }

func (alone) move(_ *codec.Request, _ int32, each func(mover)) *failure {
	each(func(_ *meta.Topic, _ int32, replicas []int32) *failure {
		if replicas == nil {
			return &failure{code: kerr.NoReassignmentInProgress}
		}
		return nil
	})
	return nil
}

func (alone) moving(*codec.Request, *kmsg.ListPartitionReassignmentsRequest) ([]kmsg.ListPartitionReassignmentsResponseTopic, *failure) {
	return nil, nil
}

func (alone) elect(_ *codec.Request, request *kmsg.ElectLeadersRequest, image *meta.Image) *kmsg.ElectLeadersResponse {
	return electedLeaders(request, func(topic string, partition int32) *failure { return electionResult(image, topic, partition) })
}

func (alone) checkLogDir(_ topicPartition, log *logstore.Partition, _ string) *kerr.Error {
	if log == nil {
		return kerr.UnknownTopicOrPartition
	}
	return nil
}
