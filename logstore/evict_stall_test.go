package logstore

import "testing"

func TestFutureTimestampDoesNotKeepSegmentsLocal(t *testing.T) {
	t.Parallel()
	const aheadMs = 50 * 60_000
	l := newTieredLog(t, 0)
	l.configure(func(c *Config) { c.LocalRetentionBytes, c.LocalRetentionMs, c.RetentionMs = -1, 60_000, 90_000 })
	l.firstMs += aheadMs
	l.produce(1)
	l.firstMs -= aheadMs
	l.produce(6)
	l.advance(30_000)
	l.b.evict(t, l.p)
	l.expect(0, 0)
	l.advance(90_000)
	l.b.evict(t, l.p)
	l.expect(0, 6) // retention.ms still goes by the timestamp
}

func TestStalledEvictionIsMeasured(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 5)
	stalledAfterAMinute := func(wantMs int64) {
		t.Helper()
		l.advance(60_000)
		l.s.ApplyRetention()
		if got := l.p.Tier.StalledMs(); got != wantMs {
			t.Fatalf("stalled for %d ms, want %d", got, wantMs)
		}
	}
	stalledAfterAMinute(0)
	stalledAfterAMinute(60_000)
	stalledAfterAMinute(120_000)
	l.b.archive(t, l.p)
	stalledAfterAMinute(0)
	l.produce(4)
	stalledAfterAMinute(0)
	stalledAfterAMinute(60_000)
	l.configure(func(c *Config) { c.RemoteCopyDisable = true })
	stalledAfterAMinute(0)
}
