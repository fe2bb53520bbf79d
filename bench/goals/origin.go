package goals

import (
	"fmt"
	"slices"
	"strings"
)

func rowsOfPages() (rows []PageRow) {
	for _, table := range PageTables {
		rows = append(rows, table.Rows...)
	}
	return rows
}

func linesOfPages(lines []Line) []Line {
	jobs := slices.DeleteFunc(slices.Clone(lines), func(l Line) bool { return !l.isJob() })
	return append(linesOf(rowsOfPages(), lines), jobs...)
}

// distinct returns the values of key that are not empty, each once, in the order of the lines.
func distinct(lines []Line, key func(Line) string) (values []string) {
	for _, l := range lines {
		if value := key(l); value != "" && !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	return values
}

// scenariosWith lists the scenarios that have a matching line.
func scenariosWith(lines []Line, matches func(Line) bool) string {
	return strings.Join(distinct(lines, func(l Line) string {
		if !matches(l) {
			return ""
		}
		return "`" + PageRow{Scenario: l.Scenario}.Command() + "`"
	}), ", ")
}

func (l Line) origin() string { return "commit " + l.revision() + ", on " + l.Host.description() }

// originsList has a line for each commit and machine, with its scenarios.
func originsList(lines []Line) (list string) {
	for _, origin := range distinct(lines, Line.origin) {
		scenarios := scenariosWith(lines, func(l Line) bool { return l.origin() == origin })
		list += "- " + scenarios + ": " + origin + "\n"
	}
	return list
}

// originBlock names the commit and the machine of all figures, and what else the runs say about them.
func originBlock(lines []Line) (string, error) {
	rows := rowsOfPages()
	lines = linesOfPages(lines)
	if len(lines) == 0 {
		return "", noResults("origin")
	}
	text := "All figures were measured at " + lines[0].origin() + ".\n"
	if len(distinct(lines, Line.origin)) > 1 {
		text = "**The figures come from several commits or machines,** so compare only those of one scenario.\n\n" +
			originsList(lines) + "\n"
	}
	note := func(format, subject string) {
		if subject != "" {
			text += fmt.Sprintf(format, subject) + "\n"
		}
	}
	if slices.ContainsFunc(lines, func(l Line) bool { return l.Dirty }) {
		text += "A + marks a commit with uncommitted changes.\n"
	}
	note("The cloud disk is **simulated**: %s.", strings.Join(distinct(lines, simulatedDiskOf), "; and "))
	note("Figures of %s are from fewer than three runs.", scenariosWith(lines, func(l Line) bool {
		shown := slices.ContainsFunc(rows, func(r PageRow) bool {
			return r.Scenario == l.Scenario && r.Figure == l.Name
		})
		return shown && len(l.Values) < PageRuns
	}))
	note("Java's JIT compiler had not settled in some runs of %s, which may flatter kaas.",
		scenariosWith(lines, func(l Line) bool {
			return l.Name == WarmUp && l.Note != "" || strings.HasSuffix(l.Name, Compiling)
		}))
	return text, nil
}

func simulatedDiskOf(l Line) string {
	if !strings.Contains(l.Scenario, "cloud") {
		return ""
	}
	return l.Settings[DiskSetting]
}

// originWarnings tell the person who generates the pages what is left to measure.
func originWarnings(lines []Line) (text string) {
	lines = linesOfPages(lines)
	if len(distinct(lines, Line.origin)) > 1 {
		text = "warning: the figures come from several commits or machines; " +
			"make bench ROWS=page measures all of them at one\n" + originsList(lines)
	}
	return text
}
