package goals

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// echo is a row without a target.
func echo(value float64) Figure {
	return single("storm", "requests per CPU second, ratio to a bare gnet echo", value)
}

// largestShare is a row with a target.
func largestShare(value float64) Figure {
	return single("busiest, 100 B", LargestShare, value)
}

func single(scenario, name string, value float64) Figure {
	return Figure{
		Scenario: scenario, Side: "kaas", Name: name, Unit: "1",
		Median: value, Low: value, High: value, Values: []float64{value},
	}
}

// TestPieces: what was measured in pieces is one table, of each scenario its newest run, and a target without a row says so.
func TestPieces(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	run := func(commit, at string, figures ...Figure) {
		t.Helper()
		file, err := os.OpenFile(filepath.Join(dir, at[:10]+".ndjson"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range figures {
			if err := json.NewEncoder(file).Encode(Line{Header{Time: at, Commit: commit, Host: Host{Load1: 0.3}}, f}); err != nil {
				t.Fatal(err)
			}
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
	}
	failure := func(scenario, why string) Figure {
		return Figure{Scenario: scenario, Side: "kaas", Name: "not measured", Verdict: Failed, Note: why}
	}
	run("aaaa", "2026-01-01T10:00:00Z", echo(0.4), largestShare(20), Figure{Scenario: "storm", Side: "kaas", Name: "a row that is measured no more", Values: []float64{1}})
	run("bbbb", "2026-01-01T12:00:00Z", echo(0.6), largestShare(0))
	run("bbbb", "2026-01-01T11:00:00Z", echo(0.5)) // began before and ended after the one that counts
	run("bbbb", "2026-01-02T09:00:00Z", failure("drain", "the disk is gone\nand more"))
	run("bbbb", "2026-01-02T09:30:00Z", failure("busiest", "no space"))
	for _, c := range []struct {
		commit string
		since  time.Time
		want   []string
		not    string
	}{
		{"", time.Time{}, []string{"0.6", "met", "bbbb", "drain: the disk is gone", "busiest: no space", "1 targets met, 0 missed, 2 scenarios failed"}, "no more"},
		{"cc", time.Time{}, []string{"not measured", "no rows"}, "storm"},
		{"aa", time.Time{}, []string{"0.4", "0 targets met, 1 missed", "no more"}, "drain: "},
		{"", time.Date(2026, 1, 1, 11, 30, 0, 0, time.UTC), []string{"0.6"}, "0.4"},
	} {
		lines, err := readResults(dir, c.commit, c.since)
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		writeTable(&out, lines, false)
		for _, want := range c.want {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%+v: no %q in\n%s", c, want, &out)
			}
		}
		if strings.Contains(out.String(), c.not) {
			t.Errorf("%+v: %q in\n%s", c, c.not, &out)
		}
	}
}

func TestTableWithoutResultsFails(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args  []string
		fails bool
	}{
		{[]string{"--results", "../results"}, false},
		{[]string{"--results", "../no-results"}, true},
		{[]string{"--results", "../results", "--commit", "unknown"}, true},
		{[]string{"--results", "../results", "--since", "2999-01-01T00:00:00Z"}, true},
	} {
		command := Command()
		var out bytes.Buffer
		command.SetOut(&out)
		command.SetErr(&out)
		command.SetArgs(c.args)
		err := command.Execute()
		if (err != nil) != c.fails || c.fails && !strings.Contains(err.Error(), "no results found") {
			t.Errorf("%q: %v", c.args, err)
		}
	}
}

func TestReferencesAreShownWithAll(t *testing.T) {
	t.Parallel()
	reference := echo(1)
	reference.Side = "gnet-echo"
	for _, all := range []bool{false, true} {
		var out bytes.Buffer
		writeTable(&out, []Line{{Figure: reference}}, all)
		if strings.Contains(out.String(), reference.Side) != all {
			t.Errorf("--all=%v:\n%s", all, &out)
		}
	}
}

// TestVerdictsOfADocument: the table replaces the one that stands there, and nothing else.
func TestVerdictsOfADocument(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "doc.md")
	lines := []Line{{Header{Commit: "c0ffee", Host: Host{CPU: "a processor", Cores: 2}}, largestShare(0).Judged()}}
	for begin, old := range map[string]string{"<!-- verdicts: make bench-docs -->": "", "<!-- verdicts: make bench-table INTO=docs/benchmarks.md -->": "| old |\n"} {
		if err := os.WriteFile(path, []byte("before\n"+begin+"\n"+old+"<!-- verdicts end -->\nafter\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := publish([]string{path}, "", lines); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path)
		if err != nil || !strings.HasPrefix(string(text), "before\n"+begin+"\n") || !strings.HasSuffix(string(text), "\nafter\n") || strings.Contains(string(text), "old") ||
			!strings.Contains(string(text), "| 0 | 0 | 0 | 1 | 1 | met | c0ffee |") || !strings.Contains(string(text), "a processor, 2 cores") {
			t.Errorf("%v\n%s", err, text)
		}
	}
	if err := publish([]string{path}, "", nil); err == nil || !strings.Contains(err.Error(), "no results") {
		t.Error(err)
	}
	if err := os.WriteFile(path, []byte("nothing"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := publish([]string{path}, "", lines); err == nil || !strings.Contains(err.Error(), "--into") {
		t.Error(err)
	}
}
