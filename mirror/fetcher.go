package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/internal/parallel"
)

const (
	// A response has up to maxFetchBytes, or else one batch. The size is halved after each failed
	// request, down to minFetchBytes, so that a slow link still gets one through in time.
	maxFetchBytes = 8 << 20
	minFetchBytes = 16 << 10
	// fetchWait is how long the source holds a request when it has no records.
	fetchWait = 500 * time.Millisecond
	// A fetcher that has caught up lets records gather for gatherTime, and gatherPerPartition for
	// each partition, because both sides look at them all for each request. The round trip counts
	// as part of that time.
	gatherTime         = 20 * time.Millisecond
	gatherPerPartition = 20 * time.Microsecond
	// idleTime is the pause of a fetcher whose partitions all wait for a retry.
	idleTime = 50 * time.Millisecond
)

// fetcher copies partitions that one broker of the source leads, with one request at a time.
type fetcher struct {
	*watcher
	fetcherID
	// source is the watcher's, or the fetcher's own.
	source     *source
	limitBytes int32
	sizeBytes  int32
	// turn is the index of the partition that comes first. The source fills a response in the order
	// of the request, so the next one begins behind the last partition that got records.
	turn int

	session session
	// throttledUntil is when the source allows the next fetch, and endsAsked the time of askEnds.
	throttledUntil, endsAsked time.Time
}

func newFetcher(w *watcher, id fetcherID, s *source) *fetcher {
	limit := int64(maxFetchBytes)
	if rate := w.o.Config.MirrorMaxBytesPerSecond; rate > 0 {
		limit = min(limit, max(rate/8, minFetchBytes))
	}
	return &fetcher{
		watcher: w, fetcherID: id, source: s, limitBytes: int32(limit), sizeBytes: int32(limit),
	}
}

func (f *fetcher) run(ctx context.Context) {
	for {
		routes := f.routesOf(f.fetcherID)
		if len(routes) == 0 || !clock.Sleep(ctx, f.fetch(ctx, routes)) || !f.awaitQuota(ctx) {
			return
		}
	}
}

// fetch sends one request and applies its response. It returns the pause before the next.
func (f *fetcher) fetch(ctx context.Context, routes []route) time.Duration {
	sent, before := time.Now(), f.source.connectionTo(f.node)
	var positions []*position
	for i := range routes {
		index := (f.turn + i) % len(routes)
		if r := routes[index]; r.copying() && !sent.Before(r.progress().retryAt) {
			positions = append(positions, newPosition(r, index, sent, before))
		}
	}
	if len(positions) == 0 {
		return idleTime
	}
	contain.Point("mirror.fetch", f.source.address)
	defer f.source.intake.release(f.node)
	f.sizeBytes = min(f.sizeBytes, f.fairBytes(f.fetcherID))
	request := newFetchRequest(positions, f.sizeBytes)
	request.MinBytes, request.MaxWaitMillis = 1, int32(fetchWait.Milliseconds())
	f.session.fill(request, positions, f.limitBytes)
	response, err := f.send(ctx, request)
	if err != nil {
		f.session.reset()
		if request.SessionEpoch > newSessionEpoch && isSessionError(err) {
			return gatherTime
		}
		if errors.Is(err, errResponseTooLarge) && f.haltOversized(ctx, positions) {
			return 0
		}
		f.failAll(ctx, positions, f.source.explainBroker(f.node, err))
		return 0
	}
	f.session.advance(response.SessionID)
	if withheld(response) {
		return 0
	}
	on := f.source.connectionTo(f.node)
	receivedBytes := match(positions, response)
	f.copiedBytes.Add(int64(receivedBytes))
	f.noteResponse(f.fetcherID, receivedBytes)
	f.session.complete(positions)

	f.findLogStarts(ctx, positions, on)
	f.findCompactions(ctx, positions)
	f.findWitnesses(ctx, positions, response.Version < fetchWithTopicIDs)
	more := f.apply(positions, on)
	if err := f.throttle.Wait(ctx, receivedBytes); err != nil || more {
		return 0 // the error is that of ctx
	}
	gather := gatherTime + time.Duration(len(positions))*gatherPerPartition
	return max(gather-f.watcher.source.roundTrip.duration(), 0)
}

// send notes the response's throttle time, and adapts the size of the next one.
func (f *fetcher) send(ctx context.Context, request *fetchRequest) (*kmsg.FetchResponse, error) {
	received, err := f.source.broker(f.node).Request(ctx, request)
	response, _ := received.(*kmsg.FetchResponse)
	if err == nil {
		if throttleMs, afterResponse := response.Throttle(); afterResponse {
			f.throttledUntil = time.Now().Add(clock.FromMillis(throttleMs))
		}
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil || withheld(response) {
		f.sizeBytes = max(f.sizeBytes/2, minFetchBytes)
	} else {
		f.sizeBytes = min(f.sizeBytes*2, f.limitBytes)
	}
	return response, err
}

// apply reports whether a partition has made progress and has more to copy.
func (f *fetcher) apply(positions []*position, on connection) (more bool) {
	for _, at := range positions {
		epoch := at.log.LeaderEpoch()
		t := at.apply(on)
		if at.log.LeaderEpoch() != epoch {
			f.o.EpochsRaised()
		}
		if t != (trouble{}) {
			at.fetchFailed(t)
			if at.got != nil && at.got.ErrorCode != 0 && at.progress().failures <= quickRetries {
				parallel.Signal(f.wakeWatcher) // the leader may have moved
			}
			continue
		}
		if len(at.got.RecordBatches) > 0 {
			f.turn = at.index + 1
		}
		end := at.log.LogEndOffset()
		more = more || end > at.end && end < at.got.HighWatermark
		if at.startIsBehind() {
			f.Wake()
		}
	}
	return more
}

// quickRetries is how many failures of a partition in a row get new metadata at once.
const quickRetries = 8

func (f *fetcher) failAll(ctx context.Context, positions []*position, t trouble) {
	if ctx.Err() != nil {
		return
	}
	for _, at := range positions {
		at.fetchFailed(t)
		at.update(func(k *progress) { k.unreachable, k.steady = true, false })
	}
	parallel.Signal(f.wakeWatcher)
}
