//go:build e2e

package schemas

import (
	"encoding/json"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

type client struct {
	name string
	run  func(*testing.T, job) result
	// writes is the number of its messages.
	writes int
	// cannotRead is nil if it reads them all.
	cannotRead func(message) bool
}

func clients(t *testing.T) []client {
	here, err := filepath.Abs(".")
	testutil.Must(t, err)
	installed := output(t, nil, "../clients/fetch", here)
	jars := output(t, nil, "env", "KAAS_KAFKA_POM="+here+"/pom.xml", "../kafka/fetch") + "/*"
	return []client{
		{name: "python", writes: 6, run: program(installed+"/venv/bin/python", "client.py")},
		{name: "js", writes: 6, run: program("env", "NODE_PATH="+installed+"/node_modules", "node", "client.js")},
		{name: "franz-go", writes: 6, run: runFranz},
		{
			name: "java", writes: 1,
			run:        program("java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars, "SchemaClient.java"),
			cannotRead: func(m message) bool { return m.Type != "AVRO" || len(m.Header) > 0 },
		},
	}
}

func wantOrder(t *testing.T, topic string, value json.RawMessage) {
	t.Helper()
	var got, want any
	testutil.Must(t, json.Unmarshal([]byte(orderJSON), &want))
	if json.Unmarshal(value, &got) != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%s: read %s, want %s", topic, value, orderJSON)
	}
}

// Each client reads what all of them wrote, in three formats, with a reference, and with the id
// in the payload and in a header.
func TestClientsReadEachOther(t *testing.T) {
	b := harness.StartBroker(t, harness.Options{SchemaRegistry: true})
	j := newJob(t, b.SchemaRegistryURL)
	all := clients(t)
	var messages []message
	for _, c := range all {
		t.Run(c.name+" writes", func(t *testing.T) {
			r := c.run(t, j)
			messages = append(messages, r.Messages...)
			want := outcome{Refused: 409, WithoutLevel: 40408, Versions: []int{1, 2}, Deleted: 40401}
			if len(r.Messages) != c.writes || !reflect.DeepEqual(r.Outcomes, []outcome{want, want, want}) {
				t.Errorf("%d messages and %+v, want %d and three times %+v", len(r.Messages), r.Outcomes, c.writes, want)
			}
		})
	}
	// A descriptor from one client and the text from another are one schema.
	registry := newFranz(t, j.URL)
	for _, f := range j.Formats {
		versions, err := registry.SubjectVersions(t.Context(), f.ReferenceName)
		if err != nil || len(versions) != 1 {
			t.Errorf("%s has the versions %v, %v, want one", f.ReferenceName, versions, err)
		}
	}
	b.StopCleanly()
	b.Start()
	j.URL = b.SchemaRegistryURL
	for _, c := range all {
		t.Run(c.name+" reads", func(t *testing.T) {
			j.Read = slices.Clone(messages)
			if c.cannotRead != nil {
				j.Read = slices.DeleteFunc(j.Read, c.cannotRead)
			}
			values := c.run(t, j).Values
			if len(values) != len(j.Read) {
				t.Fatalf("%d values for %d messages", len(values), len(j.Read))
			}
			for i, value := range values {
				wantOrder(t, j.Read[i].Topic, value)
			}
		})
	}
	t.Run("kaas consume reads", func(t *testing.T) { consumeAll(t, b, messages) })
	t.Run("the broker validates", func(t *testing.T) { validateAll(t, b, messages) })
}

func (m message) record(topic string) *kgo.Record {
	record := &kgo.Record{Topic: topic, Value: m.Value}
	if len(m.Header) > 0 {
		record.Headers = []kgo.RecordHeader{{Key: "__value_schema_id", Value: m.Header}}
	}
	return record
}

func consumeAll(t *testing.T, b *harness.Broker, messages []message) {
	b.CreateTopic(t, "orders", 1, nil)
	producer := b.Client(t)
	for _, m := range messages {
		testutil.Must(t, producer.ProduceSync(t.Context(), m.record("orders")).FirstErr())
	}
	lines := strings.Split(kaas(t, "consume", "orders", "-b", b.Address, "--from-beginning", "--exit", "-o", "json"), "\n")
	if len(lines) != len(messages) {
		t.Fatalf("%d lines for %d messages", len(lines), len(messages))
	}
	for i, line := range lines {
		var record struct{ DecodedValue json.RawMessage }
		testutil.Must(t, json.Unmarshal([]byte(line), &record))
		wantOrder(t, messages[i].Topic, record.DecodedValue)
	}
}
