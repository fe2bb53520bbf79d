package controller

import (
	"context"
	"log/slog"
	"sync/atomic"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/parallel"
	"kaas/meta"
	"kaas/obs"
)

// Options configure Start. Metrics, FailedOver and Elected may be nil.
type Options struct {
	Log     assignment.Log
	NodeID  int32
	Leases  Leases
	Pool    Pool
	Topics  Topics
	Logger  *slog.Logger
	Metrics *obs.Registry
	// DisableBalancing is auto.leader.rebalance.enable=false.
	DisableBalancing bool
	// FailedOver is told of each broker that is declared dead for its Lease. It must not block.
	FailedOver func(node int32)
	// Elected is called when this broker has acquired the Lease. It must not block.
	Elected func()
}

// Leases is the part of assignment.Lease that the controller uses.
type Leases interface {
	Lead(ctx context.Context, term func(context.Context)) error
	Status(assignment.IncarnationID) assignment.LeaseStatus
	Changed() <-chan struct{}
	Publish(context.Context, assignment.Placement) error
}

// Pool is this broker's *sharedvolume.Pool.
type Pool interface {
	Home() sharedvolume.Volume
	CleanUp(context.Context) error
	ReadSizes(assignment.IncarnationID) (sharedvolume.Sizes, error)
}

// Topics says which topics should have a place in the assignment.
type Topics interface {
	// WantedTopics returns the topics that have a resource with an id. It must not block or call
	// the Log, and may be called concurrently. A topic that it leaves out is not touched.
	WantedTopics() []WantedTopic
}

// WantedTopic is what a topic's resource asks for.
type WantedTopic struct {
	ID         meta.UUID
	Name       string
	Partitions int32
	// Volumes are the volumes that new partitions may use. If empty, any will do.
	Volumes []string
}

// Controller competes for the controller's Lease, and does the controller's work while it holds it.
type Controller struct {
	Options
	topicsChanged chan struct{}
	// elected is set while this broker holds the Lease, and active from its first append on.
	elected, active atomic.Bool
	cancel          context.CancelFunc
	done            chan struct{}

	failovers, failoverMoves, balanceMoves *obs.Counter
	detection                              *obs.Histogram
}

// Start returns without waiting for the API server or the volume.
func Start(o Options) *Controller {
	if o.Metrics == nil {
		o.Metrics = obs.NewRegistry()
	}
	if o.FailedOver == nil {
		o.FailedOver = func(int32) {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	c := &Controller{
		Options: o, topicsChanged: make(chan struct{}, 1), cancel: cancel, done: make(chan struct{}),
		failovers:     o.Metrics.Counter("kaas_controller_failovers_total"),
		failoverMoves: o.Metrics.Counter(`kaas_controller_moves_total{reason="failover"}`),
		balanceMoves:  o.Metrics.Counter(`kaas_controller_moves_total{reason="balance"}`),
		detection:     o.Metrics.Histogram("kaas_controller_detection_seconds"),
	}
	o.Metrics.Collect(c.collect)
	go func() {
		defer close(c.done)
		if err := o.Leases.Lead(ctx, c.lead); err != nil {
			o.Logger.Error("this broker cannot become the controller", "error", err)
		}
	}()
	return c
}

// TopicsChanged says that WantedTopics has a new result. It does not block.
func (c *Controller) TopicsChanged() { parallel.Signal(c.topicsChanged) }

// Stop releases the controller's Lease if this broker holds it. It may be called more than once.
func (c *Controller) Stop() {
	c.cancel()
	<-c.done
}
