package driver

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/kaastest"
)

func TestCheckCopy(t *testing.T) {
	t.Parallel()
	topics := []struct {
		name, values, problem string
	}{
		{"source", "abc", ""},
		{"same", "abc", ""},
		{"short", "ab", "ends at the offsets"},
		{"repeated", "abcc", "ends at the offsets"},
		{"reordered", "acb", "other records"},
	}
	var options []kaastest.Option
	for _, topic := range topics {
		options = append(options, kaastest.WithTopic(topic.name, 1))
	}
	address := kaastest.Start(t, options...).Address()
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var records []*kgo.Record
	for _, topic := range topics {
		for _, value := range []byte(topic.values) {
			records = append(records, &kgo.Record{Topic: topic.name, Value: []byte{value}})
		}
	}
	if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	source, err := ReadContents(t.Context(), address, "source", 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range topics {
		err := source.CheckCopy(t.Context(), address, topic.name)
		if (err == nil) != (topic.problem == "") || err != nil && !strings.Contains(err.Error(), topic.problem) {
			t.Errorf("%s: got the error %v, want %q", topic.name, err, topic.problem)
		}
	}
}
