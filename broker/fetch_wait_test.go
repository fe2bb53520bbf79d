package broker

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// idleFetch waits for ten minutes at the start of an empty partition.
func idleFetch(t *testing.T, b *Broker, minBytes int32) *kmsg.FetchRequest {
	return fetchOf(t, b, fetchSpec{version: 12, topic: "t", partitions: map[int32]int64{0: 0},
		epoch: -1, minBytes: minBytes, maxWait: 600_000})
}

func lookupOf(partition int32, timestamp int64) *kmsg.ListOffsetsRequest {
	return listOffsetsOf(7, "t", offsetQuery{partition, timestamp, -1})
}

func TestOffsetLookupEndsAParkedFetch(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 2})
	c := dialRaw(t, serve(t, b, b.Logger))
	lookups := []kmsg.Request{lookupOf(1, timestampLatest), &kmsg.OffsetForLeaderEpochRequest{Version: 4}}
	for _, lookup := range lookups {
		fetch := idleFetch(t, b, 1)
		c.sendAll(fetch, lookup)
		c.mustFetch(fetch, 0)
		c.receive(lookup, 1)
	}

	fetch := idleFetch(t, b, 2)
	c.sendAll(fetch, lookups[0], produceOne(t, b, 9, -1, "t", 0, testBatch("later")))
	c.mustFetch(fetch, 0, "later")
}

func TestFetchWaitsBrieflyBesideUnreadRecords(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 2})
	put(t, b, "t", 1, "a")
	put(t, b, "t", 1, "b")
	fetch := func(partition int32, offset int64, partitionMax, maxWaitMs int32) kmsg.Request {
		return fetchOf(t, b, fetchSpec{version: 12, topic: "t", partitions: map[int32]int64{partition: offset},
			epoch: -1, partitionMax: partitionMax, minBytes: 1, maxWait: maxWaitMs})
	}
	start, idle := lookupOf(1, timestampEarliest), fetch(0, 0, 0, 1000)
	for name, test := range map[string]struct {
		requests []kmsg.Request
		nextWait time.Duration
	}{
		"the start offset":        {[]kmsg.Request{start, idle}, 2 * firstShortWait},
		"an offset by time":       {[]kmsg.Request{lookupOf(1, 0), idle}, 2 * firstShortWait},
		"a part of the log":       {[]kmsg.Request{fetch(1, 0, 1, 0), idle, idle}, 4 * firstShortWait},
		"the end offset":          {[]kmsg.Request{lookupOf(1, timestampLatest)}, time.Second},
		"the whole log":           {[]kmsg.Request{start, fetch(1, 0, 0, 0)}, time.Second},
		"a wait at the log's end": {[]kmsg.Request{start, fetch(1, 2, 0, 50)}, time.Second},
	} {
		c := testConnection()
		for _, request := range test.requests {
			waitFor(t, send(t, b, c, request))
		}
		if wait := c.unread.limitWait(time.Second); wait != test.nextWait {
			t.Errorf("after %s the next fetch waits for %v, want %v", name, wait, test.nextWait)
		}
	}
}

func TestShortWaitsEnd(t *testing.T) {
	t.Parallel()
	var unread unreadPartition
	unread.set("t", 0)
	var waitsMs []int64
	for range 8 {
		waitsMs = append(waitsMs, unread.limitWait(500*time.Millisecond).Milliseconds())
	}
	if want := []int64{10, 20, 40, 80, 160, 320, 500, 500}; !slices.Equal(waitsMs, want) {
		t.Errorf("beside a paused partition the waits are %v ms, want %v", waitsMs, want)
	}
	unread.set("t", 0)
	if wait := unread.limitWait(time.Minute); wait != time.Minute {
		t.Errorf("a wait of a minute became %v", wait)
	}
}
