package obs

import (
	"strings"
	"testing"
	"time"
)

// Dashboards must not see a difference between the two types.
func TestDurationsReadAsAHistogram(t *testing.T) {
	t.Parallel()
	const series = `kaas_request_seconds{api="Produce"}`
	ours, theirs := NewRegistry(), NewRegistry()
	durations, histogram := ours.Durations(series), theirs.Histogram(series)
	// The sums are exact in binary, and one value lies on a bound.
	times := []time.Duration{0, time.Second / 64, time.Second / 4, 3 * time.Second, time.Hour}
	for i, took := range times {
		durations.Observe(i*50, took, 10)
		histogram.Update(took.Seconds())
	}
	family := func(r *Registry) (lines string) {
		var text strings.Builder
		r.Write(&text)
		for line := range strings.Lines(text.String()) {
			if strings.Contains(line, "kaas_request_seconds") {
				lines += line
			}
		}
		return lines
	}
	if got, want := family(ours), family(theirs); got != want || want == "" {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if count, bytes := durations.Totals(); count != 5 || bytes != 50 {
		t.Errorf("%d operations and %d bytes, want 5 and 50", count, bytes)
	}
}
