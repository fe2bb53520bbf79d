package goals

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// The verdicts of a document stand between these lines. The first line may name any command after its colon.
const (
	verdictsPrefix = "<!-- verdicts: make bench-table INTO="
	verdictsBegin  = verdictsPrefix + "docs/dev/benchmarking.md -->"
	verdictsEnd    = "<!-- verdicts end -->"
)

// writeInto replaces the generated blocks of a document. A block begins with a line "<!-- NAME: … -->"
// and ends with "<!-- NAME end -->".
func writeInto(path string, lines []Line) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("--into: %w", err)
	}
	text, found := string(content), false
	for name, block := range map[string]func([]Line) string{"verdicts": verdictsBlock, "headline": headlineBlock, "summary": summaryBlock} {
		begin, end := "<!-- "+name+": ", "<!-- "+name+" end -->"
		before, rest, ok := strings.Cut(text, begin)
		if !ok {
			continue
		}
		command, rest, _ := strings.Cut(rest, "\n")
		_, after, closed := strings.Cut(rest, end)
		if !closed {
			return fmt.Errorf("--into %s: the line %q is missing", path, end)
		}
		text, found = before+begin+command+"\n"+block(lines)+end+after, true
	}
	if !found {
		return fmt.Errorf("--into %s: it has no lines %q and %q, nor such lines for headline or summary", path, verdictsBegin, verdictsEnd)
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

// markdown writes a table whose first row is its head. The columns of numbers are aligned to the right.
func markdown(cells [][]string, firstNumber, lastNumber int) string {
	var table strings.Builder
	for i, row := range cells {
		for _, cell := range row {
			table.WriteString("| " + strings.ReplaceAll(cell, "|", "\\|") + " ")
		}
		table.WriteString("|\n")
		if i == 0 {
			numbers := lastNumber - firstNumber + 1
			table.WriteString("|" + strings.Repeat("---|", firstNumber) + strings.Repeat("--:|", numbers) + strings.Repeat("---|", len(row)-firstNumber-numbers) + "\n")
		}
	}
	return table.String()
}

func verdictsBlock(lines []Line) string {
	lines = slices.DeleteFunc(slices.Clone(lines), func(l Line) bool { return InHeadline(l.Scenario) })
	return markdown(goalCells(lines), 2, 5) + "\n" + hostsOf(lines)
}

func headlineLines(lines []Line) []Line {
	return slices.DeleteFunc(slices.Clone(lines), func(l Line) bool { return !InHeadline(l.Scenario) })
}

func figuresOf(lines []Line) (figures []Figure) {
	for _, l := range lines {
		figures = append(figures, l.Figure)
	}
	return figures
}

const noHeadline = "The headline has not been measured yet; run `make bench`.\n"

func headlineBlock(lines []Line) string {
	lines = headlineLines(lines)
	results := headlineResults(figuresOf(lines))
	if len(results) == 0 {
		return noHeadline
	}
	cells := headlineCells(results)
	for _, row := range cells[1:] {
		if verdict := &row[len(row)-1]; *verdict == Missed || *verdict == Failed {
			*verdict = "**" + *verdict + "**"
		}
	}
	var commits, cold []string
	for _, l := range lines {
		if !slices.Contains(commits, l.revision()) {
			commits = append(commits, l.revision())
		}
		if l.Name == WarmUp && l.Note != "" {
			cold = append(cold, "`"+l.Scenario+"`")
		}
	}
	text := markdown(cells, firstHeadlineNumber, lastHeadlineNumber) + "\nCommit " + strings.Join(commits, " and ") + ", " + strings.TrimSpace(hostsOf(lines)) + ".\n"
	if len(cold) > 0 {
		text += "Kafka's JIT compiler had not settled in " + strings.Join(cold, ", ") + ", so those ratios may flatter kaas.\n"
	}
	return text
}

// summaryBlock is the README's short form of the headline.
func summaryBlock(lines []Line) string {
	lines = headlineLines(lines)
	cells := [][]string{{"Load", "Figure", "kaas (durable)", "Kafka (not durable)"}}
	for _, r := range headlineResults(figuresOf(lines)) {
		if len(r.kafka.Values) > 0 && (r.scenario == "produce-4" || r.name == RequestsRate || r.name == AckP50) {
			cells = append(cells, []string{r.load, r.label(), medianCell(r.kaas), medianCell(r.kafka)})
		}
	}
	if len(cells) == 1 {
		return noHeadline
	}
	host := lines[0].Host
	return markdown(cells, 2, 3) + fmt.Sprintf("\nMeasured over loopback on %d cores (%s) and %s.\n", host.Cores, host.CPU, host.FileSystem)
}
