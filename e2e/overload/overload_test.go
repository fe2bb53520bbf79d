//go:build overload

package overload

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
)

type size struct {
	limitMiB int64
	// factor is how many times its share each load asks for.
	factor     int64
	wideTopics int64
	openFiles  int
	eventLoops int // 0: the default
	// returning is the number of returningProducers. The open files leave room for them.
	returning int
}

var emulated = flag.Bool("emulated", false, "size TestAllLoadsAtOnce for an emulated processor")

func TestAllLoadsAtOnce(t *testing.T) {
	short := []size{{128, 4, 2, 4800, 0, 500}}
	full := []size{{256, 10, 8, 16_000, 0, 800}, {1024, 10, 10, 20_000, 64, 0}}
	sizes := testutil.Size(short, full)
	if *emulated {
		// The sockets get their full load. Filling the shares of state would take too long.
		sizes = []size{{256, 1, 1, 6000, 0, 800}}
	}
	for _, s := range sizes {
		t.Run(fmt.Sprint(s.limitMiB, "MiB"), func(t *testing.T) {
			if s.eventLoops > 0 {
				t.Setenv("GOMAXPROCS", fmt.Sprint(s.eventLoops+2))
			}
			r := newRun(t, s)
			if s.eventLoops > 0 && !strings.Contains(r.LatestLog(), fmt.Sprintf(`"eventLoops":%d,`, s.eventLoops)) {
				t.Fatalf("the broker does not run %d event loops", s.eventLoops)
			}
			r.schemaClients()
			b := r.newBystander()
			idleBytes := r.cgroup.ChargedBytes()
			r.addAllLoads()
			r.overload(b)
			if !*emulated { // that size is about the peak alone
				r.checkPressure()
				r.checkMemoryReturns(idleBytes)
			}
			r.Kill()
			r.Start()
			r.checkStored(b)
		})
	}
}

// run is one broker and its loads.
type run struct {
	*container
	size
	plan              budget.Budget
	begin, end        chan struct{}
	finite, repeating sync.WaitGroup
	connections       []io.Closer
	failedLoads       sync.Map

	// What the broker has acknowledged.
	slowBatches atomic.Int64
	producers   int64
	committed   sync.Map
}

func newRun(t *testing.T, s size) *run {
	r := &run{size: s, begin: make(chan struct{}), end: make(chan struct{})}
	r.container = startContainer(t, s.limitMiB<<20, s.openFiles)
	r.plan = budget.New(s.limitMiB << 20)
	r.prepare()
	return r
}

// units returns how many of a thing take the share's planned size factor times. The loads
// together then ask for a multiple of the pool.
func (r *run) units(share *budget.Share, unitBytes int64) int64 {
	count := r.factor*share.PlannedBytes()/unitBytes + 1
	r.t.Logf("%s: %d units of %d bytes", share.Usage().Name, count, unitBytes)
	return count
}

// failed reports the first error of each load.
func (r *run) failed(load string, err error) bool {
	if err == nil {
		return false
	}
	if _, reported := r.failedLoads.LoadOrStore(load, true); !reported {
		r.t.Errorf("%s: %v", load, err)
	}
	return true
}

// once adds work that starts with all other loads. The run lasts until it is done.
func (r *run) once(load string, work func() error) {
	r.finite.Go(func() {
		<-r.begin
		r.failed(load, work())
	})
}

// repeat adds work that starts with all other loads, and is repeated as long as the run lasts.
func (r *run) repeat(load string, pause time.Duration, work func() error) {
	r.repeating.Go(func() {
		<-r.begin
		for !r.failed(load, unlessLateHeader(work())) {
			select {
			case <-r.end:
				return
			case <-time.After(stretched(max(pause, time.Millisecond))):
			}
		}
	})
}

// unlessLateHeader excuses a closed HTTP connection on an emulated processor. A client there can take
// longer to send its header than the broker waits for it.
func unlessLateHeader(err error) error {
	if failure, ok := errors.AsType[*url.Error](err); ok && *emulated && !failure.Timeout() {
		return nil
	}
	return err
}

func (r *run) admin() *kadm.Client {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(r.Address))
	process.Must(r.t, err)
	r.t.Cleanup(admin.Close)
	admin.SetTimeoutMillis(60_000)
	return admin
}

func (r *run) prepare() {
	admin := r.admin()
	create := func(topic string, partitions int32, configs map[string]*string) {
		_, err := admin.CreateTopic(r.t.Context(), partitions, 1, configs, topic)
		process.Must(r.t, err)
	}
	// The bystander's segments roll, which needs descriptors.
	create(bystanderName, 1, map[string]*string{"segment.bytes": new("1048576")})
	create("slow", 1, nil)
	create("jobs", jobPartitions, nil)
	create("compacted", 1, map[string]*string{
		"cleanup.policy":            new("compact"),
		"min.cleanable.dirty.ratio": new("0"),
		"segment.ms":                new(fmt.Sprint(r.factor * 3000)),
	})
	for i := range r.wideTopics {
		create(fmt.Sprint("wide-", i), widePartitions, nil)
	}
	r.findCoordinator(admin.FindGroupCoordinators)
	r.findCoordinator(admin.FindTxnCoordinators)
	r.awaitCoordinators(admin)
}

// findCoordinator makes the broker create a coordinator's topic. It retries as clients do.
func (r *run) findCoordinator(find func(context.Context, ...string) kadm.FindCoordinatorResponses) {
	process.Eventually(r.t, "a coordinator is available", func() bool {
		err := find(r.t.Context(), bystanderName).Error()
		if errors.Is(err, kerr.CoordinatorNotAvailable) {
			return false
		}
		process.Must(r.t, err)
		return true
	})
}

func (r *run) awaitCoordinators(admin *kadm.Client) {
	process.Eventually(r.t, "the load of all shards", func() bool {
		_, groupsErr := admin.ListGroups(r.t.Context())
		_, err := admin.ListTransactions(r.t.Context(), nil, []string{"Ongoing"})
		return groupsErr == nil && err == nil
	})
}

func (r *run) addAllLoads() {
	r.slowProducers()
	r.metadataClients()
	r.idleConsumers()
	r.producerForEachJob()
	r.groupForEachJob()
	r.transactionalIDForEachJob()
	r.compaction()
	r.browsers()
	r.returningProducers()
	r.leak()
}

// overload runs the loads that were added, beside the bystander.
func (r *run) overload(b *bystander) {
	r.repeat("bystander", 20*time.Millisecond, b.round)
	r.startProbe()
	var peakBytes, anonymousBytes, socketBytes int64
	r.repeat("memory", 100*time.Millisecond, func() error {
		peakBytes = max(peakBytes, r.cgroup.ChargedBytes())
		anonymousBytes = max(anonymousBytes, r.cgroup.AnonymousBytes())
		socketBytes = max(socketBytes, r.cgroup.SocketBytes())
		return nil
	})

	started := time.Now()
	close(r.begin)
	for _, offset := range []time.Duration{15 * time.Minute, -15 * time.Minute, 0} {
		time.Sleep(3 * time.Second)
		r.setClock(offset)
	}
	r.finite.Wait()
	close(r.end)
	r.repeating.Wait()
	r.t.Logf("%.0f s with %d connections: at most %d MiB; the bystander's slowest of %d rounds took %v",
		time.Since(started).Seconds(), len(r.connections), peakBytes>>20, b.acked, b.slowest)
	r.t.Logf("the process held at most %d MiB, and sockets %d MiB", anonymousBytes>>20, socketBytes>>20)
	if peakBytes > r.limitMiB<<20 {
		r.t.Error("heap, kernel and sockets together exceed the limit")
	}
	for _, conn := range r.connections {
		process.Must(r.t, conn.Close())
	}
	r.mustRun()
}

// checkPressure fails if a load was too small to fill its share.
func (r *run) checkPressure() {
	for share, figure := range map[string]string{
		"requests":     "waits_total",
		"sessions":     "refusals_total",
		"groups":       "refusals_total",
		"transactions": "refusals_total",
	} {
		if r.share(share, figure) == 0 {
			r.t.Errorf("the share %s was never full", share)
		}
	}
	// The producers fit only because the idle ones are packed.
	unpackedBytes := r.producers * jobPartitions * 384
	if used := r.share("producers", "used_bytes"); used >= unpackedBytes {
		r.t.Errorf("the share producers was never full: it has %d bytes", used)
	}
	if forgotten := r.share("producers", "evictions_total"); forgotten > 0 {
		r.t.Errorf("%d producers were forgotten while they could retry", forgotten)
	}
	if r.metric("kaas_connections_delayed_total") == 0 {
		r.t.Error("the leak never reached the limit of connections")
	}
}

// checkMemoryReturns allows for the state that the broker must keep.
func (r *run) checkMemoryReturns(idleBytes int64) {
	for _, share := range []string{"requests", "responses", "cleaner"} {
		process.Eventually(r.t, "an empty share "+share, func() bool {
			return r.share(share, "used_bytes") == 0
		})
	}
	var keptBytes int64
	for _, share := range []string{"sessions", "producers", "groups", "transactions"} {
		used := r.share(share, "used_bytes")
		if limit := r.share(share, "limit_bytes"); used > limit {
			r.t.Errorf("the share %s has %d of %d bytes", share, used, limit)
		}
		keptBytes += used
	}
	defer func() {
		r.t.Logf("%d MiB before and %d MiB afterwards, with %d MiB of new state",
			idleBytes>>20, r.cgroup.ChargedBytes()>>20, keptBytes>>20)
	}()
	fragmentationBytes := r.limitMiB << 20 / 10
	process.Eventually(r.t, "the return of memory", func() bool {
		return r.cgroup.ChargedBytes() <= idleBytes+keptBytes+fragmentationBytes
	})
}

// checkStored compares what the broker has with what it acknowledged.
func (r *run) checkStored(b *bystander) {
	admin := r.admin()
	r.awaitCoordinators(admin)
	for topic, want := range map[string]int64{
		bystanderName: b.acked, "slow": r.slowBatches.Load(), "jobs": r.producers,
	} {
		ends, err := admin.ListEndOffsets(r.t.Context(), topic)
		process.Must(r.t, err)
		if got := ends[topic][0]; got.Err != nil || got.Offset != want {
			r.t.Errorf("%s ends at %d, want %d: %v", topic, got.Offset, want, got.Err)
		}
	}
	r.committed.Store(bystanderName, b.acked)
	for group, want := range r.committed.Range {
		offsets, err := admin.FetchOffsets(r.t.Context(), group.(string))
		process.Must(r.t, err)
		if got := offsets[bystanderName][0].At; got != want {
			r.t.Fatalf("the group %s has offset %d, want %d", group, got, want)
		}
	}
	r.mustRun()
}
