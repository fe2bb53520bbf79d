package jsonschema

import (
	"fmt"
	"strconv"
	"strings"

	"kaas/internal/limits"
	"kaas/registry/format"
)

// shownPathBytes keeps the end of a long path, where the field is.
const shownPathBytes = 600

// severity orders the outcomes of a comparison.
type severity uint8

const (
	// clean means that the reader accepts every value that the writer accepts.
	clean severity = iota
	// warned passes, although the reader may refuse some of the writer's values.
	warned
	refused
)

// pair is a subschema of the reader and one of the writer. Below "not" they change places.
type pair struct{ reader, writer *node }

// outcome is the result of comparing a pair. Outcomes form a graph, as the nodes do, and most are
// never shown. Paths and sentences are therefore made only at the end.
type outcome struct {
	pair
	severity severity
	entries  []entry
}

// step leads from a subschema to one of its keywords, and from there to a name or an index.
type step struct {
	keyword string
	name    string
	// named is set if there is a name, which may be empty.
	named bool
}

func named(keyword, name string) step { return step{keyword, name, true} }

func indexed(keyword string, index int) step { return named(keyword, strconv.Itoa(index)) }

// entry is a finding, or the outcome of an inner pair.
type entry struct {
	at       step
	severity severity
	inner    *outcome

	rule, text string
	args       []any
}

func (o *outcome) add(e entry) {
	if e.severity != clean {
		o.severity = max(o.severity, e.severity)
		o.entries = append(o.entries, e)
	}
}

func (o *outcome) report(s severity, rule string, at step, text string, args ...any) {
	o.add(entry{at: at, severity: s, rule: rule, text: text, args: args})
}

func (o *outcome) refuse(rule string, at step, text string, args ...any) {
	o.report(refused, rule, at, text, args...)
}

func (o *outcome) warn(rule string, at step, text string, args ...any) {
	o.report(warned, rule, at, text, args...)
}

func (o *outcome) include(at step, inner *outcome) { o.includeUpTo(refused, at, inner) }

// includeUpTo lowers the severity of the inner findings to at most the given one.
func (o *outcome) includeUpTo(most severity, at step, inner *outcome) {
	o.add(entry{at: at, severity: min(most, inner.severity), inner: inner})
}

// route is the way from the root to an outcome or a finding.
type route struct {
	entry
	from *route
}

// verdict lists the findings, each once and under its shortest path.
func (o *outcome) verdict() format.Verdict {
	type visit struct {
		outcome  *outcome
		severity severity
	}
	// A pair has an outcome for each round, and a later one may lead to an earlier one.
	type finding struct {
		pair
		at       step
		rule     string
		severity severity
	}
	var verdict format.Verdict
	visited, listed := map[visit]bool{}, map[finding]bool{}
	for queue := []*route{{entry: entry{severity: o.severity, inner: o}}}; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		for _, e := range from.inner.entries {
			e.severity = min(e.severity, from.severity)
			list := &verdict.Warnings
			if e.severity == refused {
				list = &verdict.Problems
			}
			v, f := visit{e.inner, e.severity}, finding{from.inner.pair, e.at, e.rule, e.severity}
			switch {
			case e.inner != nil && !visited[v]:
				visited[v] = true
				queue = append(queue, &route{e, from})
			// One more than is shown lets the caller say that there are more.
			case e.inner == nil && !listed[f] && len(*list) <= limits.RegistryCheckFindings:
				listed[f] = true
				detail := fmt.Sprintf(e.text, e.args...) + "."
				*list = append(*list, format.Problem{Rule: e.rule, Path: (&route{e, from}).pointer(), Detail: detail})
			}
		}
	}
	return verdict
}

// pointer writes a JSON pointer into the schema, with each $ref replaced by its target.
func (r *route) pointer() string {
	escaper := strings.NewReplacer("~", "~0", "/", "~1")
	text := ""
	for ; r != nil; r = r.from {
		if len(text) > shownPathBytes {
			return "#/..." + text
		}
		if r.at.named {
			text = "/" + escaper.Replace(fmt.Sprintf("%.100s", r.at.name)) + text
		}
		if r.at.keyword != "" {
			text = "/" + r.at.keyword + text
		}
	}
	return "#/" + strings.TrimPrefix(text, "/")
}
