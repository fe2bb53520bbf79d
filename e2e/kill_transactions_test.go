//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// The topics of TestTransactionsOverKillsWithCleanup. Every transaction writes to all three.
const (
	keptTopic      = "kept" // nothing is removed: it shows how a transaction ended whose producer got no answer
	retainedTopic  = "retained"
	compactedTopic = "compacted"

	cleanupWorkers       = 3
	cleanupRetainedBytes = 100_000
	lastValue            = "last"
)

var (
	cleanupTopics = []string{keptTopic, retainedTopic, compactedTopic}
	cleanupKills  = testutil.Size(4, 12)
)

type txnOutcome int

const (
	txnNotCommitted txnOutcome = iota // no commit was asked for
	txnInDoubt                        // a commit was asked for and not answered
	txnCommitted
)

// sentTransaction is what its producer knows. The value of each record begins with the transaction's name.
type sentTransaction struct {
	name    string
	outcome txnOutcome
	records []*kgo.Record
}

// transactionHistory has the transactions in the order of their ends, which for one worker is their order in the log.
type transactionHistory struct {
	mu      sync.Mutex
	all     []*sentTransaction
	commits int
}

// TestTransactionsOverKillsWithCleanup commits and aborts transactions while retention and compaction
// run and the broker is killed with -9. Afterwards each committed record that neither may remove is
// there once, at its acknowledged offset. No read_committed consumer, during the run or after it,
// gets a record of any other transaction.
func TestTransactionsOverKillsWithCleanup(t *testing.T) {
	t.Parallel()
	seed := testutil.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	b := startBroker(t, "log.initial.task.delay.ms=1", "log.retention.check.interval.ms=50", "log.cleaner.backoff.ms=20",
		"log.segment.delete.delay.ms=10", "transaction.abort.timed.out.transaction.cleanup.interval.ms=500")
	for topic, settings := range map[string][]string{
		keptTopic:      {"retention.ms=-1"},
		retainedTopic:  {"segment.ms=40", fmt.Sprint("retention.bytes=", cleanupRetainedBytes)},
		compactedTopic: {"segment.ms=40", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=100"},
	} {
		configs := map[string]*string{}
		for _, setting := range settings {
			key, value, _ := strings.Cut(setting, "=")
			configs[key] = &value
		}
		b.CreateTopic(t, topic, 1, configs)
	}
	var history transactionHistory
	ctx, stop := context.WithCancel(testContext(t))
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop()
	for worker := range cleanupWorkers {
		workers.Go(func() { history.work(ctx, t, b.Address, worker, rand.New(rand.NewPCG(seed, uint64(worker+1)))) })
	}
	live := make(chan []*kgo.Record, 1)
	liveClient, readCtx := readCommittedClient(t, b), testContext(t)
	go func() { live <- readToLastValue(readCtx, liveClient) }()
	for kill := range cleanupKills + 1 {
		wanted := history.commitCount() + 40 + random.IntN(120)
		eventually(t, 60*time.Second, func() error {
			if got := history.commitCount(); got < wanted {
				return fmt.Errorf("after %d kills %d transactions are committed, %d are waited for", kill, got, wanted)
			}
			return nil
		})
		if kill < cleanupKills {
			b.Kill()
			b.Start()
		}
	}
	stop()
	workers.Wait()
	for _, topic := range cleanupTopics {
		must(t, b.Client(t).ProduceSync(testContext(t), &kgo.Record{Topic: topic, Key: []byte(lastValue), Value: []byte(lastValue)}).FirstErr())
	}
	var final []*kgo.Record
	eventually(t, 60*time.Second, func() error { // on a busy disk the kills may have left no time for either
		client, counts := readCommittedClient(t, b), map[string]int{}
		defer client.Close()
		final = readToLastValue(testContext(t), client)
		for _, r := range final {
			counts[r.Topic]++
		}
		if max(counts[retainedTopic], counts[compactedTopic]) >= counts[keptTopic] {
			return fmt.Errorf("retention or compaction has removed nothing; committed records by topic: %v", counts)
		}
		return nil
	})
	history.check(t, b, final, <-live)
	if files, err := filepath.Glob(filepath.Join(b.LogDir, "*", "*.damaged")); err != nil || len(files) > 0 {
		t.Errorf("a kill is no damage, but recovery set aside %v, %v", files, err)
	}
}

func (h *transactionHistory) commitCount() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.commits
}

// work runs transactions until ctx ends. After an error it starts a new producer, as an application would.
func (h *transactionHistory) work(ctx context.Context, t *testing.T, address string, worker int, random *rand.Rand) {
	for number := 0; ctx.Err() == nil; {
		client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.TransactionalID(fmt.Sprint("cleanup-", worker)), kgo.TransactionTimeout(5*time.Second),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), kgo.MetadataMinAge(50*time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))
		if err != nil {
			t.Error(err)
			return
		}
		for ; err == nil && ctx.Err() == nil; number++ {
			sent := &sentTransaction{name: fmt.Sprint(worker, "-", number)}
			// Two keys of the worker's own are overwritten all the time; the third is written once.
			for _, key := range []string{fmt.Sprint("hot-", worker, "-", random.IntN(2)), fmt.Sprint("cool-", worker, "-", random.IntN(40)), sent.name} {
				for _, topic := range cleanupTopics {
					sent.records = append(sent.records, &kgo.Record{Topic: topic, Key: []byte(key), Value: fmt.Appendf(nil, "%s %s %200s", sent.name, key, "")})
				}
			}
			err = sent.run(client, random.IntN(3) > 0)
			h.mu.Lock()
			if h.all = append(h.all, sent); sent.outcome == txnCommitted {
				h.commits++
			}
			h.mu.Unlock()
		}
		client.Close()
	}
}

func (s *sentTransaction) run(client *kgo.Client, commit bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, s.records...).FirstErr(); err != nil {
		return err
	}
	err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
	if commit && err == nil {
		s.outcome = txnCommitted
	} else if commit {
		s.outcome = txnInDoubt
	}
	return err
}

func readCommittedClient(t *testing.T, b *harness.Broker) *kgo.Client {
	t.Helper()
	return b.Client(t, kgo.ConsumeTopics(cleanupTopics...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.MetadataMinAge(50*time.Millisecond))
}

// readToLastValue returns the records before lastValue of each topic, or what it has after two minutes.
func readToLastValue(ctx context.Context, client *kgo.Client) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for ended := 0; ended < len(cleanupTopics) && ctx.Err() == nil; {
		fetches := client.PollFetches(ctx)
		if errors.Is(fetches.Err0(), kgo.ErrClientClosed) {
			break
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if string(r.Value) == lastValue {
				ended++
			} else {
				records = append(records, r)
			}
		})
	}
	return records
}

// offsetsByRecord indexes what a consumer got by topic and value, and fails on a duplicate.
func offsetsByRecord(t *testing.T, records []*kgo.Record) map[[2]string]int64 {
	t.Helper()
	offsets := map[[2]string]int64{}
	for _, r := range records {
		id := [2]string{r.Topic, string(r.Value)}
		if before, twice := offsets[id]; twice {
			t.Fatalf("%s: %.30q was read at offsets %d and %d", r.Topic, r.Value, before, r.Offset)
		}
		offsets[id] = r.Offset
	}
	return offsets
}

func (h *transactionHistory) check(t *testing.T, b *harness.Broker, finalRecords, liveRecords []*kgo.Record) {
	t.Helper()
	final, live := offsetsByRecord(t, finalRecords), offsetsByRecord(t, liveRecords)
	starts, err := b.Admin(t).ListStartOffsets(testContext(t), retainedTopic)
	must(t, err)
	start, _ := starts.Lookup(retainedTopic, 0)
	must(t, start.Err)
	newest, doubts := map[string]*kgo.Record{}, 0
	for _, sent := range h.all {
		if sent.outcome == txnInDoubt {
			doubts++
			sent.outcome = txnNotCommitted
			if _, there := final[[2]string{keptTopic, string(sent.records[0].Value)}]; there {
				sent.outcome = txnCommitted
			}
		}
		for _, r := range sent.records {
			if sent.outcome == txnCommitted && r.Topic == compactedTopic {
				newest[string(r.Key)] = r
			}
		}
	}
	compactedAway := 0
	for _, sent := range h.all {
		for _, r := range sent.records {
			required := r.Topic == keptTopic || r.Topic == retainedTopic && r.Offset >= start.Offset || newest[string(r.Key)] == r
			for consumer, read := range map[string]map[[2]string]int64{"final": final, "live": live} {
				switch offset, there := read[[2]string{r.Topic, string(r.Value)}]; {
				case there && sent.outcome != txnCommitted:
					t.Fatalf("%s consumer: %s shows transaction %s at offset %d, which was not committed", consumer, r.Topic, sent.name, offset)
				case there && offset != r.Offset:
					t.Fatalf("%s consumer: %s has %.30q at offset %d, acknowledged was %d", consumer, r.Topic, r.Value, offset, r.Offset)
				case !there && sent.outcome == txnCommitted && required:
					t.Fatalf("%s consumer: %s lacks the committed %.30q of offset %d", consumer, r.Topic, r.Value, r.Offset)
				case !there && sent.outcome == txnCommitted && r.Topic == compactedTopic && consumer == "final":
					compactedAway++
				}
			}
		}
	}
	dirs, err := b.Admin(t).DescribeAllLogDirs(testContext(t), nil)
	must(t, err)
	retained := int64(0)
	for _, ofBroker := range dirs {
		if p, found := ofBroker.LookupPartition(retainedTopic, 0); found {
			retained += p.Size
		}
	}
	if start.Offset == 0 || retained < cleanupRetainedBytes || compactedAway == 0 {
		t.Errorf("retention left %d bytes from offset %d on, compaction removed %d records", retained, start.Offset, compactedAway)
	}
	t.Logf("%d transactions, %d committed, %d in doubt; retention removed %d offsets, compaction %d committed records",
		len(h.all), h.commits, doubts, start.Offset, compactedAway)
}
