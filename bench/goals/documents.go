package goals

import (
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
		plot, err := defaultsPlot(lines)
		if err != nil {
			return fmt.Errorf("--plot %s: %w", plotPath, err)
		}
		files[plotPath] = plot
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// blocks returns the generated parts of documents by name.
func blocks() map[string]func([]Line) (string, error) {
	all := map[string]func([]Line) (string, error){
		"verdicts":    verdictsBlock,
		"summary":     readmeBlock,
		Jobs:          jobsBlock,
		"origin":      originBlock,
		"cpu-example": cpuExampleBlock,
		"capacity":    capacityBlock,
	}
	for _, table := range PageTables {
		all[table.Name] = func(lines []Line) (string, error) { return tableBlock(table, lines) }
	}
	return all
}

// withResults returns a document with its generated blocks replaced. A block begins with a line
// "<!-- NAME: … -->" and ends with "<!-- NAME end -->".
func withResults(path string, lines []Line) (string, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	text, found := string(content), false
	for name, block := range blocks() {
		begin, end := "<!-- "+name+": ", "<!-- "+name+" end -->"
		before, rest, ok := strings.Cut(text, begin)
		if !ok && strings.Contains(text, end) {
			return "", fmt.Errorf("the line %q is missing", begin+"make bench-docs -->")
		}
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
		return "", fmt.Errorf(`it has no lines "<!-- NAME: make bench-docs -->" and "<!-- NAME end -->"; the names are %s`,
			strings.Join(slices.Sorted(maps.Keys(blocks())), ", "))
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

func figuresOf(lines []Line) (figures []Figure) {
	for _, l := range lines {
		figures = append(figures, l.Figure)
	}
	return figures
}
