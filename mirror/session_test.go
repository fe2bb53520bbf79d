package mirror_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/mirror/report"
)

func TestSourceThatRefusesSessions(t *testing.T) {
	p := newPair(t, "max.incremental.fetch.session.cache.slots=0")
	p.source.create("t", 3)
	p.startCopy()
	for index := range int32(3) {
		p.source.produce("t", index, "a")
		p.awaitEqual("t", index)
	}
}

func TestEvictedSessionIsReplaced(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 2)
	p.startCopy()
	p.awaitAllFollowing(2)
	ids := make(chan int32, 1000)
	p.link.changeResponses(func(response kmsg.Response) {
		if fetched, ok := response.(*kmsg.FetchResponse); ok && fetched.SessionID != 0 {
			ids <- fetched.SessionID
		}
	})
	testutil.Await(t, "a session", func() bool { return len(ids) > 0 })
	evict := kmsg.NewPtrFetchRequest()
	evict.SessionID, evict.SessionEpoch = <-ids, -1
	p.source.request(evict)
	testutil.Await(t, "another session", func() bool {
		if s := p.copy.report().Partitions[0]; s.State != report.Following {
			t.Fatalf("status: %+v", s)
		}
		return len(ids) > 0 && <-ids != evict.SessionID
	})
	p.source.produce("t", 1, "a")
	p.awaitEqual("t", 1)
}

func (p *pair) awaitAllFollowing(count int) {
	p.t.Helper()
	testutil.Await(p.t, "all partitions", func() bool {
		p.link.awaitMore(p.t, kmsg.Metadata, 1) // large reports are expensive
		all := p.copy.report().Partitions
		return len(all) == count && !slices.ContainsFunc(all, func(s report.Partition) bool { return s.State != report.Following })
	})
}

// The rounds are shortened, and their bytes scaled to a day at the default interval.
func TestTrafficOfIdlePartitions(t *testing.T) {
	testutil.SkipIfShort(t)
	const (
		partitions      = 3000
		day             = 24 * time.Hour
		defaultInterval = 5 * time.Second
		// The headers of TCP and TLS, with acknowledgements, for a request and its response.
		overheadBytes = 300
	)
	for _, topics := range testutil.Size([]int{300}, []int{30, 300, 3000}) {
		t.Run(fmt.Sprint(topics, " topics"), func(t *testing.T) {
			p := newPair(t)
			var names []string
			for i := range topics {
				names = append(names, fmt.Sprintf("idle-topic-%04d", i))
			}
			for some := range slices.Chunk(names, 50) {
				created, err := p.source.admin.CreateTopics(t.Context(), int32(partitions/topics), 1, nil, some...)
				must(t, err)
				must(t, created.Error())
			}
			p.startCopy()
			p.awaitAllFollowing(partitions)
			p.link.awaitMore(t, kmsg.Fetch, 2)

			var fetchBytes, fetches, watcherBytes, syncerBytes, syncerRounds, watcherRounds float64
			p.link.watchSizes(func(key kmsg.Key, requestBytes, responseBytes int) {
				sizeBytes := float64(requestBytes + responseBytes + overheadBytes)
				switch {
				case key == kmsg.Fetch:
					fetchBytes, fetches = fetchBytes+sizeBytes, fetches+1
				case key == kmsg.Metadata && requestBytes > 50: // it names topics
					watcherBytes, watcherRounds = watcherBytes+sizeBytes, watcherRounds+1
				default:
					syncerBytes += sizeBytes
				}
				if key == kmsg.ListGroups {
					syncerRounds++
				}
			})
			began := time.Now()
			p.link.awaitMore(t, kmsg.ListGroups, testutil.Size(12, 36))
			p.link.watchSizes(nil)
			perRound := syncerBytes/syncerRounds + watcherBytes/watcherRounds
			perDay := fetchBytes/fetches*2*day.Seconds() + perRound*float64(day/defaultInterval)
			t.Logf("%.2f GB a day; a fetch has %.0f bytes", perDay/1e9, fetchBytes/fetches)
			if !(perDay <= 3e9) || fetches > 2*time.Since(began).Seconds()+2 {
				t.Errorf("%.0f fetches in %v, and %.2f GB a day", fetches, time.Since(began), perDay/1e9)
			}

			last := names[topics-1]
			p.source.produce(last, 0, "a")
			p.awaitEqual(last, 0)
			p.source.set(last, "retention.ms=777777777")
			for round := 0; p.copy.overrides(last)["retention.ms"] != "777777777"; round++ {
				if round > 5+topics/20 {
					t.Fatalf("a setting is not copied after %d rounds", round)
				}
				p.link.awaitMore(t, kmsg.ListGroups, 1)
			}
		})
	}
}

func TestPromotionSeesTheConfigurationOfAllTopics(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.link.changeResponses(func(response kmsg.Response) { // as large as that of a thousand topics
		if described, ok := response.(*kmsg.DescribeConfigsResponse); ok {
			padding := kmsg.DescribeConfigsResponseResourceConfig{Name: "padding", Value: new(string(make([]byte, 30_000)))}
			described.Resources[0].Configs = append(described.Resources[0].Configs,
				slices.Repeat([]kmsg.DescribeConfigsResponseResourceConfig{padding}, 60)...)
		}
	})
	p.startCopy()
	p.awaitAllFollowing(1)
	p.copy.awaitSync()
	p.source.set("t", "retention.ms=777777777")
	p.copy.request(report.FreshRequest(p.copy.report().Broker))
	p.copy.awaitSync()
	if got := p.copy.overrides("t")["retention.ms"]; got != "777777777" {
		t.Errorf("retention.ms is %s", got)
	}
}
