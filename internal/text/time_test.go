package text

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestParse(t *testing.T) {
	t.Parallel()
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	want := time.Date(2026, 1, 30, 23, 0, 0, 0, time.UTC)
	now := want.Add(7 * day).In(berlin)
	for _, text := range []string{
		"168h", "-168h", "7d", "1w", "6d24h", "7d ago", "P7D", "P6DT23H60M",
		"1769814000", "1769814000.000", "@1769814000", "1769814000000", "1769814000000000", "1769814000000000000", "\ufeff1769814000\r",
		"2026-01-31", "2026/01/31", "2026-01-31 00:00", "2026-01-31T00:00:00", "2026-01-31 00:00:00,000",
		"2026-01-30T23:00:00Z", "2026-01-30t23:00:00z", "2026-01-30T23:00Z", "2026-01-30 23:00:00 UTC", "20260130T230000Z",
		"2026-01-30T23:00:00.000+0000", "2026-01-31T00:00:00.000+01", "2026-01-31T04:30:00+05:30", "2026-01-30T19:30-0330",
		"2026-01-31 00:00:00 +0100 CET", "2026-01-31T00:00+01:00[Europe/Berlin]",
		"Fri Jan 30 23:00:00 UTC 2026", "Sat Jan 31 00:00:00 CET 2026", "Sat, 31 Jan 2026 00:00:00 +0100", "Fri, 30 Jan 2026 23:00:00 GMT",
	} {
		if got, err := ParseTime(text, now); err != nil || !got.Equal(want) {
			t.Errorf("%q: got %v, %v", text, got.UTC(), err)
		}
	}
	for reason, texts := range map[string][]string{
		"is ambiguous":        {"60", "2026", "20260131", "2026013112", "202601311200", "20260131120000", "1.5", "@1769814000000", "99999999999999999999", "2026-01-31T00:00:00.000"},
		"another zone":        {"Sat Jan 31 00:00:00 IST 2026"},
		"skipped or repeated": {"2026-03-29 02:30", "2026-10-25 02:30"},
		"is not a time":       {"", "-1", "+1h", "1M", "P1M", "P", "1d-1h", "9999999d", "01/02/2026", "2026-02-30", "2026-01-31 12:00 IST", "2026-01-31-05", "12:00", "2026-01-31T12:00+25"},
	} {
		for _, text := range texts {
			if got, err := ParseTime(text, now); err == nil || !strings.Contains(err.Error(), reason) {
				t.Errorf("%q: got %v, %v; want %q", text, got, err, reason)
			}
		}
	}
	if got, err := ParseTime("2026-01-30T23:00:00.000", now.UTC()); err != nil || !got.Equal(want) {
		t.Errorf("Kafka's form in UTC: got %v, %v", got, err)
	}
}
