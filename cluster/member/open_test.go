package member

import (
	"context"
	"sync/atomic"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestPartitionThatIsReassignedWhileItOpensMovesOn(t *testing.T) {
	c := newCluster(t)
	first, second := c.add(1).start(), c.add(2)
	var opening atomic.Bool
	mayOpen := make(chan struct{})
	second.opens.prepare = func(ctx context.Context, j *job) error {
		opening.Store(true)
		select {
		case <-mayOpen:
		case <-ctx.Done():
		}
		return second.open(ctx, j)
	}
	var scannedVersion atomic.Int64
	second.moves.scanned = func([]partition) { scannedVersion.Store(second.moves.seen.Version) }
	second.start()
	c.createTopic(first, 1)
	first.write(0, 0)

	c.target(second)
	testutil.Await(t, "the new holder opens the partition", opening.Load)
	c.target(first)
	testutil.Await(t, "the queue of moves has passed over it", func() bool {
		return scannedVersion.Load() == c.log.Current().Version
	})
	close(mayOpen)
	first.awaitLeads(2, 1)
}
