package config

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{"PT0S": 0, "P2D": 48 * time.Hour, "p1dt1h1m": 25*time.Hour + time.Minute, "PT1,5S": 1500 * time.Millisecond} {
		if got, err := ParseISODuration(text); got != want || err != nil {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "P", "PT", "P1DT", "P1Y", "-PT1S", "1h", "P999999D"} {
		if got, err := ParseISODuration(text); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}
