package logstore

import "testing"

func TestEvictionStopsAtAMissingObject(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 9)
	l.b.objects.Delete(l.b.archive(t, l.p)[2].Locator)
	for range 2 {
		l.s.ApplyRetention()
		l.expect(0, 4)
	}
	l.b.evict(t, l.p) // uploads it again
	l.expectAlways(0, 8)
}

func TestEvictionWaitsForTheBucketAndRetentionDoesNot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		meanwhile  func(*tieredLog)
		localStart int64
	}{
		"nothing":        {func(*tieredLog) {}, 8},
		"withdrawn":      {func(l *tieredLog) { l.p.Tier.SetArchived(nil) }, 0},
		"uploaded again": {func(l *tieredLog) { l.b.archive(l.t, l.p) }, 0},
		"restart":        {func(l *tieredLog) { l.restart(); l.configure() }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newTieredLog(t, 9)
			var waiting []func()
			l.b.delay = func(finish func()) { waiting = append(waiting, finish) }
			l.b.evict(t, l.p)
			l.s.ApplyRetention()
			if l.expect(0, 0); len(waiting) != 1 {
				t.Fatalf("the objects were looked for %d times", len(waiting))
			}
			c.meanwhile(l)
			waiting[0]()
			l.expectAlways(0, c.localStart)
		})
	}
}

func TestEvictedSegmentsFollowTheirNewObjects(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 9)
	newer := l.b.archive(t, l.p)
	older := l.b.archive(t, l.p)
	l.s.ApplyRetention()
	newer[1].LastHeaderSum++ // other records
	succeed(t, l.p.Tier.Relocate(newer))
	for _, locator := range []string{older[0].Locator, newer[1].Locator, older[2].Locator, older[3].Locator} {
		l.b.objects.Delete(locator)
	}
	l.expectAlways(0, 8)
}
