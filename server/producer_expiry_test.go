package server

import (
	"testing"

	"kaas/internal/testkit/testutil"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestIdleProducersExpireAtTheirOwnInterval(t *testing.T) {
	t.Parallel()
	s, _, err := startFromEnv(t, true, t.TempDir(), appsPlaintext, "KAFKA_CREATE_TOPICS=t:1:1", "KAFKA_LOG_INITIAL_TASK_DELAY_MS=3600000",
		"KAFKA_PRODUCER_ID_EXPIRATION_MS=1", "KAFKA_PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS=10")
	if err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.network.Addrs()["APPS"].String()), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	record, err := client.ProduceSync(t.Context(), kgo.StringRecord("x")).First()
	if err != nil || record.ProducerID < 0 {
		t.Fatalf("no idempotent write: %+v, %v", record, err)
	}
	testutil.Await(t, "the producer is forgotten", func() bool { return len(s.store.All()[0].Producers().List()) == 0 })
}
