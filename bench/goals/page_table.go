package goals

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// measuredRow is a row of the pages with its figures.
type measuredRow struct {
	PageRow
	value  Figure
	rivals map[string]Figure // by side
	floor  Figure            // has no values if the row has no floor
}

func (r measuredRow) against(rival Rival) comparison {
	if rival.Unsynced {
		return comparison{r.rivals[UnsyncedSide], r.rivals[rival.Side]}
	}
	return comparison{r.value, r.rivals[rival.Side]}
}

// linesOf returns the results of the scenarios of some rows.
func linesOf(rows []PageRow, lines []Line) []Line {
	return slices.DeleteFunc(slices.Clone(lines), func(l Line) bool {
		return !slices.ContainsFunc(rows, func(r PageRow) bool {
			return r.Scenario == l.Scenario || l.Verdict == Failed && r.Command() == l.Scenario
		})
	})
}

// measuredRows returns all rows or an error, so that no loss can be left out.
func measuredRows(table PageTable, lines []Line) (rows []measuredRow, err error) {
	lines = linesOf(table.Rows, lines)
	if len(lines) == 0 {
		return nil, noResults(table.Name)
	}
	for _, l := range lines {
		if err := checkPublishable(l); err != nil {
			return nil, err
		}
	}
	for _, row := range table.Rows {
		r := measuredRow{PageRow: row, rivals: map[string]Figure{}}
		if r.value, err = figureOfRow(row, cmp.Or(row.Side, "kaas"), lines); err != nil {
			return nil, err
		}
		for _, rival := range table.otherColumns() {
			if r.rivals[rival.Side], err = figureOfRow(row, rival.Side, lines); err != nil {
				return nil, err
			}
			if err := checkPositive(r.value, r.rivals[rival.Side]); err != nil {
				return nil, err
			}
		}
		if row.Floor != "" {
			if r.floor, err = figureOfRow(row, row.Floor, lines); err != nil {
				return nil, err
			}
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// checkPositive refuses figures that cannot be divided by.
func checkPositive(figures ...Figure) error {
	for _, f := range figures {
		if f.Median <= 0 {
			return fmt.Errorf("%q of %s in %s is %v; measure it again", f.Name, f.Side, f.Scenario, f.Median)
		}
	}
	return nil
}

func figureOfRow(row PageRow, side string, lines []Line) (Figure, error) {
	f := findFigure(lines, row.Scenario, side, row.Figure)
	if len(f.Values) == 0 {
		return f, fmt.Errorf("the newest selected run of %s has no %q of %s; "+
			"measure it as docs/benchmarks.md says, or select another run with --commit",
			row.Scenario, row.Figure, side)
	}
	return f, nil
}

// medianWithUnit is a cell such as "7.92 ms".
func (r measuredRow) medianWithUnit(f Figure) string {
	if len(f.Values) == 0 || f.overloaded() {
		return medianCell(f)
	}
	return rounded(f.Median) + " " + cmp.Or(r.Unit, f.Unit)
}

// rangeWithUnit is a cell such as "7.92 ms (6.09–10.7)".
func (r measuredRow) rangeWithUnit(f Figure) string {
	if len(f.Values) < 2 || f.overloaded() {
		return r.medianWithUnit(f)
	}
	return fmt.Sprintf("%s (%s–%s)", r.medianWithUnit(f), rounded(f.Low), rounded(f.High))
}

// column is one column of a generated table.
type column struct {
	heading string
	numeric bool
	cell    func(measuredRow) string
}

// labelColumns say what a row is.
func labelColumns() []column {
	return []column{
		{"load", false, func(r measuredRow) string { return r.Load }},
		{"figure", false, func(r measuredRow) string { return r.Label }},
	}
}

// valueColumns have kaas and its rivals, with the given form of a cell.
func valueColumns(table PageTable, cell func(measuredRow, Figure) string) []column {
	first := "kaas"
	if len(table.Rivals) == 0 {
		first = "value"
	}
	columns := []column{{first, true, func(r measuredRow) string { return cell(r, r.value) }}}
	for _, rival := range table.otherColumns() {
		columns = append(columns, column{rival.Heading, true, func(r measuredRow) string {
			return cell(r, r.rivals[rival.Side])
		}})
	}
	return columns
}

// markdownOf leaves out the columns that are empty in every row.
func markdownOf(columns []column, rows []measuredRow) string {
	lines := make([]string, 2+len(rows))
	for _, c := range columns {
		if !slices.ContainsFunc(rows, func(r measuredRow) bool { return c.cell(r) != "" }) {
			continue
		}
		lines[0] += "| " + c.heading + " "
		lines[1] += map[bool]string{false: "|---", true: "|--:"}[c.numeric]
		for i, r := range rows {
			lines[2+i] += "| " + c.cell(r) + " "
		}
	}
	return strings.Join(lines, "|\n") + "|\n"
}

// acrossMarkdown has a line for each load, and a column for each label.
func acrossMarkdown(rows []measuredRow) string {
	cells := [][]string{{"load"}}
	for i, r := range rows {
		if i == 0 || r.Load != rows[i-1].Load {
			cells = append(cells, []string{r.Load})
		}
		if r.Load == rows[0].Load {
			cells[0] = append(cells[0], r.Label)
		}
		last := len(cells) - 1
		cells[last] = append(cells[last], r.rangeWithUnit(r.value))
	}
	return markdown(cells, 1, len(cells[0])-1)
}

// tableBlock is a table of the benchmark pages.
func tableBlock(table PageTable, lines []Line) (string, error) {
	rows, err := measuredRows(table, lines)
	if err != nil {
		return "", err
	}
	if table.Across {
		return acrossMarkdown(rows), nil
	}
	columns := append(labelColumns(), valueColumns(table, measuredRow.rangeWithUnit)...)
	for _, rival := range table.Rivals {
		columns = append(columns, column{rival.Verdict, false, func(r measuredRow) string {
			return r.against(rival).verdict()
		}})
	}
	columns = append(columns, column{"floor", true, func(r measuredRow) string {
		return r.rangeWithUnit(r.floor)
	}})
	return markdownOf(columns, rows), nil
}
