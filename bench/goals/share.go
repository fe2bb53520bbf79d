package goals

import (
	"slices"
	"strings"
)

// The scenarios of share and streams groups.
const (
	SharePerf       = "share-perf"
	ShareHeartbeats = "share-heartbeats"
)

// ToATenth ends the name of a ratio to a group with a tenth of the members or tasks.
const ToATenth = ", ratio to a tenth of the size"

// shareBlock has a line for each figure of both brokers, with its ratio to Kafka or, for
// heartbeats, to the small group.
func shareBlock(lines []Line) (string, error) {
	lines = slices.DeleteFunc(slices.Clone(lines), func(l Line) bool { return l.Scenario != SharePerf && l.Scenario != ShareHeartbeats })
	if len(lines) == 0 {
		return "Not measured.\n", nil
	}
	find := func(side, name string) Figure {
		if i := slices.IndexFunc(lines, func(l Line) bool { return l.Side == side && l.Name == name }); i >= 0 {
			return lines[i].Figure
		}
		return Figure{}
	}
	cells := [][]string{{"figure", "kaas", "Kafka", "ratio"}}
	notes := ""
	for _, l := range lines {
		switch {
		case l.Verdict == Failed:
			cells = append(cells, []string{l.Scenario + ": " + FirstLine(l.Note), Failed, "", ""})
		case l.Name == WarmUp && l.Note != "":
			notes += "Kafka's JIT compiler had not settled in `" + l.Scenario + "`, so its figures may flatter kaas.\n"
		case l.Side == "kaas" && l.Unit != "1":
			ratio := ToKafka
			if l.Scenario == ShareHeartbeats {
				ratio = ToATenth
			}
			cells = append(cells, []string{
				l.Name + ", " + l.Unit, rangeCell(l.Figure), rangeCell(find("kafka", l.Name)),
				rangeCell(find("kaas", l.Name+ratio)),
			})
		}
	}
	return markdown(cells, 1, 3) + "\nCommit " + commitsOf(lines) + ", " + strings.TrimSpace(hostsOf(lines)) + ".\n" + fewRunsNote(lines) + notes, nil
}
