package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

func TestSeveralBrokersInOneProcess(t *testing.T) {
	t.Parallel()
	var servers []*Server
	var procs int
	for i, dev := range []bool{false, false, true} {
		cfg, _, err := config.LoadBroker(nil, nil, []string{
			"listeners=PLAINTEXT://127.0.0.1:0", "http.address=127.0.0.1:0", "log.dirs=" + t.TempDir(), fmt.Sprint("node.id=", i+1),
		})
		testutil.Must(t, err)
		cfg.Dev = dev
		s := newServer(cfg)
		testutil.Must(t, s.Start(t.Context()))
		t.Cleanup(func() { testutil.Must(t, s.Shutdown(context.Background())) })
		servers = append(servers, s)
		if i == 0 {
			procs = runtime.GOMAXPROCS(0)
		}
	}
	if got := runtime.GOMAXPROCS(0); got != procs {
		t.Errorf("GOMAXPROCS is %d after the first start and %d after the third", procs, got)
	}

	// All brokers use the same topic name, and each must see only its own records.
	for i, s := range servers {
		for offset := range i + 1 {
			produceAndFetch(t, s, int64(offset))
		}
	}
	for i, s := range servers {
		var metrics bytes.Buffer
		s.registry.Write(&metrics)
		if want := fmt.Sprintf("\nkaas_topic_records_total{topic=\"shared\"} %d\n", i+1); !strings.Contains(metrics.String(), want) {
			t.Errorf("the metrics of broker %d lack %q", i+1, want)
		}
	}

	testutil.Must(t, servers[0].Shutdown(t.Context()))
	produceAndFetch(t, servers[1], 2)
	produceAndFetch(t, servers[2], 3)
}

// produceAndFetch writes one record and expects to read it back at this offset.
func produceAndFetch(t *testing.T, s *Server, offset int64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr("PLAINTEXT").String()), kgo.AllowAutoTopicCreation())
	testutil.Must(t, err)
	defer client.Close()
	value := fmt.Sprintf("broker %d, offset %d", s.config.NodeID, offset)
	testutil.Must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "shared", Value: []byte(value)}).FirstErr())
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{"shared": {0: kgo.NewOffset().At(offset)}})
	fetches := client.PollFetches(ctx)
	testutil.Must(t, fetches.Err())
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != value {
		t.Fatalf("want one record %q, got %d: %+v", value, len(records), records)
	}
}

// This test is not parallel, because it profiles the whole process.
func TestOneBrokerOfAProcessPushesProfiles(t *testing.T) {
	pyroscope := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer pyroscope.Close()
	start := func() (s *Server, pushes bool) {
		cfg, _, err := config.LoadBroker(nil, nil, []string{
			"listeners=PLAINTEXT://127.0.0.1:0", "http.address=", "log.dirs=" + t.TempDir(),
			"profiling.pyroscope.server.address=" + pyroscope.URL, "profiling.pyroscope.profile.types=inuse_space",
		})
		testutil.Must(t, err)
		var refused atomic.Bool
		s = newServer(cfg)
		s.logger = slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.MessageKey && strings.Contains(a.Value.String(), "another broker already pushes") {
				refused.Store(true)
			}
			return a
		}}))
		testutil.Must(t, s.Start(t.Context()))
		return s, !refused.Load()
	}
	first, firstPushes := start()
	second, secondPushes := start()
	testutil.Must(t, first.Shutdown(t.Context()))
	third, thirdPushes := start()
	testutil.Must(t, errors.Join(second.Shutdown(t.Context()), third.Shutdown(t.Context())))
	if !firstPushes || secondPushes || !thirdPushes {
		t.Errorf("first pushes: %v, second: %v, third (after the first has stopped): %v", firstPushes, secondPushes, thirdPushes)
	}
}
