package validation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/meta/config"
	"kaas/meta/schemacheck"
	"kaas/registry"
	"kaas/registry/format"
	"kaas/registry/state"
)

// costly is a checker that takes the steps of its field for any value, and refuses the value "bad".
type costly struct {
	steps, calls int
}

func (c *costly) Select(payload []byte) (format.RecordType, []byte, error) { return c, payload, nil }
func (c *costly) Bytes() int64                                             { return 0 }
func (c *costly) Name() string                                             { return "" }

func (c *costly) Check(value []byte, steps int) (used int, _ error) {
	c.calls++
	switch {
	case steps < c.steps:
		return steps, format.ErrOutOfSteps
	case string(value) == "bad":
		return c.steps, errors.New("it is bad")
	}
	return c.steps, nil
}

func TestWorkOfABatch(t *testing.T) {
	t.Parallel()
	const steps = limits.RecordCheckSteps
	const short, most = shortSteps / steps, limits.RecordCheckBatchSteps / steps
	for _, row := range []struct {
		name, action       string
		good, bad          int
		isLong, tooLarge   bool
		minCalls, maxCalls int
	}{
		{"a few invalid records", "reject", 1, 10, false, false, 11, 11},
		{"a refused batch", "reject", 1, most, false, false, short * 9 / 10, short},
		{"a reported batch", "report", 1, 2 * short, true, false, 2*short + 1, 2*short + 2},
		{"a long batch", "reject", most, 0, true, false, most, most + 1},
		{"too long a batch", "reject", most + 2*short, 0, true, true, most, most + short + 2},
	} {
		f, checker := newFixture(t, registry.Options{}), &costly{steps: steps}
		s := f.register("orders-value", format.Avro, `"int"`)
		s.Compiled.Store(&state.Compiled{Checker: checker})
		records := slices.Concat(slices.Repeat([]batch.Record{value(framed(s, "good"))}, row.good),
			slices.Repeat([]batch.Record{value(framed(s, "bad"))}, row.bad))
		result := f.check(rulesOf(t, "schema.validation.action="+row.action), records...)
		hasFaults := len(result.Faults) > 0
		if f.isLong != row.isLong || result.TooLarge != row.tooLarge || hasFaults != (row.bad > 0 || row.tooLarge) {
			t.Errorf("%s: long %v, too large %v, %d faults", row.name, f.isLong, result.TooLarge, len(result.Faults))
		}
		if checker.calls < row.minCalls || checker.calls > row.maxCalls || result.Steps < (checker.calls-2)*steps {
			t.Errorf("%s: %d checks have taken %d steps", row.name, checker.calls, result.Steps)
		}
	}
}

func TestLargeRecordAboveAnotherLimitIsBlamed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, registry.Options{})
	s := f.register("orders-value", format.JSON, `{"minimum":0.5}`)
	padding := strings.Repeat(" ", limits.RecordCheckBatchSteps/limits.RecordCheckStepsPerByte)
	result := f.check(rulesOf(t), value(framed(s, "1e99999999999999999999"+padding)))
	if result.TooLarge || f.isLong || result.Counts[schemacheck.TooComplex] != 1 {
		t.Errorf("long %v: %+v", f.isLong, result)
	}
}

func TestBatchWithManySchemas(t *testing.T) {
	t.Parallel()
	const count = 20
	for _, row := range []struct {
		shareBytes int64
		maxPasses  int
	}{{1, 2*count + 2}, {16 << 10, count}, {4 << 20, 3}} {
		f := newFixture(t, registry.Options{})
		var round []batch.Record
		var wanted []int32
		for i := range count {
			key := f.register("orders-key", format.Avro, fmt.Sprintf(`{"type":"int","key":%d}`, i))
			s := f.register("orders-value", format.Avro, fmt.Sprintf(`{"type":"int","n":%d}`, i))
			round = append(round, batch.Record{Key: framed(key, "\x02"), Value: framed(s, "\x02")})
		}
		records := slices.Repeat(round, 5)
		for i := 1; i < len(records); i += 7 {
			r := &records[i]
			r.Value = [][]byte{r.Value[:5], []byte("plain")}[i%2]
			if i%3 == 0 {
				r.Key = r.Key[:5]
			}
			wanted = append(wanted, int32(i))
		}
		share := budget.NewShare("schemas", row.shareBytes)
		f.validator = New(f.leader.Log.Broker(registry.Options{Memory: share}).Service, f.log)
		result := f.check(rulesOf(t, config.KeyValidationKey+"=true"), records...)
		var got []int32
		for _, fault := range result.Faults {
			got = append(got, fault.Index)
		}
		counted := result.Counts[schemacheck.Mismatch] + result.Counts[schemacheck.NoSchemaID]
		if !slices.Equal(got, wanted) || counted != int64(len(wanted)) || f.passes > row.maxPasses {
			t.Errorf("%d bytes: %d passes count %d, and find %v, want %v", row.shareBytes, f.passes, counted, got, wanted)
		}
		kept := 0
		for id := range int32(2 * count) {
			if f.log.image.Schema("", id+1).Compiled.Load() != nil {
				kept++
			}
		}
		if fit := row.maxPasses == 3; kept == 0 || (kept == 2*count) != fit {
			t.Errorf("%d bytes keep %d checkers", row.shareBytes, kept)
		}
	}
}
