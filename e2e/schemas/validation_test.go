//go:build e2e

package schemas

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

const noteSchema = `{"type":"record","name":"Note","fields":[{"name":"text","type":"string"}]}`

// createValidated returns a function that encodes a value of the topic.
func createValidated(t *testing.T, b *harness.Broker, topic string, settings ...string) func(text string) *kgo.Record {
	configs := map[string]*string{"confluent.value.schema.validation": new("true"), "max.message.bytes": new("9000000")}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	_, err := b.Admin(t).CreateTopic(t.Context(), 1, 1, configs, topic)
	testutil.Must(t, err)
	id := newFranz(t, b.SchemaRegistryURL).register(topic+"-value", sr.Schema{Schema: noteSchema}).ID
	return func(text string) *kgo.Record {
		value := binary.AppendVarint(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), int64(len(text)))
		return &kgo.Record{Topic: topic, Value: append(value, text...)}
	}
}

func wantEnd(t *testing.T, b *harness.Broker, topic string, want int64) {
	t.Helper()
	testutil.Eventually(t, func() error {
		ends, err := b.Admin(t).ListEndOffsets(t.Context(), topic)
		if end := ends[topic][0].Offset; err == nil && end != want {
			err = fmt.Errorf("%s ends at %d, want %d", topic, end, want)
		}
		return err
	})
}

// produceBatch sends the records as one batch.
func produceBatch(t *testing.T, b *harness.Broker, codec kgo.CompressionCodec, records ...*kgo.Record) error {
	client := b.Client(t, kgo.ManualFlushing(), kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(8<<20))
	defer client.Close()
	results := make(chan error, len(records))
	for _, r := range records {
		client.Produce(t.Context(), r, func(_ *kgo.Record, err error) { results <- err })
	}
	testutil.Must(t, client.Flush(t.Context()))
	return <-results
}

// validateAll produces what real serializers have written, whole and without its last byte.
func validateAll(t *testing.T, b *harness.Broker, messages []message) {
	created := map[string]bool{}
	for _, m := range messages {
		if !created[m.Topic] {
			b.CreateTopic(t, m.Topic, 1, map[string]*string{"confluent.value.schema.validation": new("true")})
			created[m.Topic] = true
		}
		if err := produceBatch(t, b, kgo.NoCompression(), m.record(m.Topic)); err != nil {
			t.Errorf("%s: %v", m.Topic, err)
		}
		m.Value = m.Value[:len(m.Value)-1]
		if err := produceBatch(t, b, kgo.NoCompression(), m.record(m.Topic)); !errors.Is(err, kerr.InvalidRecord) {
			t.Errorf("%s, cut short: %v", m.Topic, err)
		}
	}
}

func TestBadBatchAppendsNothing(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t, harness.Options{SchemaRegistry: true, HTTP: true})
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	sizes := []int{10, 100_000, 3_000_000}
	for topic, setting := range map[string]string{
		"as-sent": "compression.type=producer", "recoded": "compression.type=lz4", "trusted": "compression.validation.enable=false",
	} {
		note := createValidated(t, b, topic, setting)
		for _, codec := range codecs {
			for _, size := range sizes {
				text := strings.Repeat("a", size)
				testutil.Must(t, produceBatch(t, b, codec, note("first"), note(text), &kgo.Record{Topic: topic}))
				if err := produceBatch(t, b, codec, note("first"), note(text+"\xff")); !errors.Is(err, kerr.InvalidRecord) {
					t.Errorf("%s, codec %v, %d bytes: %v", topic, codec, size, err)
				}
			}
		}
		wantEnd(t, b, topic, int64(3*len(codecs)*len(sizes)))
		series := fmt.Sprintf(`kaas_topic_invalid_records_total{topic=%q,reason="mismatch"}`, topic)
		if got := b.Metric(series); got != float64(len(codecs)*len(sizes)) {
			t.Errorf("%s is %v", series, got)
		}
	}
	for _, part := range []string{"failed schema validation", "ANONYMOUS", "127.0.0.1", "kgo", "field text"} {
		if !strings.Contains(b.Log(), part) {
			t.Errorf("the log lacks %q", part)
		}
	}
}

func TestValidationInATransaction(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t, harness.Options{SchemaRegistry: true})
	note := createValidated(t, b, "notes")
	for i, records := range [][]*kgo.Record{{note("\xff")}, {note("good"), note("\xff")}} {
		client := b.Client(t, kgo.TransactionalID(fmt.Sprint("writer-", i)))
		testutil.Must(t, client.BeginTransaction())
		var err error
		for _, r := range records {
			testutil.Must(t, err)
			err = client.ProduceSync(t.Context(), r).FirstErr()
		}
		if !errors.Is(err, kerr.InvalidRecord) {
			t.Errorf("record %d of a transaction: %v", len(records), err)
		}
		testutil.Must(t, client.EndTransaction(t.Context(), kgo.TryAbort))
	}
	client := b.Client(t, kgo.TransactionalID("writer"), kgo.ConsumeTopics("notes"))
	testutil.Must(t, client.BeginTransaction())
	testutil.Must(t, client.ProduceSync(t.Context(), note("last")).FirstErr())
	testutil.Must(t, client.EndTransaction(t.Context(), kgo.TryCommit))
	var stored []*kgo.Record
	for len(stored) < 2 {
		fetches := client.PollFetches(harness.Context(t))
		testutil.Must(t, fetches.Err())
		stored = append(stored, fetches.Records()...)
	}
	if string(stored[0].Value) != string(note("good").Value) || string(stored[1].Value) != string(note("last").Value) {
		t.Errorf("the log has %q and %q", stored[0].Value, stored[1].Value)
	}
}

// A topic that only reports takes anything, and so does its copy after it has begun to reject.
func TestReportedRecordsAreStoredAndMirrored(t *testing.T) {
	t.Parallel()
	source := harness.StartBroker(t, harness.Options{SchemaRegistry: true, HTTP: true})
	createValidated(t, source, "notes", "schema.validation.action=report")
	plain := func() *kgo.Record { return &kgo.Record{Topic: "notes", Value: []byte("{}"), Timestamp: time.Now()} }
	testutil.Must(t, produceBatch(t, source, kgo.NoCompression(), plain(), plain()))
	if got := source.Metric(`kaas_topic_invalid_records_total{topic="notes",reason="no_schema_id"}`); got != 2 {
		t.Errorf("%v records were counted", got)
	}
	kaas(t, "topics", "alter", "notes", "--config", "schema.validation.action=reject", "-b", source.Address)

	standby := startStandby(t, source)
	wantEnd(t, standby, "notes", 2)
	kaas(t, "mirror", "promote", "--all", "-b", standby.Address)
	if err := produceBatch(t, standby, kgo.NoCompression(), plain()); !errors.Is(err, kerr.InvalidRecord) {
		t.Errorf("after the promotion: %v", err)
	}
}
