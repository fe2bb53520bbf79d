package mirror

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/budget"
	"kaas/logstore/checkpoint"
)

func TestResponsesOfManyBrokersWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sizeBytes, atOnce, brokers = 100_000, 3, 30
		share := budget.NewShare("", atOnce*sizeBytes)
		in := &intake{ctx: t.Context(), responseMemory: responseMemory{budget.NewAllowance(share, 100), sizeBytes}, byNode: map[int32]*received{}}
		response := append(binary.BigEndian.AppendUint32(nil, sizeBytes), make([]byte, sizeBytes)...)
		began := time.Now()
		var fetchers sync.WaitGroup
		for node := range int32(brokers) {
			near, far := net.Pipe()
			conn := &meteredConn{Conn: near, intake: in}
			conn.node.Store(node)
			request := []byte{0, 0, 0, 2, 0, byte(kmsg.Fetch)}
			check := func(_ int, err error) {
				if err != nil {
					t.Error(err)
				}
			}
			fetchers.Go(func() {
				defer in.release(node)
				for range 2 { // the second is for a witness
					fetchers.Go(func() {
						check(io.ReadFull(far, make([]byte, len(request))))
						check(far.Write(response))
					})
					check(0, conn.SetReadDeadline(time.Now().Add(requestTimeout)))
					check(conn.Write(request))
					check(io.ReadFull(conn, make([]byte, len(response))))
					time.Sleep(time.Minute)
				}
			})
		}
		fetchers.Wait()
		if took := time.Since(began); took < 2*time.Minute*brokers/atOnce || share.UsedBytes() != 0 {
			t.Errorf("done after %v, with %d bytes in use", took, share.UsedBytes())
		}
	})
}

func TestRecordedTimeFromBeforeAClockStepDoesNotCount(t *testing.T) {
	k := progress{caughtUp: time.Now()}
	if got := k.lastCaughtUp(&checkpoint.Mirror{CaughtUpMs: k.caughtUp.Add(time.Hour).UnixMilli()}); !got.Equal(k.caughtUp) {
		t.Errorf("caught up at %v, want %v", got, k.caughtUp)
	}
}
