//go:build overload

package overload

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/driver"
	"kaas/e2e/process"
)

// The least memory that one unit of each load needs, from which its size is computed.
const (
	slowBatchBytes         = 1_000_000
	metadataPartitionBytes = 26
	sessionPartitionBytes  = 200
	producerEntryBytes     = 200
	offsetMetadataBytes    = 4000
	transactionalIDBytes   = 4000
	cleanerKeyBytes        = 24
)

const (
	widePartitions = 1000
	jobPartitions  = 100
	keysPerBatch   = 5000
	// jobWorkers times the factor is the number of connections of each kind of job.
	jobWorkers = 12
)

// dial opens a connection for a load that reads and writes by itself.
func (r *run) dial() *net.TCPConn {
	conn, err := net.DialTimeout("tcp", r.Address, requestTimeout)
	process.Must(r.t, err)
	r.connections = append(r.connections, conn)
	return conn.(*net.TCPConn)
}

// jobs runs count jobs on a fixed number of connections.
func (r *run) jobs(name string, count int64, job func(c client, n int64) error) {
	var next atomic.Int64
	for range jobWorkers * r.factor {
		c := r.client()
		r.once(name, func() error {
			for n := next.Add(1); n <= count; n = next.Add(1) {
				if err := job(c, n); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// slowProducers send 1 MB each at about 25 Mbit/s, again and again.
func (r *run) slowProducers() {
	batch := batchOf(-1, -1, kmsg.Record{Value: make([]byte, slowBatchBytes)})
	frame := driver.Encode(produceRequest("slow", 1, batch))
	for range r.units(r.plan.Requests, slowBatchBytes) {
		conn := r.dial()
		process.Must(r.t, conn.SetWriteBuffer(64<<10))
		r.repeat("slow producer", 30*time.Second, func() error {
			if err := conn.SetDeadline(time.Now().Add(loadPatience)); err != nil {
				return err
			}
			for piece := range slices.Chunk(frame, 64<<10) {
				if _, err := conn.Write(piece); err != nil {
					return err
				}
				time.Sleep(20 * time.Millisecond)
			}
			r.slowBatches.Add(1)
			_, err := discardResponse(conn)
			return err
		})
	}
}

func (r *run) metadataClients() {
	frame := driver.Encode(&kmsg.MetadataRequest{Version: 9})
	leastBytes := r.wideTopics * widePartitions * metadataPartitionBytes
	for range r.units(r.plan.Responses, leastBytes) {
		conn := r.dial()
		r.repeat("metadata", 30*time.Second, func() error {
			if err := conn.SetDeadline(time.Now().Add(loadPatience)); err != nil {
				return err
			}
			if _, err := conn.Write(frame); err != nil {
				return err
			}
			if size, err := discardResponse(conn); err != nil || size < leastBytes {
				return fmt.Errorf("a response of %d bytes: %v", size, err)
			}
			return nil
		})
	}
}

// idleConsumers use a fetch session if they get one, and otherwise ask for one each time.
func (r *run) idleConsumers() {
	full := fetchRequest("wide-0", widePartitions, 0)
	full.SessionEpoch = 0
	full.MaxWaitMillis = 5000
	for range r.units(r.plan.Sessions, widePartitions*sessionPartitionBytes) {
		c, request := r.client(), *full
		r.connections = append(r.connections, c)
		r.repeat("idle consumer", 0, func() error {
			response, err := ask[*kmsg.FetchResponse](c, &request)
			switch {
			case err != nil:
				return err
			case response.ErrorCode == kerr.FetchSessionIDNotFound.Code:
				request = *full
				return nil
			case response.SessionID != 0:
				request.SessionID = response.SessionID
				request.SessionEpoch++
				request.Topics = nil
			}
			return kerr.ErrorForCode(response.ErrorCode)
		})
	}
}

func (r *run) producerForEachJob() {
	r.producers = r.units(r.plan.Producers, jobPartitions*producerEntryBytes)
	// Packed, these take a third of the planned size. From a half, they would get one id a second.
	r.producers = min(r.producers, 6*r.plan.Producers.PlannedBytes()/(jobPartitions*producerEntryBytes))
	r.jobs("new producer", r.producers, func(c client, _ int64) error {
		id, err := c.initProducer(nil)
		if err == nil {
			_, err = c.produce("jobs", jobPartitions, batchOf(id, 0, kmsg.Record{}))
		}
		return err
	})
}

func (r *run) groupForEachJob() {
	metadata := strings.Repeat("m", offsetMetadataBytes)
	r.jobs("new group", r.units(r.plan.Groups, offsetMetadataBytes), func(c client, n int64) error {
		group := fmt.Sprint("job-", n)
		err := c.commit(kmsg.OffsetCommitRequest{Group: group, Generation: -1}, n, metadata)
		if err == nil {
			r.committed.Store(group, n)
		}
		return unlessRefusal(err, kerr.GroupMaxSizeReached)
	})
}

func (r *run) transactionalIDForEachJob() {
	count := r.units(r.plan.Transactions, transactionalIDBytes)
	r.jobs("new transactional id", count, func(c client, n int64) error {
		_, err := c.initProducer(new(fmt.Sprintf("%0*d", transactionalIDBytes, n)))
		return unlessRefusal(err, kerr.PolicyViolation)
	})
}

func unlessRefusal(err, refusal error) error {
	if errors.Is(err, refusal) {
		return nil
	}
	return err
}

// compaction writes distinct keys, and then those of the first batch again. That batch goes only
// when the cleaner has worked through all keys.
func (r *run) compaction() {
	c, batches := r.client(), r.units(r.plan.Cleaner, keysPerBatch*cleanerKeyBytes)
	r.once("compaction", func() error {
		records := make([]kmsg.Record, keysPerBatch)
		for n := range batches + 1 {
			for i := range records {
				records[i] = kmsg.Record{Key: fmt.Append(nil, n%batches, i), Value: []byte{}}
			}
			if _, err := c.produce("compacted", 1, batchOf(-1, -1, records...)); err != nil {
				return err
			}
		}
		for end := time.Now().Add(2 * loadPatience); time.Now().Before(end); time.Sleep(time.Second) {
			// A segment rolls only at an append.
			if _, err := c.produce("compacted", 1, batchOf(-1, -1, records[0])); err != nil {
				return err
			}
			if first, err := c.firstBatch("compacted", 0); err != nil || first.FirstOffset > 0 {
				return err
			}
		}
		return errors.New("the first batch is still there")
	})
}

func (r *run) browsers() {
	for range r.factor {
		r.repeat("console", 5*time.Second, func() error {
			status, err := get(r.HTTPAddress, "/console/topics", loadPatience)
			if err == nil && status != http.StatusOK && status != http.StatusServiceUnavailable {
				return fmt.Errorf("status %d", status)
			}
			return err
		})
	}
}

// leak opens connections until the listener's backlog is full, or they exceed the limit of files.
func (r *run) leak() {
	for range r.openFiles {
		conn, err := net.DialTimeout("tcp", r.Address, 3*time.Second)
		if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
			return
		}
		process.Must(r.t, err)
		r.connections = append(r.connections, conn)
	}
}
