package goals

import (
	"cmp"
	"fmt"
	"html"
	"math"
	"strings"
)

// The layout of the plot, in pixels.
const (
	plotWidth, plotTop, plotBottom = 820, 92, 44
	barsLeft, barsRight            = 310, 620
	rowHeight, groupHeight         = 22, 28
	kaasColumn, kafkaColumn        = 718, 800
)

// The background is opaque, so the plot is readable on a page whose theme differs from the system's.
const plotStyle = `text{font:13px system-ui,sans-serif;fill:#1f2328}.page{fill:#fff;stroke:#d1d9e0}
.grid{stroke:#d1d9e0}.even{stroke:#1f2328}.title{font-size:17px}.title,.head{font-weight:600}.dim{fill:#59636e}
.end{text-anchor:end}.middle{text-anchor:middle}.better{fill:#0969da}.worse{fill:#bc4c00}
@media(prefers-color-scheme:dark){text{fill:#f0f6fc}.page{fill:#0d1117;stroke:#3d444d}.grid{stroke:#3d444d}
.even{stroke:#f0f6fc}.dim{fill:#9198a1}.better{fill:#4493f8}.worse{fill:#f0883e}}`

// bar is one line of a plot.
type bar struct {
	comparison
	group, label string // a new group gets a heading
}

// plot draws a bar for each result, on a logarithmic axis: twice as good and twice as bad have the same length.
type plot struct {
	strings.Builder
	low, high float64 // the ends of the axis, as powers of two
}

func (p *plot) x(factor float64) float64 {
	return barsLeft + (barsRight-barsLeft)*(math.Log2(factor)-p.low)/(p.high-p.low)
}

func (p *plot) text(x, y float64, class, text string) {
	fmt.Fprintf(p, "<text x=\"%.0f\" y=\"%.0f\" class=\"%s\">%s</text>\n", x, y, class, html.EscapeString(text))
}

// axis draws the grid lines and their labels.
func (p *plot) axis(bottom float64) {
	for power := p.low; power <= p.high; power++ {
		if p.high-p.low > 8 && int(power)%2 != 0 { // the labels would overlap
			continue
		}
		x, class, label := p.x(math.Exp2(power)), "grid", fmt.Sprintf("%.0f×", math.Exp2(math.Abs(power)))
		if power == 0 {
			class, label = "even", "equal"
		}
		fmt.Fprintf(p, "<path d=\"M%.0f %dV%.0f\" class=\"%s\"/>\n", x, plotTop, bottom, class)
		p.text(x, bottom+18, "dim middle", label)
	}
	p.text(p.x(1)-8, plotTop-8, "head end", "← Kafka is better")
	p.text(p.x(1)+8, plotTop-8, "head", "kaas is better →")
	p.text(kaasColumn, plotTop-8, "head end", "kaas")
	p.text(kafkaColumn, plotTop-8, "head end", "Kafka")
}

// bar draws one result, with its text on the baseline y.
func (p *plot) bar(r bar, y float64) {
	factor := r.advantage()
	from, to := p.x(min(factor, 1)), p.x(max(factor, 1))
	class, label := "better", r.factorText()
	if factor < 1 {
		class = "worse"
	}
	p.text(28, y, "", r.label)
	fmt.Fprintf(p, "<rect x=\"%.1f\" y=\"%.0f\" width=\"%.1f\" height=\"14\" class=\"%s\"/>\n", from, y-12, max(to-from, 1), class)
	switch {
	case r.outcome() == undecided:
		p.text(to+5, y, "dim", withinSpread)
	case factor < 1:
		p.text(from-5, y, "end", label+" worse")
	default:
		p.text(to+5, y, "", label)
	}
	p.text(kaasColumn, y, "end", medianCell(r.kaas))
	p.text(kafkaColumn, y, "end", medianCell(r.kafka))
}

// defaultsPlot is an SVG image of the table of default settings.
func defaultsPlot(lines []Line) (string, error) {
	rows, err := measuredRows(defaultsTable, lines)
	if err != nil {
		return "", err
	}
	var bars []bar
	for _, r := range rows {
		group := r.Label + ", " + cmp.Or(r.Unit, r.value.Unit)
		bars = append(bars, bar{r.against(defaultsTable.Rivals[0]), group, r.Load})
	}
	return drawPlot(bars, "kaas and Apache Kafka with their default settings",
		"With acks=all, kaas syncs to disk before it acknowledges, and Kafka does not. Bars are ratios of the medians."), nil
}

func drawPlot(results []bar, title, subtitle string) string {
	p, bottom := &plot{low: -1, high: 1}, float64(plotTop)
	newGroup := func(i int) bool { return i == 0 || results[i].group != results[i-1].group }
	for i, r := range results {
		power := math.Log2(r.advantage()) // a loss needs one step more, for its label
		p.low, p.high = min(p.low, math.Floor(power-1)), max(p.high, math.Ceil(power))
		if bottom += rowHeight; newGroup(i) {
			bottom += groupHeight
		}
	}
	height := bottom + plotBottom
	fmt.Fprintf(p, "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%.0f\" viewBox=\"0 0 %d %.0f\" role=\"img\">\n", plotWidth, height, plotWidth, height)
	fmt.Fprintf(p, "<title>%s</title>\n<style>%s</style>\n", title, plotStyle)
	fmt.Fprintf(p, "<rect x=\"0.5\" y=\"0.5\" width=\"%d\" height=\"%.0f\" rx=\"6\" class=\"page\"/>\n", plotWidth-1, height-1)
	p.text(16, 30, "title", title)
	p.text(16, 52, "dim", subtitle)
	p.axis(bottom + 10)
	y := float64(plotTop)
	for i, r := range results {
		if newGroup(i) {
			y += groupHeight
			p.text(16, y, "head", r.group)
		}
		y += rowHeight
		p.bar(r, y)
	}
	return p.String() + "</svg>\n"
}
