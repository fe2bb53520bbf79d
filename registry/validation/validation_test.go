package validation

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/meta/schemacheck"
	"kaas/registry"
	"kaas/registry/format"
	"kaas/registry/state"
)

const (
	avroOrder     = `{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"paid","type":"boolean"}]}`
	protobufOrder = `syntax = "proto3"; package shop; message Order { string note = 1; } message Refund { int64 cents = 1; }`
	jsonOrder     = `{"title":"Order","type":"object","properties":{"cents":{"type":"integer"}}}`
)

var admin = registry.Caller{Trusted: true}

// lagging is the log of a broker that sees a change only when it catches up.
type lagging struct {
	*memregistry.Log
	image    *state.Image
	catchUps int
}

func (l *lagging) Image() *state.Image { return l.image }

func (l *lagging) CatchUp(ctx context.Context) (*state.Image, error) {
	l.catchUps++
	image, err := l.Log.CatchUp(ctx)
	if err == nil {
		l.image = image
	}
	return image, err
}

type fixture struct {
	t         testing.TB
	leader    *memregistry.Registry
	log       *lagging
	validator *Validator
	// These describe the last check.
	passes int
	isLong bool
}

func newFixture(t testing.TB, o registry.Options) *fixture {
	leader := memregistry.New(o)
	log := &lagging{Log: leader.Log, image: leader.Log.Image()}
	return &fixture{t: t, leader: leader, log: log, validator: New(leader.Service, log)}
}

func (f *fixture) register(subject string, t format.Type, text string) *state.Schema {
	f.t.Helper()
	request := registry.Request{Subject: subject, Content: state.Content{Type: t, Text: text}}
	registered, err := f.leader.Service.Register(f.t.Context(), admin, request)
	testutil.Must(f.t, err)
	return registered.Schema
}

func framed(s *state.Schema, payload string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(s.ID)), payload...)
}

func byGUID(s *state.Schema, payload string) []byte {
	return slices.Concat([]byte{1}, s.GUID[:], []byte(payload))
}

func inHeader(name, value []byte) batch.Record {
	return batch.Record{Value: value, Headers: []batch.Header{{Key: []byte("__value_schema_id"), Value: name}}}
}

func rulesOf(t testing.TB, settings ...string) *config.Topic {
	overrides := map[string]string{config.ValueValidationKey: "true"}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		overrides[key] = value
	}
	rules, err := config.ParseTopic(nil, overrides)
	testutil.Must(t, err)
	return &rules
}

func batchOf(t testing.TB, records ...batch.Record) batch.View {
	var builder batch.Builder
	for _, r := range records {
		builder.Append(0, r.Key, r.Value, r.Headers...)
	}
	built, err := builder.Build(nil)
	testutil.Must(t, err)
	return built
}

// check validates a batch of the topic "orders" as a worker does.
func (f *fixture) check(rules *config.Topic, records ...batch.Record) schemacheck.Result {
	f.t.Helper()
	c, v := f.validator.NewCheck(schemacheck.OnWorker), batchOf(f.t, records...)
	defer c.Release()
	c.Begin("orders", rules, v.RecordCount())
	f.passes, f.isLong = 1, false
	for {
		_, err := v.SummarizeWith(batch.Bounds{}, c)
		if !errors.Is(err, batch.ErrOverBudget) {
			testutil.Must(f.t, err)
			return *c.Result()
		}
		f.isLong = c.Await()
		f.passes++
	}
}

// expect takes "" for a record that passes, and else its reason and parts of its message.
func (f *fixture) expect(rules *config.Topic, record batch.Record, want ...string) {
	f.t.Helper()
	got := ""
	for _, fault := range f.check(rules, record).Faults {
		got += fault.Reason.String() + ": " + fault.Message
	}
	for _, part := range want {
		if (got == "") != (part == "") || !strings.Contains(got, part) {
			f.t.Errorf("key %q, value %q, headers %q: got %q, want %q", record.Key, record.Value, record.Headers, got, part)
		}
	}
}

func value(data []byte) batch.Record { return batch.Record{Value: data} }

func TestEachFormatAndFraming(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		format                        format.Type
		text, index, good, bad, field string
	}{
		{format.Avro, avroOrder, "", "\x01", "\x07", "paid"},
		{format.Protobuf, protobufOrder, "\x00", "\x0a\x01a", "\x0a\x01\xff", "note"},
		{format.Protobuf, protobufOrder, "\x02\x02", "\x08\x01", "\x08", "cents"},
		{format.JSON, jsonOrder, "", `{"cents":1}`, `{"cents":"1"}`, "cents"},
	} {
		f := newFixture(t, registry.Options{})
		s := f.register("orders-value", c.format, c.text)
		full, idOnly := rulesOf(t), rulesOf(t, "schema.validation.depth=id")
		for _, name := range []func(*state.Schema, string) []byte{framed, byGUID} {
			for _, record := range []func(string) batch.Record{
				func(payload string) batch.Record { return value(name(s, c.index+payload)) },
				func(payload string) batch.Record { return inHeader(name(s, c.index), []byte(payload)) },
			} {
				f.expect(full, record(c.good), "")
				f.expect(full, record(c.bad), "mismatch", `subject "orders-value"`, c.field)
				f.expect(full, record(c.good+"\x00"), "mismatch")
				f.expect(idOnly, record(c.bad), "")
			}
		}
	}
}

func TestMessageIndexFollowsTheID(t *testing.T) {
	t.Parallel()
	f := newFixture(t, registry.Options{})
	s := f.register("orders-value", format.Protobuf, protobufOrder)
	f.expect(rulesOf(t), inHeader(byGUID(s, ""), []byte("\x00\x0a\x01a")), "mismatch", "index")
}

func TestSchemaMustBelongToTheSubject(t *testing.T) {
	t.Parallel()
	for _, depth := range []string{"full", "id"} {
		f, rules := newFixture(t, registry.Options{}), rulesOf(t, "schema.validation.depth="+depth)
		own, other := f.register("orders-value", format.Avro, avroOrder), f.register("other", format.Avro, `"boolean"`)
		f.expect(rules, batch.Record{Key: []byte("plain")}, "")
		f.expect(rules, value([]byte{}), "no_schema_id", "orders-value")
		f.expect(rules, value([]byte(`{"paid":true}`)), "no_schema_id")
		f.expect(rules, value(framed(other, "\x01")), "wrong_subject", "orders-value")
		f.expect(rules, value(byGUID(other, "\x01")), "wrong_subject")
		f.expect(rules, value(framed(&state.Schema{ID: 99}, "\x01")), "unknown_schema", "99")
		f.expect(rules, inHeader([]byte("x"), framed(own, "\x01")), "no_schema_id", "header")
		f.expect(rules, inHeader(framed(other, ""), framed(own, "\x01")), "wrong_subject")

		for _, step := range []struct {
			permanent bool
			want      string
		}{{false, ""}, {true, "unknown_schema"}} {
			_, err := f.leader.Service.DeleteSubject(t.Context(), admin, "orders-value", step.permanent)
			testutil.Must(t, err)
			f.log.image = f.leader.Log.Image()
			f.expect(rules, value(framed(own, "\x01")), step.want)
		}
	}
}

func TestKeysHaveTheirOwnSubject(t *testing.T) {
	t.Parallel()
	f := newFixture(t, registry.Options{})
	key, order := f.register("orders-key", format.Avro, `"int"`), f.register("orders-value", format.Avro, avroOrder)
	both := rulesOf(t, config.KeyValidationKey+"=true")
	f.expect(both, batch.Record{Key: framed(key, "\x02"), Value: framed(order, "\x01")}, "")
	f.expect(both, batch.Record{Key: framed(order, "\x01")}, "wrong_subject", `The key does not fit subject "orders-key"`)
	f.expect(both, batch.Record{Key: framed(key, "\x02"), Value: framed(key, "\x02")}, "The value")
	onlyKeys := rulesOf(t, config.KeyValidationKey+"=true", config.ValueValidationKey+"=false")
	f.expect(onlyKeys, batch.Record{Value: []byte("plain")}, "")
}

func TestStrategiesByRecordName(t *testing.T) {
	t.Parallel()
	for strategy, prefix := range map[string]string{"RecordNameStrategy": "", "TopicRecordNameStrategy": "orders-"} {
		for _, depth := range []string{"full", "id"} {
			f := newFixture(t, registry.Options{})
			rules := rulesOf(t, "schema.validation.depth="+depth,
				"confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject."+strategy)
			titled := f.register(prefix+"Order", format.JSON, jsonOrder)
			refund := f.register(prefix+"shop.Refund", format.Protobuf, protobufOrder)
			misplaced := f.register("orders-value", format.Avro, avroOrder)
			untitled := f.register("untitled", format.JSON, `{}`)
			f.expect(rules, value(framed(titled, "{}")), "")
			f.expect(rules, value(framed(misplaced, "\x01")), "wrong_subject", `"`+prefix+`shop.Order"`)
			f.expect(rules, value(framed(untitled, "{}")), "wrong_subject", "no record name")
			isRefund, isOrder := value(framed(refund, "\x02\x02")), value(framed(refund, "\x00"))
			faults := f.check(rules, isRefund, isOrder, isRefund).Faults
			if len(faults) != 1 || faults[0].Index != 1 || faults[0].Reason != schemacheck.WrongSubject {
				t.Errorf("%s: two messages of one file give %v", strategy, faults)
			}
		}
	}
}

func TestSubjectInAnotherContext(t *testing.T) {
	t.Parallel()
	f, rules := newFixture(t, registry.Options{}), rulesOf(t)
	staged := f.register(":.staging:orders-value", format.Avro, avroOrder)
	f.expect(rules, value(framed(staged, "\x01")), "")
	// The default context now gives the same id to another schema, of which this broker has not heard.
	own := f.register("orders-value", format.Avro, `"string"`)
	if own.ID != staged.ID {
		t.Fatalf("the ids are %d and %d", own.ID, staged.ID)
	}
	f.expect(rules, value(framed(own, "\x02a")), "")
	f.expect(rules, value(framed(staged, "\x01")), "mismatch")
}

func TestNewSchemaIsNeverUnknown(t *testing.T) {
	t.Parallel()
	f, rules := newFixture(t, registry.Options{}), rulesOf(t)
	known := f.register("orders-value", format.Avro, `"int"`)
	f.expect(rules, value(framed(known, "\x02")), "")
	added := f.register("orders-value", format.Avro, `"long"`)

	f.leader.Log.Fail(registry.ErrNoLeader)
	f.expect(rules, value(framed(added, "\x02")), "registry_unavailable", "no leader")
	f.expect(rules, value(framed(known, "\x02")), "")
	f.expect(rules, value(framed(known, "")), "mismatch")
	before := f.log.catchUps
	f.expect(rulesOf(t, "schema.validation.action=report"), value(framed(added, "\x02")), "registry_unavailable")
	if f.log.catchUps != before {
		t.Error("a topic that only reports has waited for a registry that has just failed")
	}

	f.leader.Log.Fail(nil)
	f.expect(rules, value(framed(added, "\x02")), "")
}

func TestManyUnknownIDsAskTheLeaderOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t, registry.Options{})
	var records []batch.Record
	for id := range int32(3 * limits.RecordErrors) {
		records = append(records, value(framed(&state.Schema{ID: id + 1}, "")))
	}
	result := f.check(rulesOf(t), records...)
	counted := result.Counts[schemacheck.UnknownSchema]
	if f.log.catchUps != 1 || counted != int64(len(records)) || len(result.Faults) != limits.RecordErrors {
		t.Errorf("%d catch-ups, %d counted, %d described", f.log.catchUps, counted, len(result.Faults))
	}
}

func TestLimitsOfARecord(t *testing.T) {
	t.Parallel()
	f := newFixture(t, registry.Options{})
	list := f.register("orders-value", format.Avro, `{"type":"record","name":"L","fields":[{"name":"next","type":["null","L"]}]}`)
	nested := func(depth int) batch.Record { return value(framed(list, strings.Repeat("\x02", depth)+"\x00")) }
	f.expect(rulesOf(t), nested(50), "")
	f.expect(rulesOf(t), nested(1_000_000), "too_complex", "levels deep")
}

func TestEventLoopDoesLittleAndNeverWaits(t *testing.T) {
	f, rules := newFixture(t, registry.Options{}), rulesOf(t)
	s := f.register("orders-value", format.Avro, `{"type":"array","items":"long"}`)
	longs := func(n int) batch.Record {
		return value(framed(s, string(binary.AppendVarint(nil, int64(n)))+strings.Repeat("\x02", n)+"\x00"))
	}
	onLoop := func(v batch.View) error {
		c := f.validator.NewCheck(schemacheck.OnEventLoop)
		defer c.Release()
		c.Begin("orders", rules, v.RecordCount())
		_, err := v.SummarizeWith(batch.Bounds{}, c)
		return err
	}
	small, large := batchOf(t, longs(3), longs(4)), batchOf(t, longs(20*loopSteps))
	if err := onLoop(small); !errors.Is(err, batch.ErrOverBudget) || f.log.catchUps > 0 {
		t.Errorf("an unknown schema: %v, %d catch-ups", err, f.log.catchUps)
	}
	f.expect(rules, longs(20*loopSteps), "")
	if err := onLoop(large); !errors.Is(err, batch.ErrOverBudget) {
		t.Errorf("a large record: %v", err)
	}
	t.Run("no allocations", func(t *testing.T) {
		testutil.SkipUnderRace(t)
		if n := testing.AllocsPerRun(100, func() { testutil.Must(t, onLoop(small)) }); n > 0 {
			t.Errorf("a batch allocates %v times", n)
		}
	})
}

// A record after a valid one takes a shortcut, which must give the verdict that it gets alone.
func TestVerdictDoesNotDependOnTheRecordBefore(t *testing.T) {
	t.Parallel()
	f := newFixture(t, registry.Options{})
	own := f.register("orders-value", format.Protobuf, protobufOrder)
	f.register("shop.Refund", format.Protobuf, protobufOrder)
	other := f.register("other", format.Avro, `"string"`)
	var records []batch.Record
	for _, name := range []func(*state.Schema, string) []byte{framed, byGUID} {
		for _, s := range []*state.Schema{own, other} {
			for _, index := range []string{"", "\x00", "\x02\x02", "\x02\x04"} {
				for _, payload := range []string{"", "\x0a\x08abcdefgh", "\x08\x01"} {
					records = append(records, value(name(s, index+payload)), inHeader(name(s, index), []byte(payload)),
						inHeader(name(s, ""), name(own, index+payload)), inHeader(name(s, ""), []byte(index+payload)))
				}
			}
		}
	}
	for _, setting := range []string{"schema.validation.depth=full", "schema.validation.depth=id", "confluent.value.subject.name.strategy=RecordNameStrategy"} {
		rules := rulesOf(t, setting)
		fails := func(records ...batch.Record) bool { return len(f.check(rules, records...).Faults) > 0 }
		for _, before := range records {
			if fails(before) {
				continue
			}
			for _, r := range records {
				if fails(before, r) != fails(r) {
					t.Errorf("%s: %v changes the verdict on %v", setting, before, r)
				}
			}
		}
	}
}

func BenchmarkBatch(b *testing.B) {
	f := newFixture(b, registry.Options{})
	s := f.register("orders-value", format.Avro, `"string"`)
	const records = 600
	v := batchOf(b, slices.Repeat([]batch.Record{value(framed(s, "\x86\x03"+strings.Repeat("a", 195)))}, records)...)
	for _, depth := range []string{"none", "id", "full"} {
		b.Run(depth, func(b *testing.B) {
			var inspector batch.Inspector
			rules := rulesOf(b, "schema.validation.depth="+strings.Replace(depth, "none", "id", 1))
			f.expect(rules, value(framed(s, "\x00")), "")
			for b.Loop() {
				c := f.validator.NewCheck(schemacheck.OnEventLoop)
				c.Begin("orders", rules, v.RecordCount())
				if depth != "none" {
					inspector = c
				}
				_, err := v.SummarizeWith(batch.Bounds{}, inspector)
				testutil.Must(b, err)
				c.Release()
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*records), "ns/record")
		})
	}
}
