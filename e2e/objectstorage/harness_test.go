//go:build objectstorage

package objectstorage

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/offsetgap"
	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
)

var (
	must       = process.Must
	eventually = process.Eventually

	kind     = flag.String("server", string(s3env.MinIO), "the object store: minio or azurite")
	server   *s3env.Server
	prefixes atomic.Int32
)

// settings make rounds, retention and compaction run several times a second.
var settings = []string{
	"object.storage.interval.ms=100", "log.cleaner.backoff.ms=100", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0",
	"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "auto.create.topics.enable=false", "log.segment.delete.delay.ms=0",
}

// cloud is how a distant and busy bucket behaves.
var cloud = s3env.Faults{Delay: 10 * time.Millisecond, SlowDown: 0.05, LoseResponse: 0.05, CutBody: 0.03}

func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv("KAAS_BIN") == "" {
		panic("KAAS_BIN must name the built broker; run the tests with `make object-storage`")
	}
	dir, err := os.MkdirTemp("", "kaas-s3-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	if server, err = s3env.Start(s3env.Kind(*kind), dir); err != nil {
		panic(err)
	}
	defer server.Stop()
	if err := s3env.Setenv(server.Endpoint); err != nil {
		panic(err)
	}
	m.Run()
}

// bucket is a prefix of the server's bucket, and a proxy that leads to it.
type bucket struct {
	*s3env.Proxy
	t           *testing.T
	prefix, url string
	environment []string // additions for the programs that start from now on
}

func newBucket(t *testing.T) *bucket {
	proxy, err := server.Proxy()
	must(t, err)
	t.Cleanup(proxy.Close)
	proxy.Seed(testutil.Rand(t).Uint64())
	prefix := fmt.Sprintf("tests/%d/", prefixes.Add(1))
	return &bucket{proxy, t, prefix, server.URL(strings.TrimSuffix(prefix, "/")), s3env.EndpointVariables(proxy.Endpoint)}
}

// keys returns the whole keys of the objects below a directory such as "packs/", ascending.
func (k *bucket) keys(directory string) []string {
	sizes, err := server.List(k.prefix + directory)
	must(k.t, err)
	return slices.Sorted(maps.Keys(sizes))
}

// try runs a command of kaas to its end, and returns both outputs.
func (k *bucket) try(arguments ...string) (string, error) {
	ctx, cancel := context.WithTimeout(k.t.Context(), 2*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, os.Getenv("KAAS_BIN"), arguments...)
	command.Env = append(os.Environ(), k.environment...)
	out, err := command.CombinedOutput()
	return string(out), err
}

func (k *bucket) run(arguments ...string) string {
	k.t.Helper()
	out, err := k.try(arguments...)
	if err != nil {
		k.t.Fatalf("kaas %s: %v\n%s", strings.Join(arguments, " "), err, out)
	}
	return out
}

// refused requires exit code 1 and a text in the output.
func (k *bucket) refused(want string, arguments ...string) string {
	k.t.Helper()
	out, err := k.try(arguments...)
	if exit, ok := err.(*exec.ExitError); !ok || exit.ExitCode() != 1 || !strings.Contains(out, want) {
		k.t.Fatalf("kaas %s: %v; want exit code 1 and %q in\n%s", strings.Join(arguments, " "), err, want, out)
	}
	return out
}

// restore returns a new broker, not yet started, on a volume that is restored with the flags.
func (k *bucket) restore(flags ...string) *site {
	k.t.Helper()
	b := k.broker()
	k.t.Log(b.run(append([]string{"restore", k.url, "--config", b.ConfigFile()}, flags...)...))
	return b
}

// site is a standalone broker with its volume, and the bucket that it archives to.
type site struct {
	*harness.Broker
	*bucket
}

// broker returns a broker with an empty volume that archives to the bucket once it is started.
func (k *bucket) broker(more ...string) *site {
	b := harness.NewBroker(k.t, harness.Options{
		Dir:      testutil.MemoryDir(k.t),
		HTTP:     true,
		Settings: slices.Concat(settings, []string{"object.storage.url=" + k.url}, more),
		Probe:    (*harness.Broker).Ready,
	})
	return &site{Broker: b, bucket: k}
}

// launch starts the broker with the bucket's current environment, and does not wait for it.
func (b *site) launch() {
	b.Env = b.environment
	b.Launch()
}

func (b *site) start() *site {
	b.t.Helper()
	b.launch()
	b.AwaitReady()
	return b
}

// destroy kills the broker and removes its whole volume.
func (b *site) destroy() {
	b.Kill()
	must(b.t, os.RemoveAll(b.LogDir))
}

func (b *site) awaitMetric(series string, atLeast float64) {
	b.t.Helper()
	eventually(b.t, fmt.Sprintf("%s is at least %f", series, atLeast), func() bool { return b.Metric(series) >= atLeast })
}

// awaitCut waits until the broker says that all it has acknowledged can be restored, and returns the
// cut's time. The present time could select a cut that is under way and gets what the test does next.
func (b *site) awaitCut() time.Time {
	b.t.Helper()
	const lastCut = "kaas_backup_last_cut_timestamp_seconds"
	b.awaitMetric(lastCut, float64(time.Now().UnixMilli()+1)/1000)
	return time.UnixMilli(int64(math.Round(b.Metric(lastCut) * 1000)))
}

// complaints returns the warnings and errors in the log that have a text.
func (b *site) complaints(text string) (found []string) {
	for line := range strings.Lines(b.LatestLog()) {
		if (strings.Contains(line, "WARN") || strings.Contains(line, "ERROR")) && strings.Contains(line, text) {
			found = append(found, line)
		}
	}
	return found
}

// client returns a client that keeps retrying while the broker restarts.
func (b *site) client(options ...kgo.Opt) *kgo.Client {
	defaults := []kgo.Opt{
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.AlwaysRetryEOF(), kgo.RequestRetries(1000),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
	}
	return b.Client(b.t, append(defaults, options...)...)
}

func (b *site) admin() *kadm.Client { return kadm.NewClient(b.client()) }

// create makes a topic with one partition. Each write fills a segment.
func (b *site) create(topic string, configs ...string) {
	b.t.Helper()
	set := map[string]*string{"segment.bytes": new("1048576")}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		set[key] = &value
	}
	_, err := b.admin().CreateTopic(b.t.Context(), 1, 1, set, topic)
	must(b.t, err)
}

func value(topic string, offset int64) string {
	return strings.Repeat(fmt.Sprintf("%19.19s%11d", topic, offset), 20_000)
}

// write appends n records, each of which fills more than half a segment and names its offset.
func (b *site) write(topic string, n int) {
	b.t.Helper()
	client, end := b.client(kgo.ProducerBatchCompression(kgo.NoCompression())), b.offset(topic, latest)
	for offset := end; offset < end+int64(n); offset++ {
		must(b.t, client.ProduceSync(b.t.Context(), &kgo.Record{Topic: topic, Value: []byte(value(topic, offset))}).FirstErr())
	}
}

// The timestamps with which ListOffsets asks for the ends of a log.
const latest, earliest, earliestLocal = -1, -2, -4

// gaps are those that restores and forced promotions have left. The helpers here number the records
// without them.
func (b *site) gaps(topic string) offsetgap.List {
	b.t.Helper()
	_, gaps := b.listOffset(topic, latest)
	return gaps
}

// listOffset sends the request itself, because kadm replaces the special timestamps.
func (b *site) listOffset(topic string, timestamp int64) (offset int64, gaps offsetgap.List) {
	b.t.Helper()
	client := b.client()
	defer client.Close()
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Timestamp = timestamp
	asked.UnknownTags.Set(offsetgap.Tag, nil)
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
	testutil.Eventually(b.t, func() error {
		response, err := request.RequestWith(b.t.Context(), client)
		if err != nil {
			return err
		}
		answer := response.Topics[0].Partitions[0]
		offset = answer.Offset
		answer.UnknownTags.Each(func(_ uint32, content []byte) { gaps, err = offsetgap.Decode(content) })
		return errors.Join(err, kerr.ErrorForCode(answer.ErrorCode))
	})
	return offset, gaps
}

// offsetOf returns the offset of the record with a number.
func offsetOf(gaps offsetgap.List, number int64) int64 {
	for _, r := range gaps {
		if number >= r.From {
			number += r.To - r.From
		}
	}
	return number
}

func (b *site) offset(topic string, timestamp int64) int64 {
	b.t.Helper()
	offset, _ := b.listOffset(topic, timestamp)
	if offsetgap.MayFollow(offset) {
		offset -= b.gaps(topic).Count(0, offset)
	}
	return offset
}

// read requires the records of write from an offset up to the end of the log.
func (b *site) read(topic string, from, end int64) {
	b.t.Helper()
	if got := b.offset(topic, latest); got != end {
		b.t.Fatalf("%s ends at %d, want %d", topic, got, end)
	}
	gaps := b.gaps(topic)
	start := kgo.NewOffset().At(offsetOf(gaps, from))
	client := b.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: start}}), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	for next := from; next < end; {
		fetches := client.PollFetches(ctx)
		must(b.t, fetches.Err())
		for record := range fetches.RecordsAll() {
			if record.Offset != offsetOf(gaps, next) || string(record.Value) != value(topic, next) {
				b.t.Fatalf("%s has %.30q at offset %d; want offset %d", topic, record.Value, record.Offset, next)
			}
			next++
		}
	}
}

func (b *site) segmentFile(topic string, base int64) string {
	return filepath.Join(b.LogDir, topic+"-0", fmt.Sprintf("%020d.log", base))
}

// flipByte damages the middle of an object, and returns the function that repairs it.
func flipByte(t *testing.T, key string) (repair func()) {
	content, err := server.Get(key)
	must(t, err)
	damaged := slices.Clone(content)
	damaged[len(damaged)/2] ^= 1
	must(t, server.Put(key, damaged))
	return func() { must(t, server.Put(key, content)) }
}

// objectWith returns the key of the segment object that holds a record of write, once there is one.
func (k *bucket) objectWith(topic string, offset int64) (found string) {
	k.t.Helper()
	eventually(k.t, "the segment is an object of its own", func() bool {
		return slices.ContainsFunc(k.keys("segments/"), func(key string) bool {
			content, err := server.Get(key)
			must(k.t, err)
			found = key
			return strings.Contains(string(content), value(topic, offset))
		})
	})
	return found
}

// damages are the ways in which an object goes bad. Each returns the function that undoes it.
var damages = map[string]func(*testing.T, string) func(){
	"corrupt": flipByte,
	"missing": func(t *testing.T, key string) func() {
		repair := flipByte(t, key)
		must(t, server.Delete(key))
		return repair
	},
	"short": func(t *testing.T, key string) func() {
		repair := flipByte(t, key)
		must(t, server.Put(key, []byte("short")))
		return repair
	},
}
