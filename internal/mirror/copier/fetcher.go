package copier

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/base/pace"
)

const (
	// A response has up to maxFetchBytes, or else one batch. The size is halved after each failed
	// request, down to minFetchBytes, so that a slow link still gets one through in time.
	maxFetchBytes = 8 << 20
	minFetchBytes = 16 << 10
	// fetchWait is how long the source holds a request when it has no records.
	fetchWait = 500 * time.Millisecond
	// A fetcher that has caught up lets records gather for gatherTime, and gatherPerPartition for
	// each partition, because each request and response lists them all.
	gatherTime         = 20 * time.Millisecond
	gatherPerPartition = 20 * time.Microsecond
	// idleTime is the pause of a fetcher whose partitions all wait for a retry.
	idleTime = 50 * time.Millisecond

	fetchWithTopicIDs = 13
)

// fetcher copies the partitions that one broker of the source leads, with one request at a time.
type fetcher struct {
	*watcher
	node       int32
	limitBytes int32
	sizeBytes  int32
	// turn is the index of the partition that comes first. The source fills a response in the order
	// of the request, so the next one begins behind the last partition that got records.
	turn int
}

func newFetcher(w *watcher, node int32) *fetcher {
	limit := int64(maxFetchBytes)
	if rate := w.o.Config.MirrorMaxBytesPerSecond; rate > 0 {
		limit = min(limit, max(rate/8, minFetchBytes))
	}
	return &fetcher{watcher: w, node: node, limitBytes: int32(limit), sizeBytes: int32(limit)}
}

func (f *fetcher) run(ctx context.Context) {
	for {
		routes := f.routesOf(f.node)
		if len(routes) == 0 || !pace.Sleep(ctx, f.fetch(ctx, routes)) {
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
	response, err := f.request(positions).RequestWith(ctx, f.source.client.Broker(int(f.node)))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		f.sizeBytes = max(f.sizeBytes/2, minFetchBytes)
		f.failAll(ctx, positions, f.source.explainBroker(f.node, err))
		return 0
	}
	f.sizeBytes = min(f.sizeBytes*2, f.limitBytes)

	receivedBytes := match(positions, response)
	f.copiedBytes.Add(int64(receivedBytes))
	more := f.apply(ctx, positions)
	if err := f.throttle.Wait(ctx, receivedBytes); err != nil || more {
		return 0 // the error is that of ctx
	}
	return gatherTime + time.Duration(len(positions))*gatherPerPartition
}

func (f *fetcher) request(positions []*position) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis = int32(fetchWait.Milliseconds())
	request.MinBytes, request.MaxBytes = 1, f.sizeBytes
	for _, at := range positions {
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != at.log.Topic() {
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: at.log.Topic(), TopicID: at.topicID})
		}
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.CurrentLeaderEpoch = at.log.ID(), at.leaderEpoch
		asked.FetchOffset, asked.LastFetchedEpoch = at.offset, at.lastEpoch
		asked.PartitionMaxBytes = f.sizeBytes
		if at.last != nil {
			asked.PartitionMaxBytes = int32(at.last.SizeBytes())
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, asked)
	}
	return request
}

// match gives each position its part of the response, and returns the size of all batches.
func match(positions []*position, response *kmsg.FetchResponse) (sizeBytes int) {
	type key struct {
		topic string
		id    [16]byte
		index int32
	}
	keyOf := func(topic string, id [16]byte, index int32) key {
		if response.Version >= fetchWithTopicIDs {
			return key{id: id, index: index}
		}
		return key{topic: topic, index: index}
	}
	parts := make(map[key]*kmsg.FetchResponseTopicPartition, len(positions))
	for _, t := range response.Topics {
		for i := range t.Partitions {
			parts[keyOf(t.Topic, t.TopicID, t.Partitions[i].Partition)] = &t.Partitions[i]
			sizeBytes += len(t.Partitions[i].RecordBatches)
		}
	}
	for _, at := range positions {
		at.got = parts[keyOf(at.log.Topic(), at.topicID, at.log.ID())]
	}
	return sizeBytes
}

// apply reports whether a partition has made progress and has more to copy.
func (f *fetcher) apply(ctx context.Context, positions []*position) (more bool) {
	f.findLogStarts(ctx, positions)
	connection := f.source.connectionTo(f.node)
	for _, at := range positions {
		epoch := at.log.LeaderEpoch()
		t := at.apply(connection)
		if at.log.LeaderEpoch() != epoch {
			f.o.EpochsRaised()
		}
		if t != (trouble{}) {
			at.fetchFailed(t)
			if at.got != nil && at.got.ErrorCode != 0 && at.progress().failures <= quickRetries {
				signal(f.wakeWatcher) // the leader may have moved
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
	}
	signal(f.wakeWatcher)
}

// findLogStarts asks for the source's log starts of the partitions that got OFFSET_OUT_OF_RANGE,
// since that response does not say at which end. Either case has lasting effects, and ListOffsets
// names topics without their ids. So it then checks that the source is still the same.
func (f *fetcher) findLogStarts(ctx context.Context, positions []*position) {
	outside := slices.DeleteFunc(slices.Clone(positions), func(at *position) bool {
		return at.got == nil || at.got.ErrorCode != kerr.OffsetOutOfRange.Code
	})
	if len(outside) == 0 {
		return
	}
	var routes []route
	var topics []string
	for _, at := range outside {
		routes, topics = append(routes, at.route), append(topics, at.log.Topic())
	}
	slices.Sort(topics)
	var described sourceMetadata
	starts, err := f.source.listOffsets(ctx, f.node, routes, timestampEarliest)
	if err == nil {
		described, err = f.source.metadata(ctx, slices.Compact(topics))
	}
	for _, at := range outside {
		start, listed := starts[at.key()]
		at.got.LogStartOffset = start
		switch {
		case err != nil:
			at.noStart = f.source.explainBroker(f.node, err)
		case !listed:
			at.noStart = waiting("the source does not tell its log start")
		default:
			_, at.noStart = f.locate(at.partition, described)
		}
	}
}
