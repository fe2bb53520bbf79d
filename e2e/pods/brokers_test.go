//go:build pods

package pods

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

// severalValues differ from values in the load balancer, whose one address cannot serve several brokers, and have a bucket.
var severalValues = strings.Replace(values, "loadBalancerIP: "+balancerIP, "advertisedHost: 'lb-{broker}.example.test'", 1) + bucketValues

// scale returns when the brokers are ready and each leads partitions of the topic.
func scale(t *testing.T, brokers int, topic string) {
	t.Helper()
	settings := fmt.Sprint("broker.replicas=", brokers)
	if kubectl(t, "get", "pvc/moved", "--ignore-not-found") != "" {
		settings += ",storage.existingClaim=moved"
	}
	helm(t, "upgrade", severalValues, "--set", settings)
	awaitBrokers(t, brokers, topic)
}

func awaitBrokers(t *testing.T, brokers int, topic string) {
	t.Helper()
	// A new pod must be in /etc/hosts before it is ready, as it is in cluster DNS.
	eventually(t, func() error {
		if err := publishNames(); err != nil {
			return err
		}
		state := field(t, "statefulset/kaas", ".metadata.generation} {.status.observedGeneration} {.status.replicas} {.status.updatedReplicas} {.status.readyReplicas")
		if generation := strings.Fields(state)[0]; state != fmt.Sprintf("%s %[1]s %d %[2]d %[2]d", generation, brokers) {
			return fmt.Errorf("the StatefulSet's generation, observed generation, and all, updated and ready replicas are %s", state)
		}
		return checkLeaders(t, brokers, topic)
	})
}

func checkLeaders(t *testing.T, brokers int, topic string) error {
	client := newClient(t)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	metadata, err := kadm.NewClient(client).Metadata(ctx, topic)
	if err != nil {
		return err
	}
	led := map[int32]int{}
	for _, p := range metadata.Topics[topic].Partitions {
		led[p.Leader]++
	}
	if len(metadata.Brokers) != brokers || len(led) != brokers || led[-1] > 0 {
		return fmt.Errorf("%d brokers are listed, and the partitions of %s by leader are %v; want %d of each", len(metadata.Brokers), topic, led, brokers)
	}
	return nil
}

func newClient(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(bootstrap), kgo.MetadataMinAge(100*time.Millisecond), kgo.DialTimeout(2*time.Second))...)
	process.Must(t, err)
	t.Cleanup(client.Close)
	return client
}

func growToThree(t *testing.T) {
	createBucketSecret(t)
	scale(t, 3, "orders")
	checkLines(t, bootstrap)
	checkCommittedOffsets(t)
	awaitOutput(t, " at "+os.Getenv("NODE_IP")+":30096", "kcat", "-b", os.Getenv("NODE_IP")+":30094", "-L", "-m", "2")
	checkLines(t, os.Getenv("NODE_IP")+":30095")
}

func countWordsOverChanges(t *testing.T) {
	testutil.Nightly(t, "a minute of restarts")
	for _, topic := range []string{"lines", "counts"} {
		_, err := kadm.NewClient(newClient(t)).CreateTopic(t.Context(), 6, 1, nil, topic)
		process.Must(t, err)
	}
	startWordCount(t)
	stopWriting := writeWords(t)
	counts := readCounts(t)
	for _, change := range []struct {
		name string
		run  func()
	}{
		{"the start", func() {}},
		{"a rolling restart", func() { kubectl(t, "rollout", "restart", "statefulset/kaas"); awaitBrokers(t, 3, "lines") }},
		{"scaling to 2", func() { scale(t, 2, "lines") }},
		{"scaling to 3", func() { scale(t, 3, "lines") }},
	} {
		change.run()
		goal := counts.total.Load() + 200
		eventually(t, func() error {
			if total := counts.total.Load(); total < goal {
				return fmt.Errorf("the count stands at %d after %s", total, change.name)
			}
			return nil
		})
		t.Logf("%d words were counted after %s", counts.total.Load(), change.name)
	}
	written := stopWriting()
	eventually(t, func() error {
		counts.mu.Lock()
		defer counts.mu.Unlock()
		if !maps.Equal(counts.last, written) {
			return fmt.Errorf("counted %v, written %v", counts.last, written)
		}
		return nil
	})
	if restarts := field(t, "pods", ".items[*].status.containerStatuses[*].restartCount"); strings.Trim(restarts, "0 ") != "" {
		t.Errorf("containers were restarted: %s", restarts)
	}
}

// startWordCount runs Kafka Streams with exactly_once_v2 until the test ends.
func startWordCount(t *testing.T) {
	dir := t.TempDir()
	// The pods' addresses change, so Java must not remember them.
	command := exec.CommandContext(t.Context(), "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx256M", "-Djava.io.tmpdir="+dir,
		"-Dsun.net.inetaddr.ttl=0", "-Dsun.net.inetaddr.negative.ttl=0", "-Dlog4j2.configurationFile=../kafka/log4j2.properties",
		"-cp", strings.TrimSpace(run(t, "", "../kafka/fetch"))+"/*", "../conformance/WordCount.java", bootstrap, "word-count", dir+"/state", "lines", "counts")
	output := &process.Tail{}
	command.Stdout, command.Stderr = output, output
	process.Must(t, command.Start())
	t.Cleanup(func() {
		if err := command.Wait(); t.Failed() {
			t.Logf("WordCount ended with %v:\n%s", err, output)
		}
	})
}

// writeWords writes lines until stop, which returns how often each word was acknowledged.
func writeWords(t *testing.T) (stop func() map[string]int64) {
	client := newClient(t, kgo.DefaultProduceTopic("lines"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	written := map[string]int64{}
	var stopping atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		pace := time.NewTicker(20 * time.Millisecond)
		defer pace.Stop()
		for i := 0; !stopping.Load(); i++ {
			words := []string{fmt.Sprint("a", i%7), fmt.Sprint("b", i%11), fmt.Sprint("c", i%13)}
			if err := client.ProduceSync(t.Context(), kgo.StringRecord(strings.Join(words, " "))).FirstErr(); err != nil {
				t.Errorf("produce: %v", err)
				return
			}
			for _, word := range words {
				written[word]++
			}
			<-pace.C
		}
	})
	t.Cleanup(writer.Wait)
	return func() map[string]int64 {
		stopping.Store(true)
		writer.Wait()
		return written
	}
}

type wordCounts struct {
	total atomic.Int64
	mu    sync.Mutex
	last  map[string]int64
}

// readCounts checks until the test ends that the committed counts of each word are 1, 2, 3 and so on.
func readCounts(t *testing.T) *wordCounts {
	client := newClient(t, kgo.ConsumeTopics("counts"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond))
	counts := &wordCounts{last: map[string]int64{}}
	var reader sync.WaitGroup
	reader.Go(func() {
		for t.Context().Err() == nil {
			for record := range client.PollFetches(t.Context()).RecordsAll() {
				word, count := string(record.Key), int64(binary.BigEndian.Uint64(record.Value))
				counts.mu.Lock()
				if count != counts.last[word]+1 {
					t.Errorf("the count of %s goes from %d to %d", word, counts.last[word], count)
				}
				counts.last[word] = count
				counts.mu.Unlock()
				counts.total.Add(1)
			}
		}
	})
	t.Cleanup(reader.Wait)
	return counts
}
