package config

import (
	"testing"
	"time"
)

func mustLoad(t *testing.T, text string, env ...string) *Broker {
	t.Helper()
	b, _, err := load(t, text, env)
	if err != nil {
		t.Fatalf("%q, %q: %v", text, env, err)
	}
	return b
}

func TestTimersOfTheLogStore(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][2]int64{
		"":                            {30_000, 60_000},
		"log.initial.task.delay.ms=0": {1, 60_000},
		"log.initial.task.delay.ms=100\nlog.flush.offset.checkpoint.interval.ms=500":                   {100, 500},
		"log.flush.start.offset.checkpoint.interval.ms=700\nlog.flush.offset.checkpoint.interval.ms=0": {30_000, 700},
	} {
		b := mustLoad(t, text)
		if got := [2]int64{b.FirstRetentionMs(), b.CheckpointIntervalMs()}; got != want {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
	b := mustLoad(t, "log.initial.task.delay.ms=9223372036854775807\nlog.retention.check.interval.ms=9223372036854775807")
	for _, ms := range []int64{b.FirstRetentionMs(), b.RetentionIntervalMs()} {
		if d := time.Duration(ms) * time.Millisecond; d < 100*365*24*time.Hour {
			t.Errorf("Long.MAX_VALUE milliseconds became %v", d)
		}
	}
}
