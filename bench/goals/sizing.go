package goals

import (
	"fmt"

	"kaas/bench/internal/pages"
)

// cpuExampleBlock applies the rule for CPU to a measured cost.
func cpuExampleBlock(lines []Line) (string, error) {
	rows, err := measuredRows(pages.Table{Rows: []pages.Row{pages.CPUExample}}, lines)
	if err != nil {
		return "", err
	}
	if len(rows) == 0 {
		return notPublished, nil
	}
	const megabytesPerSecond = 400
	cost := printed(rows[0].value.Median)
	return fmt.Sprintf("For example, with the row \"%[2]s\", %[1]d MB/s need %[1]d / 1,000 × %[3]s + 1 = %.1[4]f cores.\n",
		megabytesPerSecond, rows[0].Load, rounded(cost), megabytesPerSecond*cost/1000+1), nil
}
