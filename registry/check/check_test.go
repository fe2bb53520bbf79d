package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

func mustParse(t *testing.T, schemaType format.Type, text string) format.Schema {
	t.Helper()
	schema, err := Parse(schemaType, format.Input{Text: text, New: true})
	testutil.Must(t, err)
	return schema
}

// versions numbers the Avro schemas from 1.
func versions(texts ...string) (earlier []Earlier) {
	for i, text := range texts {
		parse := func() (format.Schema, error) { return Parse(format.Avro, format.Input{Text: text}) }
		earlier = append(earlier, Earlier{Version: int32(i + 1), Type: format.Avro, Parse: parse})
	}
	return earlier
}

func judge(t *testing.T, level Level, text string, earlier []Earlier) (Result, error) {
	t.Helper()
	return Compatible(level, format.CheckOptions{}, format.Avro, mustParse(t, format.Avro, text), earlier)
}

func TestParseLevel(t *testing.T) {
	t.Parallel()
	for _, level := range Levels() {
		if got, err := ParseLevel(strings.ToLower(string(level))); got != level || err != nil {
			t.Errorf("%s: %q, %v", level, got, err)
		}
	}
	for _, text := range []string{"", "BACKWARDS", "NONE_TRANSITIVE"} {
		if _, err := ParseLevel(text); err == nil || !strings.Contains(err.Error(), "FULL_TRANSITIVE") {
			t.Errorf("%q: %v", text, err)
		}
		if _, err := judge(t, Level(text), `"int"`, nil); err == nil {
			t.Errorf("the level %q gives a verdict", text)
		}
	}
}

func TestLevels(t *testing.T) {
	t.Parallel()
	// The new schema is a long. It reads an int, and with LENIENT a double reads it.
	for _, c := range []struct {
		earlier []string
		passes  []Level
	}{
		{nil, Levels()},
		{[]string{`"long"`, `"long"`}, Levels()},
		{[]string{`"int"`}, []Level{None, Backward, BackwardTransitive}},
		{[]string{`"double"`}, []Level{None, Forward, ForwardTransitive}},
		{[]string{`"string"`}, []Level{None}},
		{[]string{`"int"`, `"long"`}, []Level{None, Backward, BackwardTransitive, Forward, Full}},
		{[]string{`"double"`, `"long"`}, []Level{None, Backward, Forward, ForwardTransitive, Full}},
		{[]string{`"long"`, `"string"`, `"long"`}, []Level{None, Backward, Forward, Full}},
	} {
		for _, level := range Levels() {
			long := mustParse(t, format.Avro, `"long"`)
			result, err := Compatible(level, format.CheckOptions{Lenient: true}, format.Avro, long, versions(c.earlier...))
			if err != nil || (len(result.Problems) == 0) != slices.Contains(c.passes, level) {
				t.Errorf("%s after %v: %v, %v", level, c.earlier, result.Problems, err)
			}
		}
	}
}

func order(price string) string {
	return `{"type":"record","name":"Order","fields":[{"name":"price","type":` + price + `}]}`
}

func TestFindingsNameFieldRuleVersionAndDirection(t *testing.T) {
	t.Parallel()
	result, err := judge(t, FullTransitive, order(`"long"`), versions(order(`"int"`), order(`"double"`), order(`"long"`)))
	want := []string{
		`TYPE_MISMATCH at Order.price: In the field "price", the reader's long cannot read the writer's double. ` +
			`The reader is the new schema, and the writer is version 2.`,
		`LOSSY_PROMOTION at Order.price: In the field "price", the reader's double cannot hold every value of the ` +
			`writer's long, so some are read as others. The reader is version 2, and the writer is the new schema. ` +
			`To allow this change, set compatibilityPolicy=LENIENT for the subject.`,
		`TYPE_MISMATCH at Order.price: In the field "price", the reader's int cannot read the writer's long. ` +
			`The reader is version 1, and the writer is the new schema.`,
	}
	if err != nil || !slices.Equal(result.Problems, want) {
		t.Errorf("%q, %v", result.Problems, err)
	}
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":%d}`
	rescaled := mustParse(t, format.Avro, order(fmt.Sprintf(decimal, 3)))
	result, err = Compatible(Backward, format.CheckOptions{Lenient: true}, format.Avro, rescaled, versions(order(fmt.Sprintf(decimal, 2))))
	if err != nil || len(result.Problems) > 0 || len(result.Warnings) != 1 ||
		!strings.HasPrefix(result.Warnings[0], "DECIMAL_SCALE_CHANGED at Order.price") {
		t.Errorf("%q, %v", result, err)
	}
}

func TestAnotherTypeIsIncompatible(t *testing.T) {
	t.Parallel()
	earlier := []Earlier{{Version: 4, Type: format.JSON}} // it must not be parsed
	for _, level := range Levels() {
		result, err := judge(t, level, `"int"`, earlier)
		want := []string{"SCHEMA_TYPE_CHANGED: The new schema has the type AVRO, and version 4 has the type JSON."}
		if level == None {
			want = nil
		}
		if err != nil || !slices.Equal(result.Problems, want) {
			t.Errorf("%s: %q, %v", level, result.Problems, err)
		}
	}
}

func TestUnreadableVersion(t *testing.T) {
	t.Parallel()
	earlier := versions("{", `"int"`)
	earlier[0].Parse = func() (format.Schema, error) { return nil, ErrUnreadable }
	if result, err := judge(t, Backward, `"int"`, earlier); err != nil || len(result.Problems) > 0 || len(result.Warnings) != 1 {
		t.Errorf("a version that the level does not need: %q, %v", result, err)
	}
	earlier[0].Parse = func() (format.Schema, error) { return nil, context.DeadlineExceeded }
	if _, err := judge(t, Backward, `"int"`, earlier); err == nil {
		t.Error("a version that could be read later is left out")
	}
	_, err := judge(t, BackwardTransitive, `"int"`, versions("{", `"int"`))
	if err == nil || !strings.Contains(err.Error(), "version 1 cannot be parsed") {
		t.Errorf("a version that it needs: %v", err)
	}
	if result, err := judge(t, BackwardTransitive, `"int"`, versions("{", `"long"`)); err != nil || len(result.Problems) != 1 {
		t.Errorf("after a problem: %q, %v", result.Problems, err)
	}
}

func TestFindingsAreBounded(t *testing.T) {
	t.Parallel()
	earlier := versions(slices.Repeat([]string{`"long"`}, 1000)...)
	for i := range 900 {
		earlier[i].Parse = nil // the check must stop before these
	}
	result, err := judge(t, BackwardTransitive, `"int"`, earlier)
	testutil.Must(t, err)
	if n := len(result.Problems); n != limits.RegistryCheckFindings+1 || !strings.HasPrefix(result.Problems[n-1], "Only the first") {
		t.Errorf("%q", result.Problems)
	}
}

func TestTimeIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		schema := mustParse(t, format.Avro, `"int"`)
		slow := Earlier{Version: 1, Parse: func() (format.Schema, error) {
			time.Sleep(time.Second)
			return schema, nil
		}}
		start := time.Now()
		_, err := judge(t, FullTransitive, `"int"`, slices.Repeat([]Earlier{slow}, 1000))
		if took := time.Since(start); !errors.Is(err, format.ErrTooComplex) || took > limits.RegistryCheckTime+time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

func TestPanicsAreContained(t *testing.T) {
	const text = `"TestPanicsAreContained"`
	defer contain.Inject("parse schema", text)()
	if _, err := Parse(format.Avro, format.Input{Text: text}); !errors.Is(err, contain.ErrPanic) {
		t.Errorf("in a parser: %v", err)
	}
	_, err := Compatible(Backward, format.CheckOptions{}, format.Avro, panicking{}, versions(`"int"`))
	if !errors.Is(err, contain.ErrPanic) {
		t.Errorf("in a comparison: %v", err)
	}
}

type panicking struct{ format.Schema }

func (panicking) CanRead(format.Schema, format.CheckOptions) (format.Verdict, error) {
	panic(contain.Injected("a comparison"))
}
