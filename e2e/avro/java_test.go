//go:build e2e

package avro

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/registry/check"
	"kaas/registry/format"
)

type pair struct{ Reader, Writer format.Input }

// answer is what Judge.java prints for a pair.
type answer struct {
	Reader, Writer parsed
	Compatible     bool
	Problems       []format.Problem
	Exception      string
}

type parsed struct{ Text, Resolved, Error string }

func askJava(t *testing.T, pairs []pair) []answer {
	t.Helper()
	pom, err := filepath.Abs("pom.xml")
	testutil.Must(t, err)
	fetch := exec.CommandContext(t.Context(), "../kafka/fetch") // it says how to install what is missing
	fetch.Env = append(os.Environ(), "KAAS_KAFKA_POM="+pom)
	fetch.Stderr = t.Output()
	jars, err := fetch.Output()
	testutil.Must(t, err)

	var input, stderr bytes.Buffer
	for _, p := range pairs {
		testutil.Must(t, json.NewEncoder(&input).Encode(p))
	}
	java := exec.CommandContext(t.Context(), "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx256m",
		"-cp", strings.TrimSpace(string(jars))+"/*", "Judge.java")
	java.Stdin, java.Stderr = &input, &stderr
	output, err := java.Output()
	if err != nil {
		t.Fatalf("java: %v\n%.4000s", err, &stderr)
	}
	answers := make([]answer, len(pairs))
	decoder := json.NewDecoder(bytes.NewReader(output))
	for i := range answers {
		testutil.Must(t, decoder.Decode(&answers[i]))
	}
	return answers
}

// register parses each reference and then the schema as a new one, as a client would send them.
func register(in format.Input) (format.Schema, error) {
	for i, reference := range in.References {
		_, err := check.Parse(format.Avro, format.Input{Text: reference.Text, References: in.References[:i], New: true})
		if err != nil {
			return nil, err
		}
	}
	in.New = true
	return check.Parse(format.Avro, in)
}

// withoutDots undoes a deliberate difference. kaas prints ".B" where "B" would mean another type.
func withoutDots(text string) string { return strings.ReplaceAll(text, `".`, `"`) }

// parseAsJava returns nil if both refuse the schema, and an error if they disagree.
func parseAsJava(in format.Input, java parsed) (format.Schema, error) {
	schema, err := register(in)
	if (err != nil) != (java.Error != "") {
		return nil, fmt.Errorf("kaas has the error %v, and Java %q", err, java.Error)
	}
	if err != nil {
		return nil, nil
	}
	if withoutDots(schema.Text()) != java.Text {
		return nil, fmt.Errorf("the texts differ\nkaas: %s\nJava: %s", schema.Text(), java.Text)
	}
	if resolved, err := schema.Formatted("resolved"); err != nil || withoutDots(resolved) != java.Resolved {
		return nil, fmt.Errorf("the resolved texts differ: %v\nkaas: %s\nJava: %s", err, resolved, java.Resolved)
	}
	return schema, nil
}

// The outcomes of a pair on which kaas and Java agree.
const (
	compatible   = "compatible"
	incompatible = "incompatible"
	invalid      = "invalid"
	// noVerdict is a pair for which Java throws, because a field's aliases match two fields.
	noVerdict = "no verdict"
)

// compare returns an error if kaas and Java disagree about anything in the pair.
func compare(p pair, java answer) (outcome string, _ error) {
	reader, err := parseAsJava(p.Reader, java.Reader)
	if err != nil {
		return "", fmt.Errorf("the reader: %w", err)
	}
	writer, err := parseAsJava(p.Writer, java.Writer)
	if err != nil {
		return "", fmt.Errorf("the writer: %w", err)
	}
	if reader == nil || writer == nil {
		return invalid, nil
	}
	verdict, err := reader.CanRead(writer, format.CheckOptions{})
	switch {
	case err != nil:
		return "", err
	case strings.Contains(java.Exception, "matches multiple fields"):
		return noVerdict, nil
	case java.Exception != "", java.Compatible != (len(verdict.Problems) == 0), !hasRules(verdict, java):
		return "", fmt.Errorf("the verdicts differ\nkaas: %v\nJava: %v %s", verdict.Problems, java.Problems, java.Exception)
	case java.Compatible:
		return compatible, nil
	}
	return incompatible, nil
}

// hasRules reports whether kaas names each rule that Java does. It names more within unions.
func hasRules(verdict format.Verdict, java answer) bool {
	has := func(rule string) bool {
		return slices.ContainsFunc(verdict.Problems, func(p format.Problem) bool { return p.Rule == rule })
	}
	for _, problem := range java.Problems {
		// For a new field whose enum has a default, Java compares the enum with the whole record.
		isNewEnum := strings.HasSuffix(problem.Detail, "ENUM not compatible with writer type: RECORD")
		if !has(problem.Rule) && !(isNewEnum && has("READER_FIELD_MISSING_DEFAULT_VALUE")) {
			return len(verdict.Problems) > limits.RegistryCheckFindings
		}
	}
	return true
}

func TestGeneratedPairsAsJava(t *testing.T) {
	t.Parallel()
	const wanted = 10_000
	g := &generator{Rand: testutil.Rand(t)}
	pairs := make([]pair, wanted*13/10) // some mutations give a schema that is not valid
	for i := range pairs {
		pairs[i] = g.pair()
	}
	counts, failures := map[string]int{}, 0
	for i, java := range askJava(t, pairs) {
		outcome, err := compare(pairs[i], java)
		if err != nil {
			t.Errorf("%v\nreader: %v\nwriter: %v", err, pairs[i].Reader, pairs[i].Writer)
			if failures++; failures == 5 {
				t.FailNow()
			}
		}
		counts[outcome]++
		for _, problem := range java.Problems {
			counts[problem.Rule]++
		}
	}
	t.Log(counts)
	if counts[compatible]+counts[incompatible] < wanted || min(counts[compatible], counts[incompatible]) < wanted/3 {
		t.Errorf("want %d verdicts, with at least a third of each kind", wanted)
	}
	for _, rule := range []string{"NAME_MISMATCH", "FIXED_SIZE_MISMATCH", "MISSING_ENUM_SYMBOLS",
		"READER_FIELD_MISSING_DEFAULT_VALUE", "TYPE_MISMATCH", "MISSING_UNION_BRANCH"} {
		if counts[rule] < 50 {
			t.Errorf("Java found %s only %d times", rule, counts[rule])
		}
	}
}

// The unit tests hold kaas to the outcomes in this file. This test shows that they are Java's.
func TestChosenPairsAsJava(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile("../../registry/format/avro/testdata/cases.json")
	testutil.Must(t, err)
	var cases struct {
		Pairs []struct {
			Name           string
			Reader, Writer json.RawMessage
			Rules          []string
		}
		Printed []struct{ Schema, Text string }
		Refused []struct{ Schema string }
	}
	testutil.Must(t, json.Unmarshal(data, &cases))
	var pairs []pair
	var wanted []string
	add := func(reader, writer, outcome string) {
		pairs = append(pairs, pair{format.Input{Text: reader}, format.Input{Text: writer}})
		wanted = append(wanted, outcome)
	}
	for _, c := range cases.Pairs {
		outcome := incompatible
		switch {
		case len(c.Rules) == 0:
			outcome = compatible
		case c.Rules[0] == "AMBIGUOUS_FIELD_ALIAS":
			outcome = noVerdict
		}
		add(string(c.Reader), string(c.Writer), outcome)
	}
	for _, c := range cases.Printed {
		add(c.Schema, c.Text, compatible)
	}
	for _, c := range cases.Refused {
		add(c.Schema, `"int"`, invalid)
	}
	for i, java := range askJava(t, pairs) {
		if outcome, err := compare(pairs[i], java); outcome != wanted[i] {
			t.Errorf("%v: the outcome is %q, want %q: %v", pairs[i], outcome, wanted[i], err)
		}
	}
}
