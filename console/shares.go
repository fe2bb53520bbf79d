package console

import (
	"fmt"

	"kaas/internal/budget"
)

// shareFullPercent is the use above which a share is highlighted, as in the alert KaasMemoryShareFull.
const shareFullPercent = 70

type shareRow struct {
	budget.Usage
	node int32
}

func (r shareRow) tone() string {
	return toneIf(r.Waiting > 0 || r.UsedBytes > r.LimitBytes/100*shareFullPercent, "warn")
}

// showShares adds the table of each broker's memory budget.
func (p *page) showShares(replies []reply) {
	var rows []shareRow
	for _, r := range replies {
		if r.Summary == nil {
			continue
		}
		for _, usage := range r.Summary.Shares {
			rows = append(rows, shareRow{usage, r.node})
		}
	}
	if !p.seesCluster() || len(rows) == 0 {
		return
	}
	p.Tables = append(p.Tables, pagedTable("memory", "Memory", p.Query, rows,
		textColumn("Broker", func(r shareRow) string { return fmt.Sprint(r.node) }),
		textColumn("Share", func(r shareRow) string { return r.Name }).toned(shareRow.tone),
		numberColumn("Used", formatBytes, func(r shareRow) float64 { return float64(r.UsedBytes) }),
		numberColumn("Limit", formatBytes, func(r shareRow) float64 { return float64(r.LimitBytes) }),
		countColumn("Waiting", func(r shareRow) int64 { return r.Waiting }),
		countColumn("Refused", func(r shareRow) int64 { return r.Refusals }),
		countColumn("Evicted", func(r shareRow) int64 { return r.Evictions }),
	))
}
