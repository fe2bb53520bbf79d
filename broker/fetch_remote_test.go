package broker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/broker/served"
	"kaas/codec/batch"
	"kaas/internal/clock"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/remotelog"
	"kaas/meta/config"
)

// remoteBatch is a remotelog.Reader of a segment with one batch, whose download ends when the test says so.
type remoteBatch struct {
	file  *os.File
	batch batch.View
	done  chan struct{}
	end   func()
	err   error // set before end
	// endsInRead makes the download end before the read that misses has returned.
	endsInRead  bool
	reads, pins atomic.Int64
}

type downloadOf chan struct{}

func (downloadOf) Error() string           { return "downloading" }
func (d downloadOf) Done() <-chan struct{} { return d }

func (r *remoteBatch) Release() { r.pins.Add(-1) }

func (*remoteBatch) ReadFailed() {}

func (r *remoteBatch) Read(_ remotelog.Log, _ []remotelog.Segment, _, _ int64, maxBytes int, minOneBatch bool) (remotelog.Range, error) {
	defer r.reads.Add(1)
	select {
	case <-r.done:
	default:
		if r.endsInRead {
			r.end()
		}
		return remotelog.Range{}, downloadOf(r.done)
	}
	if r.err != nil || len(r.batch) > maxBytes && !minOneBatch {
		return remotelog.Range{More: true}, r.err
	}
	r.pins.Add(1)
	return remotelog.Range{FD: int(r.file.Fd()), Len: len(r.batch), NextOffset: r.batch.LastOffset() + 1, Pin: r}, nil
}

func (r *remoteBatch) ReadSince(log remotelog.Log, _ *remotelog.Segment, _, _ int64) (remotelog.Range, error) {
	return r.Read(log, nil, 0, 0, 0, true)
}

var remoteValue = strings.Repeat("r", 10_000)

// tieredBroker serves topic t. Offset 0 of partition 0 is remote, and partition 1 is empty.
func tieredBroker(t *testing.T, files vfs.FS, changes ...func(*config.Broker)) (*Broker, *remoteBatch) {
	t.Parallel()
	r := &remoteBatch{done: make(chan struct{})}
	r.end = sync.OnceFunc(func() { close(r.done) })
	b := newDataBrokerWith(t, logstore.Options{FS: files, Remote: r, RetentionCheckIntervalMs: 1, InitialDelayMs: 1}, testTopics{"t": 2}, changes...)
	put(t, b, "t", 0, remoteValue)
	r.batch = fetchNow(t, b, fetchSpec{version: 12, epoch: -1, topic: "t", partitions: map[int32]int64{0: 0}}).Topics[0].Partitions[0].RecordBatches
	path := filepath.Join(t.TempDir(), "block")
	testutil.Must(t, os.WriteFile(path, r.batch, 0o600))
	var err error
	r.file, err = os.Open(path)
	testutil.Must(t, err)
	t.Cleanup(func() {
		r.end()
		testutil.Must(t, r.file.Close())
		testutil.Await(t, "no block is pinned", func() bool { return r.pins.Load() == 0 })
	})

	log := b.Store.Get("t", 0)
	c := *log.Config()
	c.RemoteStorage, c.LocalRetentionMs, c.LocalRetentionBytes = true, 1, -1
	log.SetConfig(c)
	log.Tier.SetArchived([]remotelog.Segment{{
		EndOffset: 1, SizeBytes: int64(len(r.batch)), MaxTimestampMs: r.batch.MaxTimestamp(), LastHeaderSum: remotelog.HeaderSum(r.batch), Locator: "x",
	}})
	testutil.Await(t, "the eviction", func() bool { return log.Reader().IsRemote(0) })
	c.LocalRetentionMs = -1
	log.SetConfig(c)
	return b, r
}

func bothPartitions() fetchSpec {
	return fetchSpec{version: 12, maxWait: 600_000, minBytes: 1, epoch: -1, topic: "t", partitions: map[int32]int64{0: 0, 1: 0}}
}

// fetched returns the first letter of each value, or the error, by partition.
func fetched(t *testing.T, response *kmsg.FetchResponse) string {
	var all []string
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			got := fmt.Sprint(p.Partition, ":")
			values, _ := valuesOf(t, p.RecordBatches)
			for _, value := range values {
				got += value[:1]
			}
			if p.ErrorCode != 0 {
				got += kerr.TypedErrorForCode(p.ErrorCode).Message
			}
			all = append(all, got)
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func wantFetched(t *testing.T, request *kmsg.FetchRequest, sink *replySink, want string) *kmsg.FetchResponse {
	t.Helper()
	response := receive[*kmsg.FetchResponse](t, request, sink)
	if got := fetched(t, response); got != want {
		t.Errorf("fetched %q, want %q", got, want)
	}
	return response
}

func TestMissWaitsWhileOtherPartitionsAreAnswered(t *testing.T) {
	for _, isolation := range []int8{0, 1} {
		t.Run(fmt.Sprint("isolation ", isolation), func(t *testing.T) {
			b, remote := tieredBroker(t, nil)
			spec := bothPartitions()
			spec.isolation, spec.epoch = isolation, 0
			c := testConnection()
			request := fetchOf(t, b, spec)
			sink := send(t, b, c, request)
			put(t, b, "t", 1, "local")
			response := wantFetched(t, request, sink, "0: 1:l")

			// The session remembers the partition that waits.
			spec.session, spec.epoch, spec.partitions, spec.minBytes = response.SessionID, 1, map[int32]int64{1: 1}, 1<<20
			request = fetchOf(t, b, spec)
			sink = send(t, b, c, request)
			remote.end()
			wantFetched(t, request, sink, "0:r")
		})
	}
}

func TestMissDoesNotCountTowardsMinBytes(t *testing.T) {
	b, remote := tieredBroker(t, nil)
	put(t, b, "t", 1, "local")
	spec := bothPartitions()
	spec.minBytes = 5000
	request := fetchOf(t, b, spec)
	slices.Reverse(request.Topics[0].Partitions)
	sink := send(t, b, testConnection(), request)
	testutil.Await(t, "the fetch is parked", func() bool { return served.PartitionOf(b.Store.Get("t", 0)).Fetches.Len() == 1 })
	remote.end()
	wantFetched(t, request, sink, "0:r 1:l")
}

func TestDownloadThatEndsBeforeTheFetchIsParked(t *testing.T) {
	b, remote := tieredBroker(t, nil)
	remote.endsInRead = true
	request := fetchOf(t, b, bothPartitions())
	wantFetched(t, request, send(t, b, testConnection(), request), "0:r 1:")
}

func TestFetchWithoutAWaitWaitsForTheBucket(t *testing.T) {
	b, _ := tieredBroker(t, nil)
	spec := bothPartitions()
	spec.maxWait, spec.minBytes = 0, 0
	request, began := fetchOf(t, b, spec), time.Now()
	wantFetched(t, request, send(t, b, testConnection(), request), "0: 1:")
	if took := time.Since(began); took < clock.FromMillis(b.Config.CurrentRemoteFetchMaxWaitMs()) {
		t.Errorf("answered after %v", took)
	}
}

func TestFailedDownloadIsAStorageErrorOfItsPartition(t *testing.T) {
	b, remote := tieredBroker(t, nil)
	request := fetchOf(t, b, bothPartitions())
	sink := send(t, b, testConnection(), request)
	remote.err = remotelog.ErrUnreadable
	remote.end()
	wantFetched(t, request, sink, "0:KAFKA_STORAGE_ERROR 1:")
	put(t, b, "t", 1, "local")
	wantFetched(t, request, send(t, b, testConnection(), request), "0:KAFKA_STORAGE_ERROR 1:l")
}

func TestFullAnswerKeepsTheBlockWanted(t *testing.T) {
	b, remote := tieredBroker(t, nil)
	remote.end()
	put(t, b, "t", 1, "local")
	spec := bothPartitions()
	spec.maxBytes = 1
	request := fetchOf(t, b, spec)
	slices.Reverse(request.Topics[0].Partitions)
	wantFetched(t, request, send(t, b, testConnection(), request), "0: 1:l")
	if remote.reads.Load() == 0 {
		t.Error("the cache was not asked")
	}
}

func TestRemoteRecordsAreNotCopiedBesideANetworkVolume(t *testing.T) {
	memory := vfs.NewMem()
	t.Cleanup(func() { testutil.Must(t, memory.Close()) })
	b, remote := tieredBroker(t, &networkVolume{FS: memory})
	remote.end()
	for i, want := range []string{"0:r 1:", "0:r 1:l"} {
		if i == 1 {
			put(t, b, "t", 1, strings.Repeat("l", 10_000))
		}
		request := fetchOf(t, b, bothPartitions())
		sink := send(t, b, testConnection(), request)
		wantFetched(t, request, sink, want)
		if !slices.Equal(sink.cold, []bool{false}) {
			t.Errorf("%s: want one file range for sendfile, got %v", want, sink.cold)
		}
	}
}

func offsetRequest(timeoutMs int32, timestamps ...int64) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.Version, request.ReplicaID, request.TimeoutMillis = 11, -1, timeoutMs
	topic := kmsg.ListOffsetsRequestTopic{Topic: "t"}
	for i, timestamp := range timestamps {
		topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: int32(i), Timestamp: timestamp, CurrentLeaderEpoch: -1})
	}
	request.Topics = append(request.Topics, topic)
	return request
}

func wantOffsets(t *testing.T, request *kmsg.ListOffsetsRequest, sink *replySink, want string) {
	t.Helper()
	var got []string
	for _, p := range receive[*kmsg.ListOffsetsResponse](t, request, sink).Topics[0].Partitions {
		if err, failed := errors.AsType[*kerr.Error](kerr.ErrorForCode(p.ErrorCode)); failed {
			got = append(got, err.Message)
		} else {
			got = append(got, fmt.Sprint(p.Offset, "@", p.LeaderEpoch))
		}
	}
	if got := strings.Join(got, " "); got != want {
		t.Errorf("timestamp %d: got %q, want %q", request.Topics[0].Partitions[0].Timestamp, got, want)
	}
}

func TestListOffsetsOfTheTiers(t *testing.T) {
	b, _ := tieredBroker(t, nil)
	put(t, b, "t", 0, "local")
	for timestamp, want := range map[int64]string{
		timestampEarliest: "0@0 0@0", timestampEarliestLocal: "1@0 0@0", timestampLatestTiered: "0@0 -1@-1", timestampEarliestToUpload: "1@0 -1@-1",
	} {
		request := offsetRequest(0, timestamp, timestamp)
		wantOffsets(t, request, send(t, b, testConnection(), request), want)
	}
}

func TestLookupsThatWaitForTheBucketBlockNoOthers(t *testing.T) {
	b, remote := tieredBroker(t, nil)
	put(t, b, "t", 1, "local")
	waiting := offsetRequest(600_000, 1, 1)
	var sinks []*replySink
	for range 2 * (fetchColdWorkers + remoteLookupWorkers) {
		sinks = append(sinks, send(t, b, testConnection(), waiting))
	}
	request := offsetRequest(1, timestampMax, 1)
	wantOffsets(t, request, send(t, b, testConnection(), request), "REQUEST_TIMED_OUT 0@0")
	request = offsetRequest(600_000, remote.batch.MaxTimestamp()+1)
	wantOffsets(t, request, send(t, b, testConnection(), request), "-1@-1")
	remote.end()
	for _, sink := range sinks {
		wantOffsets(t, waiting, sink, "0@0 0@0")
	}
}

func TestStopAnswersWhatWaitsForTheBucket(t *testing.T) {
	b, remote := tieredBroker(t, nil)
	fetch, lookup := fetchOf(t, b, bothPartitions()), offsetRequest(600_000, 1)
	fetchSink, lookupSink := send(t, b, testConnection(), fetch), send(t, b, testConnection(), lookup)
	testutil.Await(t, "both have missed", func() bool { return remote.reads.Load() >= 2 })
	b.data.answerParked()
	wantFetched(t, fetch, fetchSink, "0: 1:")
	wantOffsets(t, lookup, lookupSink, "REQUEST_TIMED_OUT")
}

func (*remoteBatch) Confirm(_ remotelog.Log, segments []remotelog.Segment, done func([]remotelog.Segment)) {
	done(segments)
}
