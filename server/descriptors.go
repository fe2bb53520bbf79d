package server

import (
	"context"
	"log/slog"
	"time"

	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/meta"
)

// descriptorPlanPause bounds the work of counting partitions while many topics are created.
const descriptorPlanPause = 10 * time.Millisecond

// descriptorPlan gives connections the descriptors that the broker's partitions leave.
type descriptorPlan struct {
	limit  budget.Descriptors
	users  budget.DescriptorUsers
	logger *slog.Logger
	warned bool
}

func (s *Server) newDescriptorPlan(eventLoops int) *descriptorPlan {
	return &descriptorPlan{
		limit:  budget.ProcessDescriptors(),
		logger: s.logger,
		users: budget.DescriptorUsers{
			EventLoops: eventLoops, Bucket: s.bucket != nil, Clustered: s.incarnation != nil,
			Schemas: s.servesSchemas(),
		},
	}
}

func (p *descriptorPlan) connections(image *meta.Image) int {
	p.users.Partitions = partitionsLedHere(image)
	connections, enough := p.limit.Connections(p.users)
	if !enough && !p.warned {
		p.logger.Warn("the open file limit is too low for this broker's partitions and connections; "+
			"raise it (ulimit -Hn, LimitNOFILE=)",
			slog.Int("limit", int(p.limit)), slog.Int("partitions", p.users.Partitions))
	}
	p.warned = !enough
	return connections
}

func partitionsLedHere(image *meta.Image) int {
	if image.Clustered {
		return image.PartitionsLedHere()
	}
	return image.PartitionCount()
}

// followPartitions applies the plan whenever topics change.
func (s *Server) followPartitions(plan *descriptorPlan) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		var seen *meta.Image
		for s.images.Await(ctx, func(image *meta.Image) bool { return image != seen }) == nil {
			seen = s.images.Load()
			s.network.LimitDescriptors(plan.connections(seen))
			if !clock.Sleep(ctx, descriptorPlanPause) {
				return
			}
		}
	}()
	s.onStop("the descriptor plan", func(context.Context) error {
		cancel()
		<-done
		return nil
	})
}
