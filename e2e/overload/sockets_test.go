//go:build overload

package overload

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/driver"
	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

// TestFullSockets runs the loads that fill the kernel's buffers. The group kernel-memory also runs
// it under version 2 of cgroups, which counts those buffers against the limit.
func TestFullSockets(t *testing.T) {
	testutil.Nightly(t, "it takes half a minute")
	r := newRun(t, size{limitMiB: 128, factor: 10, openFiles: 4096})
	b := r.newBystander()
	r.slowProducers()
	r.flood(50)
	r.stalledConsumers(200)
	r.overload(b)
	r.Kill()
	r.Start()
	r.checkStored(b)
}

// returningProducers each send a batch while the broker is calm and has room for their buffers.
// Then all send a larger one at once.
func (r *run) returningProducers() {
	first := batchOf(-1, -1, kmsg.Record{Value: make([]byte, 20_000)})
	second := batchOf(-1, -1, kmsg.Record{Value: make([]byte, 140_000)})
	frames := [][]byte{driver.Encode(produceRequest("slow", 1, first)), driver.Encode(produceRequest("slow", 1, second))}
	for range r.returning {
		conn := r.dial()
		produce := func(frame []byte) error {
			if err := conn.SetDeadline(time.Now().Add(loadPatience)); err != nil {
				return err
			}
			if _, err := conn.Write(frame); err != nil {
				return err
			}
			r.slowBatches.Add(1)
			_, err := discardResponse(conn)
			return err
		}
		process.Must(r.t, produce(frames[0]))
		r.once("returning producer", func() error {
			time.Sleep(300 * time.Millisecond) // until the other loads have taken the memory for requests
			return produce(frames[1])
		})
	}
}

// flood sends tiny requests with acks=0, which only full sockets slow down.
func (r *run) flood(connections int) {
	_, err := r.admin().CreateTopic(r.t.Context(), 1, 1, nil, "flood")
	process.Must(r.t, err)
	request := produceRequest("flood", 1, batchOf(-1, -1, kmsg.Record{}))
	request.Acks = 0
	frames := bytes.Repeat(driver.Encode(request), 500)
	for range connections {
		conn := r.dial()
		process.Must(r.t, conn.SetWriteBuffer(64<<10))
		r.once("flood", func() error {
			err := conn.SetDeadline(time.Now().Add(15 * time.Second))
			for err == nil {
				_, err = conn.Write(frames)
			}
			if errors.Is(err, os.ErrDeadlineExceeded) {
				return nil
			}
			return err
		})
	}
}

// stalledConsumers ask for 5 MB each and read nothing.
func (r *run) stalledConsumers(connections int) {
	batch := batchOf(-1, -1, kmsg.Record{Value: make([]byte, slowBatchBytes)})
	_, err := r.client().produce("slow", 1, batch)
	process.Must(r.t, err)
	r.slowBatches.Add(1)
	frames := bytes.Repeat(driver.Encode(fetchRequest("slow", 1, 0)), 5)
	for range connections {
		conn := r.dial()
		r.once("stalled consumer", func() error {
			_, err := conn.Write(frames)
			return err
		})
	}
}
