package broker

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord"
	"kaas/coord/share"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/config"
)

// coordinatorWrites each store something under a key, and return the error code.
var coordinatorWrites = map[string]func(tb *testBroker, key string) int16{
	"group": func(tb *testBroker, key string) int16 {
		return commitCode(tb.t, tb.Broker, commitRequest(tb.Broker, 8, key, "t", 0, 7))
	},
	"transaction": func(tb *testBroker, key string) int16 {
		request := versioned(kmsg.NewPtrInitProducerIDRequest(), 4)
		request.TransactionalID, request.TransactionTimeoutMillis = &key, 60_000
		return call[*kmsg.InitProducerIDResponse](tb.t, tb.Broker, testSession(), request).ErrorCode
	},
	"share": func(tb *testBroker, key string) int16 {
		result := make(chan *kerr.Error, 1)
		partition := share.Key{Group: key, TopicID: servedID(tb.Broker, "t")}
		tb.coordinators.ShareState().Initialize(partition, 1, 7, func(err *kerr.Error) { result <- err })
		if err := <-result; err != nil {
			return err.Code
		}
		return 0
	},
}

// startCoordinatingBroker has two shards of each coordinator.
func startCoordinatingBroker(t *testing.T, memory *budget.Budget) *testBroker {
	resources := newMemoryResources()
	topics := []string{"t", meta.ConsumerOffsetsTopic, meta.TransactionStateTopic, meta.ShareGroupStateTopic}
	for i, name := range topics {
		resources.put(name, byte(i+1), 2)
	}
	return startBroker(t, func(c *config.Broker, o *Options) {
		c.ShareCoordinatorWriteTimeoutMs = 200
		o.Resources, o.TopicCreator, o.Memory = resources, noCreator{}, memory
	})
}

func TestCoordinatorsContainPanics(t *testing.T) {
	t.Parallel()
	for kind, write := range coordinatorWrites {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			shared := budget.NewShare("coordinators", 1<<30)
			tb := startCoordinatingBroker(t, &budget.Budget{Groups: shared, Transactions: shared})
			point := "coordinator replay"
			if kind == "share" {
				point = "share state replay"
			}
			shardOf := func(key string) int32 {
				if kind == "share" {
					key = share.Key{Group: key, TopicID: servedID(tb.Broker, "t")}.String()
				}
				return coord.PartitionFor(key, 2)
			}
			bad, other := t.Name(), t.Name()
			for shardOf(other) == shardOf(bad) {
				other += "1"
			}
			works := func(key string) {
				t.Helper()
				testutil.Eventually(t, func() error { return kerr.ErrorForCode(write(tb, key)) })
			}
			fails := func() {
				t.Helper()
				if err := kerr.ErrorForCode(write(tb, bad)); !kerr.IsRetriable(err) {
					t.Errorf("got %v, want a retriable error", err)
				}
			}
			works(bad)
			works(other)
			usedBytes := shared.UsedBytes()

			stop := contain.Inject("coordinator request", bad)
			fails()
			stop()
			works(bad)

			stop = contain.Inject(point, bad)
			defer stop()
			fails()
			tb.restart()
			works(other)
			fails()
			stop()
			works(bad)
			if got := shared.UsedBytes(); got != usedBytes || got == 0 {
				t.Errorf("%d bytes are counted after the reloads, and %d were before", got, usedBytes)
			}
			tb.shutdown()
			if got := shared.UsedBytes(); got != 0 {
				t.Errorf("%d bytes are counted after the stop", got)
			}
		})
	}
}

func TestCoordinatorsRefuseNewKeysAcrossRestarts(t *testing.T) {
	t.Parallel()
	for kind, write := range coordinatorWrites {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			share := budget.NewShare("coordinators", 5<<10)
			tb := startCoordinatingBroker(t, &budget.Budget{Groups: share, Transactions: share})
			job := func(i int) (err error) {
				testutil.Await(t, "the shards are loaded", func() bool {
					err = kerr.ErrorForCode(write(tb, fmt.Sprint("job-", i)))
					return !kerr.IsRetriable(err)
				})
				return err
			}
			jobs := 0
			for jobs < 100 && job(jobs) == nil {
				jobs++
			}
			if usage := share.Usage(); jobs == 0 || usage.Refusals == 0 || share.FreeBytes() < 0 {
				t.Fatalf("after %d jobs: %+v", jobs, usage)
			}
			tb.restart()
			for i := range jobs {
				testutil.Must(t, job(i))
			}
			refusals := share.Usage().Refusals
			if err := job(jobs); err == nil || share.Usage().Refusals == refusals {
				t.Errorf("after the restart a new key is not refused for memory: %v", err)
			}
		})
	}
}
