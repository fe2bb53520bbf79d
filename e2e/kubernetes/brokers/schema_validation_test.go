//go:build kubernetes

package brokers

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
)

// Each record has a schema that was registered just before it, through either broker.
func TestValidationOnSeveralBrokers(t *testing.T) {
	env, err := shared.Get()
	must(t, err)
	c := newManifestCluster(t, env)
	c.StartOperator(harness.Overrides("schema.registry.listeners=http://localhost:8081")...) // as in the chart
	c.Start(0, 1)
	const partitions = 4
	client := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	validation := map[string]*string{"confluent.value.schema.validation": new("true")}
	_, err = kadm.NewClient(client).CreateTopic(t.Context(), partitions, 1, validation, "payments")
	must(t, err)
	var fields []string
	for i := range int32(5 * partitions) {
		fields = append(fields, fmt.Sprint("f", i))
		answer := c.registerByREST(i/partitions%2, "payments-value", paymentSchema(fields...))
		var id uint32
		_, err := fmt.Sscanf(answer[strings.Index(answer, `"id":`)+1:], `id":%d`, &id)
		if err != nil {
			t.Fatalf("%s: %v", answer, err)
		}
		value := append(binary.BigEndian.AppendUint32([]byte{0}, id), make([]byte, len(fields))...)
		produce := func(value []byte) error {
			return client.ProduceSync(t.Context(), &kgo.Record{Topic: "payments", Partition: i % partitions, Value: value}).FirstErr()
		}
		must(t, produce(value))
		if err := produce(value[:len(value)-1]); !errors.Is(err, kerr.InvalidRecord) {
			t.Errorf("a record without its last field: %v", err)
		}
	}
}
