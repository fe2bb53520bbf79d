package bench

import "testing"

func TestParseSharePerf(t *testing.T) {
	const output = "start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms\n" +
		"2026-01-01 10:00:00:000, 2026-01-01 10:00:02:000, 3.8147, 1.9073, 2000.0000, 4000, 2000\n"
	if rate, err := parseSharePerf(output, 4000); rate != 2000 || err != nil {
		t.Errorf("%v, %v", rate, err)
	}
	for _, records := range []int64{2000, 4001} {
		if _, err := parseSharePerf(output, records); err == nil {
			t.Errorf("4000 records pass for %d", records)
		}
	}
}
