package goals

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// publish writes the results into the documents and the plot. It changes no file unless all can be generated.
func publish(documents []string, plotPath string, lines []Line) error {
	files := map[string]string{}
	for _, path := range documents {
		text, err := withResults(path, lines)
		if err != nil {
			return fmt.Errorf("--into %s: %w", path, err)
		}
		files[path] = text
	}
	if plotPath != "" {
		if filepath.Ext(plotPath) != ".svg" {
			return fmt.Errorf("--plot %s: the name must end with .svg", plotPath)
		}
		plots, err := plotsOf(plotPath, lines)
		if err = cmp.Or(checkComparison(lines), err); err != nil {
			return fmt.Errorf("--plot %s: %w", plotPath, err)
		}
		maps.Copy(files, plots)
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// plotsOf returns the plots by path: that of the headline, and the README's if it was measured.
func plotsOf(headlinePath string, lines []Line) (plots map[string]string, err error) {
	plots = map[string]string{}
	plots[headlinePath], err = plotOf(figuresOf(withoutReadmeFigures(lines)))
	if sustained := readmeLines(lines); err == nil && len(sustained) > 0 {
		plots[filepath.Join(filepath.Dir(headlinePath), readmePlotName)], err = readmePlot(sustained)
	}
	return plots, err
}

// checkComparison refuses results from which the README's table or the plot would silently omit a load.
func checkComparison(lines []Line) error {
	for _, row := range headlineRows() {
		compared := func(l Line) bool {
			return l.Scenario == row.scenario && l.Name == row.name+ToKafka && len(l.Values) > 0
		}
		if row.scenario != "disk" && row.name != DeviceBytes && !slices.ContainsFunc(lines, compared) {
			return fmt.Errorf("the newest selected run of %s has no comparison with Kafka; run make bench with Java, Maven and KUBERNETES_BIN, or select another run with --commit", row.scenario)
		}
	}
	return nil
}

// withResults returns a document with its generated blocks replaced. A block begins with a line
// "<!-- NAME: … -->" and ends with "<!-- NAME end -->".
func withResults(path string, lines []Line) (string, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	text, found := string(content), false
	for name, block := range map[string]func([]Line) (string, error){"verdicts": verdictsBlock, "headline": headlineBlock, "summary": summaryBlock, "share": shareBlock, "mirror": mirrorBlock, "volumes": volumesBlock} {
		begin, end := "<!-- "+name+": ", "<!-- "+name+" end -->"
		before, rest, ok := strings.Cut(text, begin)
		if !ok {
			continue
		}
		if strings.Contains(rest, begin) {
			return "", fmt.Errorf("more than one line begins with %q; keep one", begin)
		}
		command, rest, _ := strings.Cut(rest, "\n")
		_, after, closed := strings.Cut(rest, end)
		if !closed {
			return "", fmt.Errorf("the line %q is missing", end)
		}
		table, err := block(lines)
		if err != nil {
			return "", err
		}
		text, found = before+begin+command+"\n"+table+end+after, true
	}
	if !found {
		return "", errors.New(`it has no lines "<!-- verdicts: make bench-docs -->" and "<!-- verdicts end -->", nor such lines for headline, summary, share, mirror or volumes`)
	}
	return text, nil
}

func noResults(block string) error {
	return fmt.Errorf("there are no results for its %s table; check --results, --commit and --since", block)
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

func verdictsBlock(lines []Line) (string, error) {
	if len(lines) == 0 {
		return "", noResults("verdicts")
	}
	return markdown(targetCells(lines), 2, 5) + "\n" + hostsOf(lines), nil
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

func headlineBlock(lines []Line) (string, error) {
	lines = headlineLines(withoutReadmeFigures(lines))
	results := headlineResults(figuresOf(lines))
	if len(results) == 0 {
		return "", noResults("headline")
	}
	cells := headlineCells(results, rangeCell)
	var cold []string
	for _, l := range lines {
		if l.Name == WarmUp && l.Note != "" {
			cold = append(cold, "`"+l.Scenario+"`")
		}
	}
	text := markdown(cells, firstHeadlineNumber, lastHeadlineNumber) + "\nCommit " + commitsOf(lines) + ", " + strings.TrimSpace(hostsOf(lines)) + ".\n"
	text += fewRunsNote(lines) + kafkaThroughputNote(lines)
	if len(cold) > 0 {
		text += "Kafka's JIT compiler had not settled in " + strings.Join(cold, ", ") + ", so those ratios may flatter kaas.\n"
	}
	return text, nil
}

// scenariosWith lists the scenarios that have a matching line.
func scenariosWith(lines []Line, matches func(Line) bool) string {
	var names []string
	for _, l := range lines {
		name := "`" + l.Scenario + "`"
		if matches(l) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// commitsOf names the commit of the first line, and each other one with its scenarios.
func commitsOf(lines []Line) string {
	text := lines[0].revision()
	seen := []string{text}
	for _, l := range lines {
		commit := l.revision()
		if !slices.Contains(seen, commit) {
			seen = append(seen, commit)
			text += " and " + commit + " for " + scenariosWith(lines, func(l Line) bool { return l.revision() == commit })
		}
	}
	return text
}

// fewRunsNote names the scenarios whose ranges say little. A ratio has a value for each run.
func fewRunsNote(lines []Line) string {
	names := scenariosWith(lines, func(l Line) bool {
		return strings.Contains(l.Name, ratioTo) && len(l.Values) < 3
	})
	if names == "" {
		return ""
	}
	return "The figures of " + names + " are from fewer than three runs.\n"
}

func kafkaThroughputNote(lines []Line) string {
	if !slices.ContainsFunc(lines, func(l Line) bool { return l.Settings[OnDiskSetting] != "" }) {
		return "Kafka's throughput in this run is that of writes to the page cache.\n"
	}
	note := "Throughput counts until the bytes are on the disk. In such short runs, the kernel writes most of Kafka's only after the load.\n"
	cached := scenariosWith(lines, func(l Line) bool {
		return l.Name == Throughput+ToKafka && l.Settings[OnDiskSetting] == ""
	})
	if cached != "" {
		note += "In " + cached + ", however, Kafka's throughput is that of writes to the page cache.\n"
	}
	return note
}

func (r headlineResult) withinSpread() bool { return r.toKafka.Low <= 1 && r.toKafka.High >= 1 }

// winner names the better side if it was better in each pair of runs.
func (r headlineResult) winner() string {
	switch factor := r.advantage(); {
	case r.withinSpread():
		return "within the spread"
	case factor > 1:
		return fmt.Sprintf("kaas, %.1f×", factor)
	default:
		return fmt.Sprintf("**Kafka**, %.1f×", 1/factor)
	}
}

// summaryBlock is the README's table: that of the sustained loads, or without their results the
// short form of the headline.
func summaryBlock(lines []Line) (string, error) {
	if sustained := readmeLines(lines); len(sustained) > 0 {
		return readmeBlock(sustained)
	}
	if err := checkComparison(lines); err != nil {
		return "", err
	}
	lines = headlineLines(lines)
	if slices.ContainsFunc(lines, func(l Line) bool { return l.Time != lines[0].Time }) {
		return "", errors.New("the newest results of the headline are from several runs; run make bench as a whole, or select a run with --commit")
	}
	cells := [][]string{{"Load", "Figure", "kaas", "Kafka", "Better"}}
	for _, r := range headlineResults(figuresOf(lines)) {
		if len(r.kafka.Values) > 0 {
			cells = append(cells, []string{r.load, r.label(), medianCell(r.kaas), medianCell(r.kafka), r.winner()})
		}
	}
	host := lines[0].Host
	return markdown(cells, 2, 3) + fmt.Sprintf("\nMeasured over loopback on %d cores (%s) and %s.\n", host.Cores, host.CPU, host.FileSystem) +
		kafkaThroughputNote(lines) + summaryCaveats, nil
}

const summaryCaveats = `
Both have their default settings, and one broker unless a row says three.
A factor is the median over neighbouring runs, so it can differ from that of the two columns. "Within the spread" means that each side won some.
Two things flatter kaas: three JVMs starve on two cores, and in several rows Kafka's JIT compiler had not settled. kaas's CPU time leaves out the operator and the API server.

` + "With Java 17 and Maven, `KUBERNETES_BIN=$(e2e/kubernetes/build) make bench` repeats this on your machine in about 15 minutes.\n"
