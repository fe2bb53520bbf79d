package console

import (
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

// plot is a chart with its legend. SVG is nil until there are two points.
type plot struct {
	Title  string
	Legend []legendEntry
	SVG    g.Node
}

type legendEntry struct{ Name, Latest string }

// series takes one line's value from a point. NaN leaves a gap.
type series struct {
	name  string
	value func(*point) float64
}

// Edges of the area with the lines, in a picture of 520 by 150, and the width of a character of a label.
const (
	plotTop, plotBottom, plotRight = 10, 126, 512
	plotCharacterWidth             = 6
)

// drawPlot draws at most two lines. step is 1024 for bytes and 1000 otherwise. Colours are classes of
// console.css, because the content security policy forbids style attributes.
func drawPlot(title string, history []*point, step float64, format func(float64) string, lines ...series) plot {
	p, top := plot{Title: title}, 0.0
	for _, line := range lines {
		latest := math.NaN()
		for _, at := range history {
			if latest = line.value(at); latest > top {
				top = latest
			}
		}
		p.Legend = append(p.Legend, legendEntry{line.name, format(latest)})
	}
	if len(history) < 2 {
		return p
	}
	top = axisTop(top, step)
	levels, left, last := []float64{0, top / 2, top}, 0, len(history)-1
	for _, level := range levels {
		left = max(left, 12+plotCharacterWidth*utf8.RuneCountInString(format(level)))
	}
	x := func(index int) int { return left + (plotRight-left)*index/last }
	y := func(value float64) int { return plotBottom - int(math.Round((plotBottom-plotTop)*value/top)) }

	var parts g.Group
	for _, level := range levels {
		parts = append(parts, svgPath(3, fmt.Sprintf("M%d %dH%d", left, y(level), plotRight)), svgLabel(left-10, y(level)+4, "end", format(level)))
	}
	for tick, ticks := 0, min(3, last); tick <= ticks; tick++ {
		index, anchor := last*tick/ticks, "start"
		if index == last {
			anchor = "end"
		}
		parts = append(parts, svgPath(3, fmt.Sprintf("M%d %dv5", x(index), plotBottom)),
			svgLabel(x(index), plotBottom+19, anchor, history[index].time.UTC().Format(time.TimeOnly)))
	}
	for i, line := range lines {
		var path []byte
		command := 'M'
		for index, at := range history {
			if value := line.value(at); math.IsNaN(value) {
				command = 'M'
			} else {
				path, command = fmt.Appendf(path, "%c%d %d", command, x(index), y(value)), 'L'
			}
		}
		parts = append(parts, svgPath(i+1, string(path)))
	}
	p.SVG = h.SVG(g.Attr("viewBox", "0 0 520 150"), parts)
	return p
}

func svgPath(ink int, commands string) g.Node {
	return g.El("path", h.Class("ink"+strconv.Itoa(ink)), g.Attr("d", commands))
}

func svgLabel(x, y int, anchor, text string) g.Node {
	return g.El("text", g.Attr("x", strconv.Itoa(x)), g.Attr("y", strconv.Itoa(y)), g.Attr("text-anchor", anchor), g.Text(text))
}

// axisTop is a round number of the displayed unit that is at least v.
func axisTop(v, step float64) float64 {
	if v <= 0 {
		return 2
	}
	unit := math.Pow(step, math.Floor(math.Log(v)/math.Log(step)))
	unit *= math.Pow(10, math.Floor(math.Log10(v/unit)))
	return 2 * math.Ceil(v/unit/2) * unit
}
