package netio

import (
	"bytes"
	"sync"
	"testing"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
)

// The broker runs at most one loop for each 16 MiB.
func TestLoopsAddUp(t *testing.T) {
	t.Parallel()
	for _, limitMiB := range []int64{128, 256, 1024, 4096} {
		for loops := int64(1); loops <= limitMiB/16; loops++ {
			plan := budget.New(limitMiB << 20)
			s := &Server{frames: newFrameMemory(plan.Requests), sockets: socketMemory{share: plan.Sockets}}
			s.config.NumNetworkThreads = int(loops)
			m := s.loopMemory()
			kept := int64(m.chunkBytes+m.restBytes+m.slots*slotBytes) + m.entries*entryBytes
			if loops*kept > plan.Requests.PlannedBytes()/5*2 {
				t.Errorf("%d loops in %d MiB keep %d bytes each: %+v", loops, limitMiB, kept, m)
			}
			if loops*m.trafficBytes > plan.Sockets.PlannedBytes()/2 {
				t.Errorf("%d loops in %d MiB measure their sockets only after %d bytes each", loops, limitMiB, m.trafficBytes)
			}
		}
	}
}

func TestFramesOnSixtyFourLoops(t *testing.T) {
	t.Parallel()
	plan := budget.New(1 << 30)
	server, addr := startServer(t, &testHandler{frame: echo}, func(c *Config) {
		c.NumNetworkThreads, c.Memory = 64, &plan
	})
	chunkBytes := server.loopMemory().chunkBytes
	if chunkBytes >= netChunkBytes {
		t.Fatalf("chunks have %d bytes", chunkBytes)
	}
	content := randomBytes(testutil.Rand(t), 2*chunkBytes)
	var frames []byte
	sizes := []int{100, 65_000, 65_000, netChunkLeastBytes, chunkBytes - 4, 9_000, chunkBytes, chunkBytes + 1, 2 * chunkBytes}
	for _, size := range sizes {
		frames = append(frames, frameOf(content[:size])...)
	}
	var senders sync.WaitGroup
	defer senders.Wait()
	for range 64 {
		c := dial(t, addr)
		senders.Go(func() {
			if _, err := c.Write(frames); err != nil {
				t.Error(err)
			}
		})
		for _, size := range sizes {
			if !bytes.Equal(receiveFrame(t, c), content[:size]) {
				t.Fatalf("a frame of %d bytes arrived changed", size)
			}
		}
	}
	testutil.Await(t, "an empty share", func() bool { return plan.Requests.UsedBytes() == 0 })
}
