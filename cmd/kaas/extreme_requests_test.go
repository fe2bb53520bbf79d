package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

var (
	extremeSeed = flag.Uint64("extreme.seed", 1, "the first seed of TestExtremeRequests; 0 takes it from KAAS_SEED or the sources")
	extremeFor  = flag.Duration("extreme.for", 0, "run TestExtremeRequests with more and larger requests, and with further seeds for this long")
)

// waitsByNature are requests that may get no answer for as long as they ask.
var waitsByNature = []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.ShareFetch}

// mustSucceed are requests whose valid form has to be answered without an error, which shows that
// the generator gets past the first checks.
var mustSucceed = []kmsg.Key{kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.JoinGroup, kmsg.Heartbeat,
	kmsg.SyncGroup, kmsg.DescribeGroups, kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.DeleteRecords, kmsg.AddPartitionsToTxn, kmsg.EndTxn, kmsg.TxnOffsetCommit,
	kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DescribeConfigs, kmsg.IncrementalAlterConfigs, kmsg.DescribeProducers, kmsg.DescribeTransactions,
	kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry, kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe,
	kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.StreamsGroupHeartbeat, kmsg.StreamsGroupDescribe, kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets}

// TestExtremeRequests sends requests with very long strings, repeated elements and extreme numbers
// in every version of every key that the broker advertises. The broker must stay alive, answer
// another client, stay within its memory, and start again on what it has written.
func TestExtremeRequests(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	seed := testutil.SeedOr(t, *extremeSeed)
	end := time.Now().Add(*extremeFor)
	for t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { extremeRound(t, seed, *extremeFor > 0) }) && time.Now().Before(end) {
		seed++
	}
}

func extremeRound(t *testing.T, seed uint64, long bool) {
	t.Logf("-extreme.seed=%d", seed)
	b := startLoadedBroker(t)
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), repeats: []int{0, 2, 50, 5_000}}
	perVersion, sent := testutil.Size(1, 2), 0
	if long {
		perVersion, g.repeats = 8, append(g.repeats, 500, 50_000, limits.RequestEntries-100, 4*limits.RequestEntries)
	}
	var last string
	defer func() {
		if t.Failed() {
			t.Logf("the last request: %s", last)
		}
	}()
	for _, api := range b.call(&kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys {
		key, name := api.ApiKey, kmsg.NameForKey(api.ApiKey)
		newest := validRequest(key, api.MaxVersion, b.state.validValues(strings.HasPrefix(name, "Consumer")))
		if slices.Contains(mustSucceed, kmsg.Key(key)) {
			b.prepare(b.conn, newest)
			if response := b.call(newest); firstError(response) != 0 {
				text, _ := json.Marshal(response)
				t.Errorf("the valid form of %s: %v: %.500s", name, kerr.ErrorForCode(firstError(response)), text)
			}
		}
		reads := strings.Contains(name, "Describe") || strings.HasPrefix(name, "List") || strings.HasSuffix(name, "Fetch") && name != "ShareFetch"
		for version := api.MinVersion; version <= api.MaxVersion; version++ {
			if long && !reads {
				b.refresh()
			}
			for range perVersion {
				request := validRequest(key, version, b.state.validValues(strings.HasPrefix(name, "Consumer") || g.IntN(4) == 0))
				changes, clientID := g.distort(request), pick(g, "test", "test", g.text())
				last = fmt.Sprintf("%s v%d, client id of %d bytes, %q", name, version, len(clientID), changes)
				began := time.Now()
				b.sendExtreme(request, clientID)
				b.checkAnswers()
				if took := time.Since(began); took > time.Second {
					t.Logf("%v for %s", took, last)
				}
				sent++
			}
		}
		b.checkWrites()
		if !reads {
			b.refresh()
		}
	}
	t.Logf("%d requests, peak memory %d MiB", sent, b.peakKiB()>>10)
	last = "none; the broker was restarted"
	b.checkLog()
	b.process.signal(syscall.SIGKILL)
	b.process.awaitExit()
	b.start()
	b.checkAnswers()
	b.checkWrites()
	b.checkLog()
}

// sendExtreme sends a request on a connection of its own. The broker may close the connection; an
// answer must be readable.
func (b *loadedBroker) sendExtreme(request kmsg.Request, clientID string) {
	b.t.Helper()
	c, err := net.Dial("tcp", b.address)
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	b.prepare(c, request)
	if _, err := c.Write(frameOf(request, clientID)); err != nil {
		return // closed by the broker
	}
	wait, mayWait := patience, slices.Contains(waitsByNature, kmsg.Key(request.Key()))
	if mayWait {
		wait = 30 * time.Millisecond
	}
	body, err := readAnswer(c, request, wait)
	if errors.Is(err, os.ErrDeadlineExceeded) && !mayWait {
		b.t.Fatal("neither an answer nor the end of the connection")
	}
	if err == nil {
		if err := request.ResponseKind().ReadFrom(body); err != nil {
			b.t.Fatalf("the answer cannot be read: %v", err)
		}
	}
}
