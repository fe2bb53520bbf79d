// Package assignment says which broker holds which partition. The state is an append-only log of
// numbered files on the shared volume, and every change is a compare-and-swap on that log. The
// package also has the interface to a broker's Lease, and what brokers report through it.
//
// docs/dev/cluster.md explains the protocol, and tools/model/fence.pml checks it.
package assignment

import (
	"context"

	"kaas/meta"
)

// IncarnationID names one run of one broker and its directory. Ids start at 1 and are never reused.
type IncarnationID int64

// NoNode stands for no broker where a node id is expected.
const NoNode int32 = -1

// Phase is where an incarnation is in its life.
type Phase string

const (
	// Starting has registered itself. It gets no new partitions, but takes over those of its node.
	Starting Phase = "starting"
	// Running has a live Lease, as the controller has seen.
	Running Phase = "running"
	// Stopping hands over its partitions and gets no others.
	Stopping Phase = "stopping"
	// Stopped has closed its directory. The next start of its node may resume it.
	Stopped Phase = "stopped"
	// Dead is final. Anybody may seal its fence and take over its partitions.
	Dead Phase = "dead"
)

// Incarnation is one run of one broker. A node has at most one that is not Dead.
type Incarnation struct {
	ID     IncarnationID `json:"id"`
	NodeID int32         `json:"nodeId"`
	Phase  Phase         `json:"phase"`
	Rack   string        `json:"rack,omitempty"`
	// Endpoints are the advertised addresses by listener name.
	Endpoints map[string]meta.Endpoint `json:"endpoints,omitempty"`
	// PeerAddress is where other brokers reach it.
	PeerAddress string `json:"peerAddress,omitempty"`
	// Volumes are the names of the pool's volumes that it has mounted.
	Volumes []string `json:"volumes,omitempty"`
	// Local says that its process holds a lock on a local file system, which shows when it has ended.
	Local bool `json:"local,omitempty"`
}

// Partition says where the records of a partition are and where they should go.
type Partition struct {
	// Holder has the only copy that counts, and only it may serve the partition. 0: not placed yet.
	Holder IncarnationID `json:"holder"`
	// Epoch is the leader epoch. It rises with each change of Holder.
	Epoch int32 `json:"epoch"`
	// Created is set once the directory exists. From then on a missing directory is an error.
	Created bool `json:"created,omitempty"`
	// MoveTo is the incarnation into which Holder may have renamed the directory, or 0.
	MoveTo IncarnationID `json:"moveTo,omitempty"`
	// Target is the node that should hold the partition, or NoNode.
	Target int32 `json:"target"`
	// Preferred is the node to which a preferred leader election moves it.
	Preferred int32 `json:"preferred"`
	// Pinned is set when a reassignment has chosen Preferred. Balancing then leaves it there.
	Pinned bool `json:"pinned,omitempty"`
	// Volume names the volume of the pool on which the directory is.
	Volume string `json:"volume,omitempty"`
}

// TopicPhase is what is to become of a topic's records.
type TopicPhase string

const (
	// Active topics are held by live brokers, and served if they have a resource.
	Active TopicPhase = "active"
	// Trashed topics stay where they are, set aside, and are neither moved nor taken over.
	Trashed TopicPhase = "trashed"
	// Deleted is the instruction to destroy the records.
	Deleted TopicPhase = "deleted"
)

// Topic is the placement of one topic id.
type Topic struct {
	ID         meta.UUID   `json:"id"`
	Name       string      `json:"name"`
	Phase      TopicPhase  `json:"phase"`
	Partitions []Partition `json:"partitions"`
	// Removal is set from the end of Active until a restore has brought all offsets back.
	Removal *Removal `json:"removal,omitempty"`
	// Restored is the resource for which the topic last became Active again.
	Restored *Resource `json:"restored,omitempty"`
}

// State is the cluster at one version of the log. It is immutable, and versions share what has not
// changed, so a changed topic or incarnation is one whose pointer differs.
type State struct {
	Version   int64
	ClusterID string
	// Controller is the node that last took the controller's Lease, or NoNode.
	Controller      int32
	ControllerEpoch int32
	NextIncarnation IncarnationID
	NextProducerID  int64
	// Standalone is the incarnation whose directory is being made a plain log directory, or 0. No
	// broker starts in cluster mode while it is set.
	Standalone IncarnationID
	// Volumes are the ids of the pool's volumes by name. A change must replace the map.
	Volumes      map[string]string
	Incarnations map[IncarnationID]*Incarnation
	Topics       map[meta.UUID]*Topic

	// lineage has the last Changes that led to this state, the oldest first.
	lineage []*touched
}

// Log is one process's view of the assignment. Its methods may be called concurrently, and all but
// Current and Changed may wait for the volume.
type Log interface {
	// Current returns the newest state that this process has read.
	Current() *State
	// Changed returns a channel that is closed when Current has a version above this one.
	Changed(version int64) <-chan struct{}
	// Refresh reads up to the end of the log.
	Refresh(context.Context) (*State, error)
	// Update appends what change does to the newest state. It calls change again if another writer
	// was first, and appends nothing if change returns an error or changes nothing. After any other
	// error the append may have happened. change must not call Refresh or Update, and is not called
	// after Update has returned. The returned state may have later changes of other writers, which
	// change has not seen. Change.Result is the state without them.
	Update(ctx context.Context, change func(*Change) error) (*State, error)
	// Hurry polls the volume more often until stop is called, unless changes are announced.
	Hurry() (stop func())
}
