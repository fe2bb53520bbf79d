package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/meta/schemacheck"
)

// slowRegistry is a schemacheck.Validator whose checks all wait once, and then get its verdict.
type slowRegistry struct {
	waiting chan struct{}
	verdict chan schemacheck.Result
}

type slowCheck struct {
	registry *slowRegistry
	result   *schemacheck.Result
}

func (r *slowRegistry) NewCheck(schemacheck.Place) schemacheck.Check { return &slowCheck{registry: r} }

func (c *slowCheck) Begin(string, *config.Topic)                          {}
func (c *slowCheck) Inspect(int32, []byte, []byte, batch.RawHeaders) bool { return c.result != nil }
func (c *slowCheck) Result() *schemacheck.Result                          { return c.result }
func (c *slowCheck) Release()                                             {}

func (c *slowCheck) Await() {
	c.registry.waiting <- struct{}{}
	c.result = new(<-c.registry.verdict)
}

func newValidatingBroker(t *testing.T, action string) *Broker {
	b := newDataBroker(t, testTopics{"plain": 1})
	overrides := map[string]string{config.ValueValidationKey: "true", "schema.validation.action": action}
	testutil.Must(t, b.TopicCreator.EnsureTopic(t.Context(), "checked", 1, overrides))
	return b
}

func partitionResult(t *testing.T, request kmsg.Request, sink *replySink) kmsg.ProduceResponseTopicPartition {
	return receive[*kmsg.ProduceResponse](t, request, sink).Topics[0].Partitions[0]
}

func TestWaitForTheRegistryHoldsNoDecoder(t *testing.T) {
	t.Parallel()
	b := newValidatingBroker(t, "reject")
	registry := &slowRegistry{make(chan struct{}), make(chan schemacheck.Result)}
	b.schemas = registry
	request := produceOne(t, b, 9, -1, "checked", 0, testBatch("value"))
	var waiting []*replySink
	for range cap(b.data.decoders.busy) + 1 {
		waiting = append(waiting, send(t, b, testConnection(), request))
		<-registry.waiting
	}
	large := buildBatch(batch.Builder{Compression: batch.LZ4}, strings.Repeat("a", 2*validateInlinePlainBytes))
	other := produceOne(t, b, 9, -1, "plain", 0, large)
	if p := partitionResult(t, other, send(t, b, testConnection(), other)); p.ErrorCode != 0 {
		t.Errorf("another topic: %+v", p)
	}
	for range waiting {
		registry.verdict <- schemacheck.Result{Faults: []schemacheck.Fault{{Reason: schemacheck.Unavailable, Message: "later"}}}
	}
	for _, sink := range waiting {
		if p := partitionResult(t, request, sink); !kerr.IsRetriable(kerr.ErrorForCode(p.ErrorCode)) || len(p.ErrorRecords) > 0 {
			t.Errorf("the registry cannot tell: %+v", p)
		}
	}
	if end := b.catalog.Topic("checked").Partitions[0].Log.LogEndOffset(); end != 0 {
		t.Errorf("%d records were appended", end)
	}
}

func TestValidationWithoutTheRegistry(t *testing.T) {
	t.Parallel()
	for action, want := range map[string]int16{"reject": kerr.InvalidRecord.Code, "report": 0} {
		b := newValidatingBroker(t, action)
		request := produceOne(t, b, 9, -1, "checked", 0, testBatch("a", "b"))
		p := partitionResult(t, request, send(t, b, testConnection(), request))
		if p.ErrorCode != want || want != 0 && *p.ErrorMessage != registryOffMessage {
			t.Errorf("%s: %+v", action, p)
		}
		if counts := b.data.invalidRecords.countsOf(topicIDOf(t, b, "checked")); counts[schemacheck.Unavailable] != 2 {
			t.Errorf("%s: the counts are %v", action, counts)
		}
	}
}

func TestInvalidRecordsAreLoggedAtABoundedRate(t *testing.T) {
	t.Parallel()
	b := newValidatingBroker(t, "reject")
	checked, plain := meta.UUID(topicIDOf(t, b, "checked")), meta.UUID(topicIDOf(t, b, "plain"))
	result, start := &schemacheck.Result{Counts: [schemacheck.Reasons]int64{schemacheck.Mismatch: 2}}, time.Now()
	for _, step := range []struct {
		topic  meta.UUID
		after  time.Duration
		logged int64
	}{
		{checked, 0, 2},
		{plain, 0, 0},
		{checked, time.Second, 0},
		{plain, time.Second, 4},
		{checked, topicLineInterval, 4},
	} {
		if got := b.data.invalidRecords.count(b.catalog.View(), step.topic, result, start.Add(step.after)); got != step.logged {
			t.Errorf("%+v: a line for %d records", step, got)
		}
	}
}
