package assignment

import (
	"context"
	"log/slog"
	"net"
	"time"

	"kaas/meta/config"
	"kaas/meta/lineage"
)

// The types in this file describe a broker's Lease without Kubernetes' types, so that the server
// and the controller do not link client-go. Package lease implements them.

// Lease renews this broker's Lease and watches those of the others until Stop.
type Lease interface {
	// MarkStarted says that the listeners are open.
	MarkStarted()
	// Note reports an activity with one of the next renewals.
	Note(kind ActivityKind, brokers []int32, partitions int)
	// Stop releases the Lease.
	Stop()

	// Status returns what this broker knows of an incarnation's Lease.
	Status(IncarnationID) LeaseStatus
	// HasFailed reports whether a broker that serves is due to be declared dead.
	HasFailed(*Incarnation) bool
	// Changed returns a channel that is closed when a Status may have changed.
	Changed() <-chan struct{}
	// DeclaredDead reports whether a controller has said that this incarnation is dead.
	DeclaredDead() bool

	// Lead calls term each time this broker becomes the controller, until ctx ends.
	Lead(ctx context.Context, term func(context.Context)) error
	// Publish replaces the controller's report.
	Publish(context.Context, Placement) error
}

// LeaseOptions describe the broker. The fields before FenceRead are required.
type LeaseOptions struct {
	Config    *config.Broker
	ClusterID string
	Version   string
	// Addr returns the address to which a listener is bound. It is called after MarkStarted.
	Addr   func(listener string) net.Addr
	Logger *slog.Logger
	// Incarnation is this process's incarnation.
	Incarnation IncarnationID
	// FenceRead returns the time of the last good read of the incarnation's fence. It must not block.
	FenceRead func() time.Time
	// VolumeWritten returns when the last of the broker's periodic writes to the volume has ended,
	// even with an error. It must not block.
	VolumeWritten func() time.Time
	// Assignment returns the current assignment. It must not block.
	Assignment func() *State
	// Unused reports whether the volume has only internal topics. It must not block.
	Unused func() bool
	// Backup returns nil without a bucket. It must not block.
	Backup func() *BackupStatus
	// Marks returns how far this process has got on each volume. It must not block.
	Marks func() map[string]lineage.Mark
	// Verify and WrongVolume are set if the volumes could not be compared with the Leases. The Lease
	// is then written only after Verify has passed. After lineage.ErrWrongVolume it is never written, and
	// WrongVolume is called.
	Verify      func(lineage.Cluster) error
	WrongVolume func(error)
	// ResourceBytes is the broker's memory for resources.
	ResourceBytes int64
}

// LeaseStatus is what a broker knows of an incarnation's Lease.
type LeaseStatus struct {
	// Live is set if the Lease was renewed within its duration.
	Live bool
	// Started is set if the last renewal said that the listeners are open.
	Started bool
	// Expired is set if the Lease was certainly not renewed for its duration while the API server
	// worked. During an outage a Lease is neither Live nor Expired.
	Expired bool
	// Excused is set if the renewals ended while this broker could not write to the volume either.
	// Nobody could take over then. It ends the Lease's duration after the next write.
	Excused bool
	// Renewed is when this process saw the last renewal. It is zero if it saw none.
	Renewed time.Time
}

// Failed reports whether the Lease has expired without an excuse.
func (s LeaseStatus) Failed() bool { return s.Expired && !s.Excused }
