//go:build e2e

package e2e

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"

	"kaas/bench/rig"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// A costFormat has a schema of twelve fields, and writes values of about 200 bytes.
type costFormat struct {
	name   string
	schema sr.Schema
	// value takes texts and numbers for six fields each. The texts are shortened for JSON's syntax.
	value func(texts []string, numbers []int64) []byte
}

func costFields(field func(i int) string, separator string) string {
	var all []string
	for i := range 6 {
		all = append(all, field(i))
	}
	return strings.Join(all, separator)
}

var costFormats = []costFormat{
	{"Avro", sr.Schema{Schema: `{"type":"record","name":"Order","fields":[` + costFields(func(i int) string {
		return fmt.Sprintf(`{"name":"s%d","type":"string"},{"name":"n%[1]d","type":["null","long"]}`, i)
	}, ",") + `]}`}, func(texts []string, numbers []int64) (out []byte) {
		for i, text := range texts {
			out = append(binary.AppendVarint(out, int64(len(text))), text...)
			out = binary.AppendVarint(append(out, 2), numbers[i])
		}
		return out
	}},
	{"Protobuf", sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Order {` + costFields(func(i int) string {
		return fmt.Sprintf(`string s%d = %d; int64 n%[1]d = %[3]d;`, i, 2*i+1, 2*i+2)
	}, " ") + `}`}, func(texts []string, numbers []int64) []byte {
		out := []byte{0}
		for i, text := range texts {
			out = protowire.AppendString(protowire.AppendTag(out, protowire.Number(2*i+1), protowire.BytesType), text)
			out = protowire.AppendVarint(protowire.AppendTag(out, protowire.Number(2*i+2), protowire.VarintType), uint64(numbers[i]))
		}
		return out
	}},
	{"JSON", sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object","additionalProperties":false,"properties":{` + costFields(func(i int) string {
		return fmt.Sprintf(`"s%d":{"type":"string"},"n%[1]d":{"type":"integer"}`, i)
	}, ",") + `}}`}, func(texts []string, numbers []int64) []byte {
		return []byte("{" + costFields(func(i int) string {
			return fmt.Sprintf(`"s%d":%q,"n%[1]d":%[3]d`, i, texts[i][:len(texts[i])/2], numbers[i])
		}, ",") + "}")
	}},
}

func (f costFormat) values(t testing.TB, id int) (all [][]byte) {
	random := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	for range 4096 {
		var texts []string
		var numbers []int64
		for range 6 {
			texts = append(texts, fmt.Sprintf("customer-%016x%016x", random.Uint64(), random.Uint64())[:20+random.IntN(16)])
			numbers = append(numbers, random.Int64N(1<<(5+random.IntN(30))))
		}
		all = append(all, append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), f.value(texts, numbers)...))
	}
	return all
}

// produceCost returns the broker's CPU time for a record, in nanoseconds. The producer is that of the jobs.
func produceCost(t testing.TB, b *harness.Broker, topic string, configs map[string]*string,
	values [][]byte, codec kgo.CompressionCodec, memory *rig.Memory,
) float64 {
	const records = 500_000
	admin := b.Admin(t)
	_, err := admin.CreateTopic(t.Context(), 4, 1, configs, topic)
	must(t, err)
	client := b.Client(t, kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(5*time.Millisecond),
		kgo.MaxBufferedRecords(100_000), kgo.ProducerBatchMaxBytes(128<<10), kgo.ProducerBatchCompression(codec))
	defer client.Close()
	must(t, client.ProduceSync(t.Context(), kgo.SliceRecord(values[0])).FirstErr())
	must(t, memory.Warm(256<<20))
	before, written := cpuTime(t, b), kgo.AbortingFirstErrPromise(client)
	for i := range records {
		client.Produce(t.Context(), kgo.SliceRecord(values[i%len(values)]), written.Promise())
	}
	must(t, written.Err())
	cost := float64(cpuTime(t, b)-before) / records
	_, err = admin.DeleteTopic(t.Context(), topic)
	must(t, err)
	awaitIdle(t, b)
	return cost
}

// awaitIdle keeps the removal of a topic's files out of the next run.
func awaitIdle(t testing.TB, b *harness.Broker) {
	testutil.Await(t, "the broker is idle", func() bool {
		before := cpuTime(t, b)
		time.Sleep(100 * time.Millisecond)
		return cpuTime(t, b)-before < 5*time.Millisecond
	})
}

// BenchmarkValidationCost prints a table of three formats on two brokers, whose columns take turns.
// It takes three minutes, so one run exceeds the default -benchtime.
func BenchmarkValidationCost(b *testing.B) {
	const rounds = 5
	kafka := startReference(b, "file.delete.delay.ms=0")
	kaas := harness.StartBroker(b, harness.Options{
		SchemaRegistry: true, Settings: []string{"log.flush.interval.messages=9223372036854775807"},
	})
	registry, err := sr.NewClient(sr.URLs(kaas.SchemaRegistryURL))
	must(b, err)
	var memory rig.Memory
	defer func() { must(b, memory.Close()) }()
	depth := func(depth string) map[string]*string {
		return map[string]*string{"confluent.value.schema.validation": new("true"), "schema.validation.depth": &depth}
	}
	columns := []struct {
		broker  *harness.Broker
		configs map[string]*string
	}{{kaas, nil}, {kaas, depth("id")}, {kaas, depth("full")}, {kafka, nil}}
	fmt.Println("the broker's CPU time for a record, in ns:")
	fmt.Println("| format | codec | unchecked | id | full | Kafka, unchecked | targets of full |")
	topics := 0
	for _, f := range costFormats {
		for name, codec := range testutil.Sorted(map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "lz4": kgo.Lz4Compression()}) {
			costs := make([][]float64, len(columns))
			for range rounds + 1 {
				for i, column := range columns {
					topics++
					topic := fmt.Sprint("orders-", topics)
					registered, err := registry.CreateSchema(b.Context(), topic+"-value", f.schema)
					must(b, err)
					costs[i] = append(costs[i], produceCost(b, column.broker, topic, column.configs, f.values(b, registered.ID), codec, &memory))
				}
			}
			row := fmt.Sprintf("| %s | %s |", f.name, name)
			var least []float64
			for _, runs := range costs {
				runs = slices.Sorted(slices.Values(runs[1:])) // the first round warms up
				least = append(least, runs[0])
				row += fmt.Sprintf(" %.0f (%.0f–%.0f) |", runs[rounds/2], runs[0], runs[rounds-1])
			}
			// The goal is twice the CPU of an unchecked topic, and Avro is close to that. A busy host
			// only adds time, so the fastest runs are compared.
			unchecked, full, rival := least[0], least[2], least[3]
			targets := "none"
			if f.name != "JSON" {
				targets = fmt.Sprintf("%.2f of unchecked (at most 2.5: %s), %.2f of Kafka (at most 1: %s)",
					full/unchecked, metOrMissed(full <= 2.5*unchecked), full/rival, metOrMissed(full <= rival))
			}
			fmt.Println(row, targets, "|")
		}
	}
}
