package broker

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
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

func (c *slowCheck) Begin(string, *config.Topic, int32)                   {}
func (c *slowCheck) Inspect(int32, []byte, []byte, batch.RawHeaders) bool { return c.result != nil }
func (c *slowCheck) Result() *schemacheck.Result                          { return c.result }
func (c *slowCheck) Release()                                             {}

func (c *slowCheck) Await() bool {
	c.registry.waiting <- struct{}{}
	c.result = new(<-c.registry.verdict)
	return false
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

// longCheck asks for more steps, and then takes until it gets its verdict.
type longCheck struct {
	slowCheck
	isLong bool
}

type longChecks struct{ slowRegistry }

func (r *longChecks) NewCheck(schemacheck.Place) schemacheck.Check {
	return &longCheck{slowCheck: slowCheck{registry: &r.slowRegistry}}
}

func (c *longCheck) Await() bool {
	c.isLong = true
	c.registry.waiting <- struct{}{}
	return true
}

func (c *longCheck) Inspect(int32, []byte, []byte, batch.RawHeaders) bool {
	if c.isLong {
		c.result = new(<-c.registry.verdict)
	}
	return c.isLong
}

func TestLongChecksLeaveDecodersFree(t *testing.T) {
	t.Parallel()
	b := newValidatingBroker(t, "reject")
	registry := &longChecks{slowRegistry{make(chan struct{}), make(chan schemacheck.Result)}}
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
		registry.verdict <- schemacheck.Result{TooLarge: true, Faults: []schemacheck.Fault{{Reason: schemacheck.TooComplex}}}
	}
	for _, sink := range waiting {
		if p := partitionResult(t, request, sink); p.ErrorCode != kerr.MessageTooLarge.Code || len(p.ErrorRecords) > 0 {
			t.Errorf("a batch that takes too many steps: %+v", p)
		}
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

func TestEachOffenderIsLoggedAtABoundedRate(t *testing.T) {
	t.Parallel()
	var r invalidRecords
	start := time.Now()
	for _, step := range []struct {
		after time.Duration
		lines int
	}{
		{0, linesPerSecond},
		{time.Second / 2, 0},
		{time.Second, 5},
		{offenderInterval - 1, 0},
		{offenderInterval, linesPerSecond},
	} {
		lines := 0
		for client := range linesPerSecond + 5 {
			if r.mayLog(offender{topic: "t", clientID: strconv.Itoa(client)}, start.Add(step.after)) {
				lines++
			}
		}
		if lines != step.lines {
			t.Errorf("after %v: %d lines, want %d", step.after, lines, step.lines)
		}
	}
}
