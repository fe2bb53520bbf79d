package config

import (
	"fmt"
	"math"
	"slices"
	"testing"
)

// The wanted values are the answers of Apache Kafka 4.4.
func TestDescribedValuesAreParsed(t *testing.T) {
	t.Parallel()
	b := mustLoad(t, "log.cleanup.policy=compact, delete\nlog.preallocate=FALSE\nnum.partitions=03\nlog.cleaner.min.cleanable.ratio=.50\n"+
		"log.cleaner.io.max.bytes.per.second=50000000\ngroup.consumer.session.timeout.ms=+046000\nlistener.name.plaintext.max.connections=0100")
	if err := b.SetDynamic(map[string]string{"log.cleaner.io.buffer.load.factor": ".80"}, nil); err != nil {
		t.Fatal(err)
	}
	typed := map[string]string{"cleanup.policy": "delete , compact,delete", "retention.ms": " +0864", "preallocate": "TRUE",
		"min.cleanable.dirty.ratio": "0.0001", "compression.type": " lz4 "}
	topic, plain, broker := b.DescribeTopic(typed), b.DescribeTopic(nil), b.Describe()
	group := GroupKeys.Describe(b, map[string]string{"consumer.heartbeat.interval.ms": " +06000"})
	for _, c := range []struct {
		entries   []Entry
		key, want string // the value, then the synonyms
	}{
		{topic, "cleanup.policy", "delete,compact|delete,compact|compact, delete|delete"},
		{topic, "retention.ms", "864|864"},
		{topic, "preallocate", "true|true|FALSE|false"},
		{topic, "min.cleanable.dirty.ratio", "1.0E-4|1.0E-4|.50|0.5"},
		{topic, "compression.type", "lz4|lz4|producer"},
		{plain, "cleanup.policy", "compact,delete|compact, delete|delete"},
		{plain, "min.cleanable.dirty.ratio", "0.5|.50|0.5"},
		{broker, "num.partitions", "3|03|1"},
		{broker, "log.cleaner.io.max.bytes.per.second", "5.0E7|50000000|1.7976931348623157E308"},
		{broker, "log.cleaner.io.buffer.load.factor", "0.8|.80|0.9"},
		{group, "consumer.session.timeout.ms", "46000|+046000|45000"},
		{group, "consumer.heartbeat.interval.ms", "6000|6000|5000"},
		{ClientMetricsKeys.Describe(b, map[string]string{"metrics": "a, b"}), "metrics", "a,b|a,b"},
		// Kafka leaves these as they were written.
		{b.DescribeCluster(), "log.cleaner.io.buffer.load.factor", ".80|.80"},
		{broker, "listener.name.plaintext.max.connections", "0100|0100|2147483647"},
		{b.DescribeTopicAsWritten(typed), "preallocate", "TRUE|TRUE|FALSE|false"},
	} {
		i := slices.IndexFunc(c.entries, func(e Entry) bool { return e.Key.Name == c.key })
		if i < 0 {
			t.Fatalf("%s is not described", c.key)
		}
		got := c.entries[i].Value
		for _, synonym := range c.entries[i].Synonyms {
			got += "|" + synonym.Value
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.key, got, c.want)
		}
	}
}

func TestDoublesAreRenderedAsInJava(t *testing.T) {
	t.Parallel()
	var got []string
	for _, f := range []float64{0, 1, 0.001, 0.00025, 9999999, 1e7, -1.5e10, math.MaxFloat64, math.Inf(1), math.Inf(-1)} {
		got = append(got, formatDouble(f))
	}
	if want := "[0.0 1.0 0.001 2.5E-4 9999999.0 1.0E7 -1.5E10 1.7976931348623157E308 Infinity -Infinity]"; fmt.Sprint(got) != want {
		t.Errorf("%v, want %s", got, want)
	}
}
