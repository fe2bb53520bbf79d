package mirror

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/crc32c"
	"kaas/internal/parallel"
)

// One connection carries at most the source's send buffer in each round trip: about 4 MiB with
// Linux's defaults, and 200 KiB with Kafka's. A fetch cannot be sent before the last response has
// given its offsets, so the connection is also idle for one round trip of each fetch. Nothing on this
// side can change either. So the partitions of a distant broker are divided between several fetchers,
// each with its own connection, as with Kafka's num.replica.fetchers.
//
// That happens at the first large response, so a copy with little traffic keeps one connection and
// one fetch session for each broker. It is not undone, and a partition always has the same fetcher,
// because a change of the connection costs a comparison of the partition's last batch.

const (
	// distantFetchers is how many fetchers a distant, busy broker of the source gets.
	distantFetchers = 4
	// distantRoundTrip is the least round trip of a distant source.
	distantRoundTrip = 5 * time.Millisecond
	// A fetcher is busy while its responses have at least busyResponseBytes.
	busyResponseBytes = 256 << 10
)

// roundTrip is the shortest time in which the source has answered. Unlike the kernel's figure, it
// includes the way behind a proxy.
type roundTrip struct{ shortest atomic.Int64 }

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (r *roundTrip) OnBrokerE2E(_ kgo.BrokerMetadata, _ int16, result kgo.BrokerE2E) {
	if result.Err() != nil {
		return
	}
	took := int64(result.DurationE2E())
	for {
		known := r.shortest.Load()
		if known != 0 && known <= took || r.shortest.CompareAndSwap(known, took) {
			return
		}
	}
}

// duration is 0 before the first response.
func (r *roundTrip) duration() time.Duration { return time.Duration(r.shortest.Load()) }

// fetcherID names one fetcher of a broker of the source.
type fetcherID struct {
	node int32
	// Number 0 uses the watcher's client. Each other has a client of its own, because a client has
	// only one connection for the fetches from a broker.
	number int
	// address is empty for number 0. The other clients never ask for metadata, so they reach only
	// the cluster that the watcher has checked. A broker with a new address gets new fetchers.
	address string
}

// fetcherFor returns the fetcher of a partition, whose leader has the given node id and address.
// +checklocks:w.routesMu
func (w *watcher) fetcherFor(r route, node int32, address string) fetcherID {
	if !w.divided[node] || address == "" {
		return fetcherID{node: node}
	}
	first := crc32c.Sum([]byte(r.log.Topic))
	number := int((first + uint32(r.log.ID)) % distantFetchers)
	if number == 0 {
		return fetcherID{node: node}
	}
	return fetcherID{node, number, address}
}

// noteResponse records whether a fetcher is busy, and divides its broker's partitions if that helps.
func (w *watcher) noteResponse(id fetcherID, sizeBytes int) {
	w.routesMu.Lock()
	defer w.routesMu.Unlock()
	if sizeBytes < busyResponseBytes {
		delete(w.busy, id)
		return
	}
	w.busy[id] = true
	took := w.source.roundTrip.duration()
	if _, decided := w.divided[id.node]; decided || len(w.routes[id]) < 2 || took < distantRoundTrip {
		return
	}
	w.divided[id.node] = true
	w.o.Logger.Info("a broker of the source is distant; fetching from it over several connections",
		"broker", id.node, "round_trip", took, "connections", distantFetchers)
	parallel.Signal(w.wakeWatcher)
}

// fairBytes is the size of a response with which no fetcher has to wait for memory. The brokers of
// the source have equal parts. Only busy fetchers count in a broker's part, so that one partition
// with a backlog has all of it.
func (w *watcher) fairBytes(id fetcherID) int32 {
	w.routesMu.Lock()
	defer w.routesMu.Unlock()
	sharing := 1
	for other := range w.busy {
		if other.node == id.node && other != id {
			sharing++
		}
	}
	eachBytes := w.source.memory.from.LimitBytes() / int64(max(w.leaders, 1)*sharing)
	return int32(min(max(eachBytes-minFetchBytes, minFetchBytes), maxFetchBytes))
}

// connectFetcher returns a client for a fetcher whose number is not 0. Without one, it ends the
// fetcher, gives its partitions back to number 0, and returns nil.
func (w *watcher) connectFetcher(ctx context.Context, id fetcherID) *source {
	own := &source{
		address: w.source.address, file: w.source.file, memory: w.source.memory,
		seeds: []string{id.address}, seedNode: &id.node,
	}
	// The watcher replaces all clients if one is stuck in a throttle time.
	err := own.connect(ctx, kgo.WithHooks(&w.source.throttles))
	if err == nil {
		return own
	}
	w.o.Logger.Warn("cannot fetch from a broker of the source over several connections",
		"broker", id.node, "error", err)
	w.routesMu.Lock()
	defer w.routesMu.Unlock()
	w.divided[id.node] = false
	delete(w.routes, id)
	parallel.Signal(w.wakeWatcher)
	return nil
}
