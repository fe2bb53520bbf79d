//go:build e2e

package e2e

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// A clientJob is one run of a client with its default settings. The program of each client takes
// the arguments BOOTSTRAP ACTION TOPIC GROUP RECORDS SECONDS, and prints a clientResult. It stops
// after so many records, or so many seconds after the first one. The actions are:
//
//	read    consume in a new group
//	slow    the same with a handler of 2 ms, in a worker for each partition if the client has those
//	commit  the same with a synchronous commit after each record
//	copy    copy to TOPIC-copy exactly once, in transactions of 100 records
//	write   produce records of 200 bytes with different keys
type clientJob struct {
	action, topic string
	records       int
	limit         time.Duration
}

type clientResult struct {
	records float64
	// In seconds: until the first record, from then on, and in all handlers of the action slow.
	startup, elapsed, busy float64
}

func (r clientResult) rate() float64 { return r.records / r.elapsed }

type patternClient func(t testing.TB, b *harness.Broker, job clientJob) clientResult

// patternClients prepare a client. franz-go runs in the test's process.
var patternClients = map[string]func(t testing.TB) patternClient{
	"franz-go": func(testing.TB) patternClient { return runFranzJob },
	"java": func(t testing.TB) patternClient {
		return clientProgram(javaCommand(t, javaClassPath(t), "-Xmx512M", "ClientPatterns"))
	},
	"kafkajs": func(t testing.TB) patternClient {
		return clientProgram(exec.Command("env", "NODE_PATH="+installedClients(t)+"/node_modules",
			needProgram(t, "node", "micromamba install nodejs=26"),
			fromRoot(t, "e2e/clients/kafkajs_patterns.js")))
	},
	"librdkafka": func(t testing.TB) patternClient {
		return clientProgram(exec.Command(installedClients(t)+"/venv/bin/python",
			fromRoot(t, "e2e/clients/confluent_patterns.py")))
	},
	"sarama": func(t testing.TB) patternClient {
		return clientProgram(exec.Command(buildGoClients(t), "pattern"))
	},
}

func clientProgram(command *exec.Cmd) patternClient {
	return func(t testing.TB, b *harness.Broker, job clientJob) (r clientResult) {
		output := run(t, nil, command.Path, slices.Concat(command.Args[1:], []string{b.Address,
			job.action, job.topic, newGroupName(), fmt.Sprint(job.records), fmt.Sprint(job.limit.Seconds())})...)
		_, err := fmt.Sscan(output, &r.records, &r.startup, &r.elapsed, &r.busy)
		must(t, err)
		return r
	}
}

func newGroupName() string { return fmt.Sprint("group-", time.Now().UnixNano()) }

// A clientPattern is an action on a topic of its own.
type clientPattern struct {
	name, action         string
	partitions           int32
	records, recordBytes int
	// leastRatio is the part of Kafka's rate that kaas without syncs should reach.
	leastRatio float64
}

// leastWorkers is how many of the slow handler's workers a backlog must keep busy, on average.
const leastWorkers = 3

var (
	slowHandler    = clientPattern{"slow-handler", "slow", 8, 48_000, 1000, 0.8}
	clientPatterns = []clientPattern{
		slowHandler,
		{"commit-each", "commit", 8, 5_000, 200, 0.5},
		{"exactly-once", "copy", 8, 30_000, 200, 0.5},
		{"read-large", "read", 1, 1_000_000, 200, 0.7},
		{"write-large", "write", 1, 300_000, 200, 0.5},
		{"read-many", "read", 1000, 400_000, 200, 0.7},
		{"write-many", "write", 1000, 200_000, 200, 0.5},
	}
)

// prepare creates the topics, and writes what the action reads in batches of 16 KiB.
func (p clientPattern) prepare(t testing.TB, b *harness.Broker) {
	b.CreateTopic(t, p.name, p.partitions, nil)
	if p.action == "copy" {
		b.CreateTopic(t, p.name+"-copy", p.partitions, nil)
	}
	records := p.records
	if p.action == "write" {
		records = int(p.partitions) // so that each partition is ready
	}
	client := b.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(100_000),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))
	defer client.Close()
	written, value := kgo.AbortingFirstErrPromise(client), make([]byte, p.recordBytes)
	for i := range int32(records) {
		record := &kgo.Record{Topic: p.name, Partition: i % p.partitions, Value: value}
		client.Produce(t.Context(), record, written.Promise())
	}
	must(t, written.Err())
}

// A patternCell adds up the runs of one client on one broker.
type patternCell struct {
	clientResult
	cpu time.Duration
}

// measure runs a client on the brokers in turn. A reader takes the whole backlog several times, and
// its rate counts from its start: librdkafka pauses for a second whenever its queue is full, so a
// shorter time would depend on where the pauses fall.
func (p clientPattern) measure(t testing.TB, client patternClient, brokers []*harness.Broker) []patternCell {
	job, runs := p.shortJob(), 1
	if p.action == "read" {
		job.limit, runs = time.Minute, 4
	}
	cells := make([]patternCell, len(brokers))
	for range runs {
		for i, b := range brokers {
			cell, before := &cells[i], cpuTime(t, b)
			result := client(t, b, job)
			cell.cpu += cpuTime(t, b) - before
			cell.records += result.records
			cell.startup += result.startup / float64(runs)
			cell.elapsed += result.elapsed
			cell.busy += result.busy
			if p.action == "read" {
				cell.elapsed += result.startup
			}
		}
	}
	return cells
}

func (p clientPattern) shortJob() clientJob {
	return clientJob{p.action, p.name, p.records, 1500 * time.Millisecond}
}

// franz-go, kafkajs and Sarama fetch again only when their workers, one for each partition, have
// finished a response. So the largest partition of a response decides how long that takes, and only
// one worker is busy if a response has only one partition.
func TestBacklogKeepsAllWorkersBusy(t *testing.T) {
	t.Parallel()
	const kafkasSendBuffer = "socket.send.buffer.bytes=102400" // as in its sample server.properties
	b := startBrokerWithoutDisk(t, kafkasSendBuffer)
	slowHandler.prepare(t, b)
	for name, options := range map[string][]kgo.Opt{
		"franz-go's defaults":   nil,
		"no session":            {kgo.DisableFetchSessions()},
		"no session and 10 MiB": {kgo.DisableFetchSessions(), kgo.FetchMaxBytes(10 << 20)},
	} {
		t.Run(name, func(t *testing.T) {
			client := b.Client(t, append(options, kgo.ConsumeTopics(slowHandler.name))...)
			records, steps := 0, 0
			for records < slowHandler.records/4 {
				fetches := client.PollFetches(testContext(t))
				must(t, fetches.Err())
				largest := 0
				fetches.EachPartition(func(p kgo.FetchTopicPartition) {
					largest = max(largest, len(p.Records))
				})
				records += fetches.NumRecords()
				steps += largest
			}
			workers := float64(records) / float64(steps)
			t.Logf("%.1f of %d workers are busy", workers, slowHandler.partitions)
			if workers < leastWorkers {
				t.Errorf("want at least %d", leastWorkers)
			}
		})
	}
}

// BenchmarkClientPatternsAsKafka prints a table of five clients in seven patterns on three brokers.
// It takes ten minutes.
func BenchmarkClientPatternsAsKafka(b *testing.B) {
	kafka, synced := startReference(b), startBroker(b)
	unsynced := startBroker(b, "log.flush.interval.messages=9223372036854775807")
	brokers := []*harness.Broker{kafka, unsynced, synced}
	for _, broker := range brokers {
		awaitInternalTopics(b, broker)
	}
	clients := map[string]patternClient{}
	for name, prepare := range patternClients {
		clients[name] = prepare(b)
	}

	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 1, ' ', 0)
	fmt.Fprintln(table, "| pattern\t| client\t| Kafka\t| kaas without syncs\t| kaas\t| targets\t|")
	for _, p := range clientPatterns {
		b.Run(p.name, func(b *testing.B) {
			for _, broker := range brokers {
				p.prepare(b, broker)
				runFranzJob(b, broker, p.shortJob()) // lets Kafka's JVM compile the path
			}
			for name, client := range testutil.Sorted(clients) {
				b.Run(name, func(b *testing.B) {
					for b.Loop() {
						row := p.row(name, p.measure(b, client, brokers))
						b.Log(row)
						fmt.Fprintln(table, row)
					}
				})
			}
		})
	}
	must(b, table.Flush())
	// Without -v, a benchmark's log is cut after ten lines.
	fmt.Printf("records a second, time to the first record, and the broker's CPU for a record:\n%s", &text)
}

// row takes the cells of Kafka, kaas without syncs and kaas.
func (p clientPattern) row(client string, cells []patternCell) string {
	row := fmt.Sprintf("| %s\t| %s\t|", p.name, client)
	for _, cell := range cells {
		row += fmt.Sprintf(" %.0f/s, %.0f ms, %.2f µs\t|",
			cell.rate(), 1e3*cell.startup, 1e6*cell.cpu.Seconds()/cell.records)
	}
	kafka, unsynced, synced := cells[0], cells[1], cells[2]
	ratio := unsynced.rate() / kafka.rate()
	if p == slowHandler { // which waits for no sync
		ratio = min(ratio, synced.rate()/kafka.rate())
	}
	row += fmt.Sprintf(" %.0f %% of Kafka's rate (at least %.0f %%: %s)",
		100*ratio, 100*p.leastRatio, metOrMissed(ratio >= p.leastRatio))
	if p == slowHandler && slices.Contains([]string{"franz-go", "kafkajs", "sarama"}, client) {
		workers := synced.busy / synced.elapsed
		row += fmt.Sprintf(", %.1f busy workers (at least %d: %s)",
			workers, leastWorkers, metOrMissed(workers >= leastWorkers))
	}
	return row + "\t|"
}

func metOrMissed(met bool) string {
	if met {
		return "met"
	}
	return "missed"
}

// cpuTime reads the CPU clock of a broker's process, which is finer than the ticks in /proc.
func cpuTime(t testing.TB, b *harness.Broker) time.Duration {
	var used unix.Timespec
	must(t, unix.ClockGettime(^int32(b.Pid())<<3|2, &used)) // the id that clock_getcpuclockid gives
	return time.Duration(used.Nano())
}
