package goals

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

func (h Host) description() string {
	return fmt.Sprintf("%s, %d cores, %d GiB, Linux %s, %s, %s", h.CPU, h.Cores, h.MemoryGiB, h.Kernel, h.FileSystem, h.Go)
}

// hostsOf names the machines, which are one line for all rows as a rule.
func hostsOf(lines []Line) string {
	names := distinct(lines, func(l Line) string { return l.Host.description() })
	if len(names) == 0 {
		return "no rows\n"
	}
	return "measured on " + strings.Join(names, "; and on ") + "\n"
}

// resultColumns name the cells of resultCells.
var resultColumns = []string{"row", "median", "min", "max", "n", "unit", "verdict", "commit", "load", "measured"}

// resultCells are a row with where and when it was measured.
func resultCells(l Line) []string {
	row := l.Scenario
	if l.Side != "kaas" {
		row += ", " + l.Side
	}
	name := l.Name
	if l.Verdict == Failed {
		name = FirstLine(l.Note)
	}
	numbers := make([]string, 4)
	if len(l.Values) > 0 {
		numbers = []string{Short(l.Median), Short(l.Low), Short(l.High), fmt.Sprint(len(l.Values))}
	}
	rest := []string{l.Unit, l.Verdict, l.revision(), fmt.Sprintf("%.1f", l.Host.Load1), l.Time}
	return slices.Concat([]string{row + ": " + name}, numbers, rest)
}

// targetCells has a line for each row of each target, and one for a target without rows.
func targetCells(lines []Line) [][]string {
	cells := [][]string{append([]string{"target"}, resultColumns...)}
	for _, t := range targets {
		found := false
		for _, l := range lines {
			if t.covers(l.Figure) || l.Verdict == Failed && t.scenario.MatchString(l.Scenario) {
				found = true
				cells = append(cells, append([]string{t.words}, resultCells(l)...))
			}
		}
		if !found {
			empty := make([]string, len(resultColumns)-1)
			cells = append(cells, append([]string{t.words, NotMeasured}, empty...))
		}
	}
	return cells
}

func (h Header) revision() string {
	if h.Dirty {
		return h.Commit + "+"
	}
	return h.Commit
}

// readResults returns, of each scenario, the rows of its newest run, of the commits and times that are wanted, in the order in
// which scenarios first came.
func readResults(dir, commit string, since time.Time) (lines []Line, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.ndjson"))
	if err != nil {
		return nil, err
	}
	var order []string
	newest := map[string][]Line{}
	source := map[string]string{} // the file of each scenario's newest run
	for _, path := range paths {
		of, err := ReadLines[Line](path)
		if err != nil {
			return nil, err
		}
		for _, l := range of {
			began, err := time.Parse(time.RFC3339, l.Time)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			if !strings.HasPrefix(l.Commit, commit) || began.Before(since) {
				continue
			}
			part := l.part()
			known := newest[part]
			switch {
			case known == nil:
				order = append(order, part)
			case l.Time < known[0].Time: // rows of a run are written when a scenario ends, so a longer run may come later
				continue
			case l.Time > known[0].Time:
				known = nil
			case source[part] != path: // a published run is also in the file of its day
				continue
			}
			source[part] = path
			l.Figure = l.Judged()
			newest[part] = append(known, l)
		}
	}
	for _, scenario := range order {
		lines = append(lines, newest[scenario]...)
	}
	return lines, nil
}

// ReadLines reads a file with one JSON value a line.
func ReadLines[T any](path string) (lines []T, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	text := bufio.NewScanner(file)
	text.Buffer(nil, 1<<20)
	for number := 1; text.Scan(); number++ {
		var l T
		if err := json.Unmarshal(text.Bytes(), &l); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, number, err)
		}
		lines = append(lines, l)
	}
	return lines, text.Err()
}

// Command is `kaas bench table`: it puts the pieces of a run together.
func Command() *cobra.Command {
	var dir, commit, since, into, plot string
	var all bool
	command := &cobra.Command{
		Use:   "table",
		Short: "Show the latest results of each scenario across all runs",
		Long: `Show the latest results of each scenario across all runs.

The scenarios can be run in parts (--rows of bench and bench compare). Each run appends
its rows to the results, and this command combines them. A row shows its commit (+ marks
uncommitted changes), the start time of its run and the load average at that time.`,
		Example: `  # The headline, kaas's figures in the other scenarios, and the targets
  kaas bench table

  # All rows of one commit
  kaas bench table --commit 190826d --all`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			var from time.Time
			if since != "" {
				var err error
				if from, err = time.Parse(time.RFC3339, since); err != nil {
					return fmt.Errorf("--since: %w; allowed is a time as in 2026-11-30T19:00:00Z", err)
				}
			}
			lines, err := readResults(dir, commit, from)
			if err != nil {
				return err
			}
			if len(lines) == 0 {
				return fmt.Errorf("no results found in %q; check --results, --commit and --since, "+
					"or run make bench", dir)
			}
			writeTable(command.OutOrStdout(), lines, all)
			if err := publish(strings.FieldsFunc(into, func(r rune) bool { return r == ',' }), plot, lines); err != nil {
				return err
			}
			if plot != "" { // only the pages have plots
				fmt.Fprint(command.ErrOrStderr(), originWarnings(lines))
			}
			return nil
		},
	}
	flags := command.Flags()
	flags.StringVar(&dir, "results", filepath.Join("bench", "results"), "directory with the results")
	flags.StringVar(&commit, "commit", "", "only rows of the commit with this hash prefix")
	flags.StringVar(&since, "since", "", "only rows of runs that started at or after this RFC 3339 time")
	flags.StringVar(&into, "into", "", "also replace the tables between the marker comments of these comma-separated documents")
	flags.StringVar(&plot, "plot", "", "also draw the headline's comparison with Kafka into this SVG file")
	flags.BoolVar(&all, "all", false, "every row, also those of the references and of the load")
	return command
}

// writeTable prints the headline, kaas's rows of the other scenarios or all rows, and the targets.
func writeTable(out io.Writer, lines []Line, all bool) {
	figures := figuresOf(lines)
	if headline := HeadlineOf(figures); headline != "" {
		fmt.Fprintln(out, headline)
	}
	fmt.Fprint(out, JobsOf(figures))
	cells := [][]string{resultColumns}
	for _, l := range lines {
		if all || strings.HasPrefix(l.Side, "kaas") && !InHeadline(l.Scenario) && !l.isJob() {
			cells = append(cells, resultCells(l))
		}
	}
	if len(cells) > 1 {
		fmt.Fprintln(out, Aligned(cells, 1, 4))
	}
	fmt.Fprintln(out, Aligned(targetCells(lines), 2, 5))
	fmt.Fprintln(out, hostsOf(lines)+Verdicts(figures))
}
