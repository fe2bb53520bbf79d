//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// TestRandomDataAsKafka walks at random through requests of records: it writes good and
// bad batches of every kind to topics of every configuration, fetches, looks up and
// deletes, and reads everything back from both brokers.
// KAAS_SEED=n repeats a walk, KAAS_WALKS=n says how many there are.
func TestRandomDataAsKafka(t *testing.T) {
	t.Parallel()
	needJava(t)
	testutil.Nightly(t, "some minutes")
	settings := slices.Concat(walkSettings, dataSettings)
	brokers := [2]*harness.Broker{startBroker(t, settings...), startReference(t, settings...)}
	x := &txnPair{groupPair: &groupPair{pair: newPair(t, brokers, "first", 1), group: "first"}}
	x.awaitTransactions(t)
	restartAndRead(t, brokers, walkData(t, brokers, walkSeeds(t, 300)))
}

// dataAnswers are some walks that are always the same.
func dataAnswers(t *testing.T, brokers [2]*harness.Broker) {
	x := &txnPair{groupPair: &groupPair{pair: newPair(t, brokers, "first-data", 1), group: "first-data"}}
	x.awaitTransactions(t)
	for _, w := range walkData(t, brokers, []uint64{1, 2, 3, 4}) {
		w.close()
	}
}

// dataSettings: nothing is compacted, and no session is evicted, while it is compared.
var dataSettings = []string{"log.cleaner.backoff.ms=86400000", "max.incremental.fetch.session.cache.slots=100000"}

const dataSteps = 80

// dataOperation is one kind of thing that a client does; weight is how often.
type dataOperation struct {
	name   string
	weight int
	do     func(w *dataWalk, a *dataActor) error
}

var dataOperations = []dataOperation{
	{"Produce", 40, produceBatch}, {"Produce to many", 14, produceToMany}, {"Produce of an idempotent producer", 20, produceInSequence},
	{"Produce in a transaction", 12, produceInTransaction}, {"EndTxn", 6, endTransaction}, {"Fetch", 20, fetchAnyhow}, {"Fetch of a session", 20, fetchSession}, {"Fetch that waits", 5, fetchThatWaits},
	{"ListOffsets", 12, listOffsetsSomehow}, {"OffsetForLeaderEpoch", 4, offsetForEpochSomehow}, {"DeleteRecords", 5, deleteRecordsSomehow},
	{"DescribeProducers", 4, describeDataProducers},
}

// dataActor is one client with a connection to each broker.
type dataActor struct {
	symbol  string
	conns   [2]net.Conn
	session dataSession
}

// dataTopic is a topic that both have, with the same configuration.
type dataTopic struct {
	name    string
	ids     [2][16]byte
	configs map[string]string
	logs    []dataLog // of its partitions
}

// dataLog is what was read back of a partition the last time.
type dataLog struct {
	start, stable, end int64
	batches            [2][]dataHeader
	unread             bool // something may have changed since
}

func (t *dataTopic) compacted() bool { return strings.Contains(t.configs["cleanup.policy"], "compact") }
func (t *dataTopic) stamped() bool {
	return t.configs["message.timestamp.type"] == "LogAppendTime"
}

type dataWalk struct {
	*txnPair
	t         *testing.T
	brokers   [2]*harness.Broker
	random    *rand.Rand
	actors    []*dataActor
	topics    []*dataTopic
	writers   []*dataWriter // idempotent
	txns      []*dataTransaction
	trace     []string
	requests  int
	records   int // that were read back
	restarted bool
	startMs   int64 // what a broker stamps is about this, what a client stamps is not
	unique    string
}

// walkData returns the last ones that went to their end; their topics are still there.
func walkData(t *testing.T, brokers [2]*harness.Broker, seeds []uint64) (kept []*dataWalk) {
	t.Helper()
	done := walks{ends: map[string]int{}}
	records := 0
	unique := fmt.Sprint(time.Now().UnixNano())
	for _, seed := range seeds {
		w := newDataWalk(t, brokers, seed, unique)
		end := w.run()
		if end != nil {
			w.close()
		} else if kept = append(kept, w); len(kept) > 3 {
			kept[0].close()
			kept = kept[1:]
		}
		done.number++
		done.requests += w.requests
		records += w.records
		var known errEnd
		switch {
		case end == nil:
			done.ends["all steps"]++
		case errors.As(end, &known):
			done.ends[known.why]++
		default:
			done.ends["DIFFERENCE"]++
			t.Errorf("KAAS_SEED=%d:\n%s\n%v", seed, strings.Join(w.trace, "\n"), end)
		}
		if done.ends["DIFFERENCE"] == 8 {
			break
		}
	}
	t.Logf("%d walks, %d requests, %d records read back, ends %v", done.number, done.requests, records, done.ends)
	return kept
}

// restartAndRead stops and starts both brokers: what they have is as before, and alike.
func restartAndRead(t *testing.T, brokers [2]*harness.Broker, kept []*dataWalk) {
	t.Helper()
	if len(kept) == 0 {
		return
	}
	for _, b := range brokers {
		b.Stop()
		b.Start()
	}
	for _, w := range kept {
		w.trace = append(w.trace, "both brokers are stopped and started")
		if err := w.readAgain(); err != nil {
			t.Errorf("a restart after these:\n%s\n%v", strings.Join(w.trace, "\n"), err)
		}
		w.close()
	}
}

// readAgain reads all, and repeats what producers wrote last.
func (w *dataWalk) readAgain() error {
	a := w.actors[0]
	if err := w.dial(a); err != nil {
		return err
	}
	w.topics = slices.DeleteFunc(w.topics, (*dataTopic).compacted) // a start compacts
	for _, topic := range w.topics {
		for i := range topic.logs {
			topic.logs[i].unread = true
		}
		for side := range sides {
			if err := w.awaitTopic(a, side, topic); err != nil {
				return err
			}
		}
	}
	if err := w.readBack(); err != nil {
		return err
	}
	w.restarted = true
	for _, topic := range w.topics {
		for i := range topic.logs {
			for _, x := range w.writers {
				// After a restart, Kafka recognizes only a producer's last batch.
				newest, found := x.newest[fmt.Sprint(topic.name, i)]
				last := newest.batch
				// Kafka forgets a producer by what its records say, kaas by when it wrote.
				if found && (topic.stamped() || last.max > w.startMs-12*60*60_000) {
					if _, err := w.write(a, 9, -1, nil, []writtenPart{{topic: topic, partition: int32(i), batch: &last}}, false); err != nil {
						return err
					}
				}
			}
		}
	}
	return nil
}

func newDataWalk(t *testing.T, brokers [2]*harness.Broker, seed uint64, unique string) *dataWalk {
	t.Helper()
	w := &dataWalk{t: t, brokers: brokers, random: rand.New(rand.NewPCG(seed, 2)), startMs: time.Now().UnixMilli(), unique: fmt.Sprintf("%s-%d", unique, seed)}
	w.txnPair = &txnPair{groupPair: &groupPair{pair: &pair{}}, unique: w.unique}
	for i := range 2 {
		w.actors = append(w.actors, &dataActor{symbol: fmt.Sprint("c", i)})
	}
	return w
}

func (w *dataWalk) run() error {
	for _, a := range w.actors {
		if err := w.dial(a); err != nil {
			return err
		}
	}
	w.conns = w.actors[0].conns
	for i := range 2 {
		if err := w.makeTopic(fmt.Sprintf("data-%d-%s", i, w.unique)); err != nil {
			return err
		}
	}
	if err := w.makeProducers(); err != nil {
		return err
	}
	sum := 0
	for _, o := range dataOperations {
		sum += o.weight
	}
	for step := range dataSteps {
		a, n := pick(w.random, w.actors...), w.random.IntN(sum)
		for _, o := range dataOperations {
			if n -= o.weight; n < 0 {
				if err := o.do(w, a); err != nil {
					return err
				}
				break
			}
		}
		if w.rarely(6) || step == dataSteps-1 {
			if err := w.readBack(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *dataWalk) rarely(times int) bool { return w.random.IntN(times) == 0 }

func (w *dataWalk) dial(a *dataActor) error {
	for side, b := range w.brokers {
		if a.conns[side] != nil {
			_ = a.conns[side].Close()
		}
		conn, err := net.Dial("tcp", b.Address)
		if err != nil {
			return fmt.Errorf("%s: %w", sides[side], err)
		}
		a.conns[side] = conn
	}
	return nil
}

// close ends sessions, transactions and topics, so that walks leave nothing to those after them.
func (w *dataWalk) close() {
	for side := range sides {
		for _, t := range w.topics {
			q := kmsg.NewPtrDeleteTopicsRequest()
			q.Version, q.TopicNames, q.TimeoutMillis = 3, []string{t.name}, 10_000
			if err := write(w.actors[0].conns[side], q); err == nil {
				_, _ = await(w.actors[0].conns[side], q, walkPatience) // what is left is in nobody's way
			}
		}
	}
	for _, a := range w.actors {
		for _, conn := range a.conns {
			if conn != nil {
				_ = conn.Close()
			}
		}
	}
}

// makeTopic creates a topic of a random configuration on both and waits until it is served.
func (w *dataWalk) makeTopic(name string) error {
	topic := &dataTopic{name: name, configs: w.someConfigs(), logs: make([]dataLog, 2)}
	w.trace = append(w.trace, fmt.Sprintf("topic %s %v", name, topic.configs))
	a := w.actors[0]
	for side := range sides {
		one := kmsg.NewCreateTopicsRequestTopic()
		one.Topic, one.NumPartitions, one.ReplicationFactor = name, int32(len(topic.logs)), 1
		for key, value := range topic.configs {
			one.Configs = append(one.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		q := kmsg.NewPtrCreateTopicsRequest()
		q.Version, q.TimeoutMillis, q.Topics = 7, 10_000, []kmsg.CreateTopicsRequestTopic{one}
		r, err := w.at(a, side, q)
		if err != nil {
			return err
		}
		made := r.(*kmsg.CreateTopicsResponse).Topics[0]
		if made.ErrorCode != 0 {
			return fmt.Errorf("%s: topic %v: error %d %s", sides[side], topic.configs, made.ErrorCode, quoted(made.ErrorMessage))
		}
		topic.ids[side] = made.TopicID
		if err := w.awaitTopic(a, side, topic); err != nil {
			return err
		}
	}
	w.topics = append(w.topics, topic)
	return nil
}

// awaitTopic asks until no partition says that it is not led yet.
func (w *dataWalk) awaitTopic(a *dataActor, side int, topic *dataTopic) error {
	for deadline := time.Now().Add(walkPatience); ; time.Sleep(2 * time.Millisecond) { // a poll of another process
		r, err := w.at(a, side, topic.lookup(4, -1, -1))
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions, func(p kmsg.ListOffsetsResponseTopicPartition) bool { return p.ErrorCode != 0 }) {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s does not serve %s", sides[side], topic.name)
		}
	}
}

// at asks one side.
func (w *dataWalk) at(a *dataActor, side int, q kmsg.Request) (kmsg.Response, error) {
	if err := write(a.conns[side], q); err != nil {
		return nil, fmt.Errorf("%s: %w", sides[side], err)
	}
	r, err := await(a.conns[side], q, walkPatience)
	if err != nil {
		return nil, fmt.Errorf("%s: %T: %w", sides[side], q, err)
	}
	return r, nil
}

// someConfigs of a topic. What no walk waits for is off: nothing is deleted by age.
func (w *dataWalk) someConfigs() map[string]string {
	r := w.random
	configs := map[string]string{"retention.ms": "-1"}
	set := func(key string, values ...string) {
		if value := pick(r, values...); value != "" {
			configs[key] = value
		}
	}
	set("cleanup.policy", "", "", "", "delete", "compact", "compact,delete")
	set("message.timestamp.type", "", "", "CreateTime", "LogAppendTime")
	set("max.message.bytes", "", "", "", "300", "1000", "100") // the marker of a transaction has 78
	if set("segment.bytes", "", "1048576", "1048576"); configs["segment.bytes"] == "" {
		configs["segment.ms"] = "9223372036854775807" // see deleteRecordsSomehow
	}
	set("index.interval.bytes", "", "", "0", "200")
	set("message.timestamp.before.max.ms", "", "", "3600000")
	set("message.timestamp.after.max.ms", "", "", "3600000", "7200000")
	set("compression.type", "", "producer")
	set("flush.messages", "", "", "3", "1000")
	return configs
}

// someTopic and a partition of it; rarely those that are not there.
func (w *dataWalk) somePartition() (topic *dataTopic, partition int32) {
	topic = pick(w.random, w.topics...)
	return topic, int32(w.random.IntN(len(topic.logs)))
}
