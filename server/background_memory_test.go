package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/mirror/report"
)

// startWithSmallBackground leaves the shares that clients need as they are.
func startWithSmallBackground(t *testing.T, limitBytes int64, settings ...string) *configured {
	settings = append(settings, "listeners=PLAINTEXT://127.0.0.1:0", "http.address=127.0.0.1:0",
		"offsets.topic.num.partitions=1", "log.dirs="+testutil.MemoryDir(t))
	cfg, _, err := config.LoadBroker(nil, nil, settings)
	testutil.Must(t, err)
	s, small := newServer(cfg), budget.New(limitBytes)
	s.memory.LimitBytes, s.memory.Mirroring, s.memory.Console = limitBytes, small.Mirroring, small.Console
	return (&fakeCluster{t: t}).start(s)
}

func TestMirrorReportsWhatExceedsItsMemory(t *testing.T) {
	t.Parallel()
	source := startIn(t, testutil.MemoryDir(t))
	client := source.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(8<<20))
	for topic, sizeBytes := range map[string]int{"fits": 1500_000, "large": 3 << 20, "small": 10} {
		source.fill(topic, 1, map[string]*string{"retention.ms": new("-1"), "max.message.bytes": new("8000000")})
		for range 2 {
			source.produce(client, &kgo.Record{Topic: topic, Value: make([]byte, sizeBytes)})
		}
	}
	file := filepath.Join(t.TempDir(), "source.properties")
	testutil.Must(t, os.WriteFile(file, fmt.Append(nil, "bootstrap.servers=", source.Addr("PLAINTEXT")), 0o600))
	c := startWithSmallBackground(t, 16<<20, "mirror.source.config="+file, "mirror.sync.interval.ms=100")
	testutil.Eventually(t, func() error {
		p := c.mirrorReport().Partitions
		if len(p) != 3 || p[0].End != 3 || p[2].End != 3 || p[0].State != report.Following || p[1].End != 1 ||
			p[1].State != report.Stopped || !strings.Contains(p[1].Reason, "raise the memory limit above 24") {
			return fmt.Errorf("%+v", p)
		}
		return nil
	})

	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "small", At: 1, LeaderEpoch: -1, Metadata: strings.Repeat("m", 4000)})
	for group := range 126 {
		testutil.Must(t, kadm.NewClient(client).CommitAllOffsets(t.Context(), fmt.Sprint(group), offsets))
	}
	testutil.Eventually(t, func() error {
		if s := c.mirrorReport().Sync; s.Groups < 100 || !strings.Contains(s.GroupsProblem, "select fewer groups") {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	testutil.Await(t, "the share is empty", func() bool { return c.memory.Mirroring.UsedBytes() == 0 })
}

func TestConsoleSurvivesPanicsAndLargeBatches(t *testing.T) {
	t.Parallel()
	const topic = "browsed"
	const path = "/console/messages?name=" + topic
	c := startWithSmallBackground(t, 32<<20, "http.console.messages.enable=true", "metrics.client.max.series=0")
	c.fill(topic, 1, map[string]*string{"retention.ms": new("-1")})
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression()} {
		c.produce(c.newClient(kgo.ProducerBatchCompression(codec)), &kgo.Record{Topic: topic, Value: make([]byte, 600_000)})
	}
	for point, status := range map[string]int{"console.page": 500, "console.scan": 503} {
		before := contain.Console.Count()
		stop := contain.Inject(point, topic)
		for range 5 { // more than there are turns
			pageHas(t, c.page(status, path), "internal error")
		}
		stop()
		if n := contain.Console.Count() - before; n < 5 {
			t.Errorf("%s: %d panics were counted", point, n)
		}
	}
	pageHas(t, c.page(200, path), "Offset 0", "opens at most 512 KiB", "Offsets 2 to 2 are not shown")
	testutil.Await(t, "the share is empty", func() bool { return c.memory.Console.UsedBytes() == 0 })
}
