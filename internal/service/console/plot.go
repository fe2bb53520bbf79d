package console

import (
	"html/template"
	"math"
	"regexp"
	"sync"

	"github.com/go-analyze/charts"
)

// plot is a chart with its legend. SVG is empty until there are two points.
type plot struct {
	Title  string
	Legend []legendEntry
	SVG    template.HTML
}

type legendEntry struct{ Name, Latest string }

// series takes one line's value from a point. NaN leaves a gap.
type series struct {
	name  string
	value func(*point) float64
}

// The library writes style attributes, which the content security policy forbids. So it draws with
// colours whose red part is a number, and each style becomes the class of that number in console.css.
var (
	plotTheme = sync.OnceValue(func() charts.ColorPalette {
		ink := func(n uint8) charts.Color { return charts.Color{R: n, A: 255} }
		return charts.MakeTheme(charts.ThemeOption{
			SeriesColors: []charts.Color{ink(1), ink(2)}, AxisStrokeColor: ink(3), AxisSplitLineColor: ink(3), TextColor: ink(4),
			BackgroundColor: ink(5),
		})
	})
	styleAttribute = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`style="(?:[^"]*?rgba?\((\d+))?[^"]*"`) })
)

// drawPlot draws at most two lines. step is 1024 for bytes and 1000 otherwise. The SVG has no text but numbers and times.
func drawPlot(title string, history []*point, step float64, format func(float64) string, lines ...series) (plot, error) {
	p := plot{Title: title}
	values, top := make([][]float64, len(lines)), 0.0
	for i, line := range lines {
		latest := math.NaN()
		for _, at := range history {
			if latest = line.value(at); math.IsNaN(latest) {
				values[i] = append(values[i], charts.GetNullValue())
			} else {
				values[i], top = append(values[i], latest), max(top, latest)
			}
		}
		p.Legend = append(p.Legend, legendEntry{line.name, format(latest)})
	}
	if len(history) < 2 {
		return p, nil
	}
	o := charts.NewLineChartOptionWithData(values)
	o.Theme, o.Padding, o.Symbol = plotTheme(), charts.NewBox(4, 10, 8, 2), charts.Symbol{Shape: charts.SymbolNone}
	font := charts.FontStyle{FontSize: 9}
	o.XAxis = charts.XAxisOption{BoundaryGap: new(false), LabelCount: min(4, len(history)), LabelFontStyle: font}
	for _, at := range history {
		o.XAxis.Labels = append(o.XAxis.Labels, at.time.UTC().Format("15:04:05"))
	}
	o.YAxis = []charts.YAxisOption{{Min: new(0.0), Max: new(axisTop(top, step)), LabelCount: 3, ValueFormatter: format, LabelFontStyle: font}}
	painter := charts.NewPainter(charts.PainterOptions{OutputFormat: charts.ChartOutputSVG, Width: 520, Height: 150, Theme: o.Theme})
	if err := painter.LineChart(o); err != nil {
		return p, err
	}
	svg, err := painter.Bytes()
	p.SVG = template.HTML(styleAttribute().ReplaceAll(svg, []byte(`class="ink$1"`))) // #nosec G203 -- it has no user's text
	return p, err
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
