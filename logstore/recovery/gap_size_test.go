package recovery

import (
	"math"
	"testing"
	"time"

	"kaas/codec/offsetgap"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
)

const (
	hourMs = 3600_000
	dayMs  = 24 * hourMs
)

var lastWriteMs = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

// span is records at a steady rate. Its times are relative to lastWriteMs.
type span struct{ fromMs, toMs, records int64 }

// addSpans adds a segment with 100 index entries for each span, and returns its end.
func (h *writeHistory) addSpans(base, modifiedMs int64, spans ...span) int64 {
	var times index.Writable
	end := base
	for _, s := range spans {
		for i := range int64(100) {
			timeMs := lastWriteMs + s.fromMs + (s.toMs-s.fromMs)*(i+1)/100
			index.AppendTime(&times, timeMs, end+s.records*(i+1)/100-1, base)
		}
		end += s.records
	}
	g := &Segment{BaseOffset: base, EndOffset: end, MaxTimestampMs: UnknownTimestamp}
	h.addSegment(g, times.Times.View(), lastWriteMs+modifiedMs)
	return end
}

func TestGapSize(t *testing.T) {
	const idle = 1e6 + 600_000 // after an hour
	steady := span{-100_000, 0, 100_000}
	for name, c := range map[string]struct {
		spans      []span
		modifiedMs int64
		want       float64
	}{
		"empty":              {nil, 0, idle},
		"steady":             {[]span{steady}, 0, idle + 8*1000*3600},
		"copied just now":    {[]span{steady}, hourMs, idle + 8*1000*3600},
		"an earlier burst":   {[]span{{-dayMs, -dayMs + 500, 50_000}, steady}, 0, idle + 8*50_000*3600},
		"equal timestamps":   {[]span{{-100_000, -100_000, 100_000}}, 0, idle + 8*1000*3700},
		"events of 1990":     {[]span{{-13_000 * dayMs, -13_000*dayMs + 100, 1000}}, 0, idle + 8*1000},
		"many such events":   {[]span{{-13_000 * dayMs, -400 * dayMs, 1e9}}, 0, idle + unknownLossOffsets},
		"a producer's clock": {[]span{steady, {dayMs, dayMs, 100}}, 0, idle + 8*1000*3600 + 8*100_100},
	} {
		var h writeHistory
		end := h.addSpans(0, c.modifiedMs, c.spans...)
		if got := float64(h.gapOffsets(end, lastWriteMs+hourMs)); math.Abs(got/c.want-1) > 0.03 {
			t.Errorf("%s: %.0f offsets, want about %.0f", name, got, c.want)
		}
	}
}

func TestEarlierGapsAndPlaceholdersAreNoRecords(t *testing.T) {
	const resumed = 906e12
	h := writeHistory{gaps: offsetgap.List{{From: 100, To: resumed}}}
	h.addSpans(0, -100_000, span{-200_000, -100_000, 100})
	end := h.addSpans(resumed, 0, span{-100_000, 0, 100})
	h.addSegment(&Segment{BaseOffset: end, EndOffset: end + 1e6, MaxTimestampMs: -1}, nil, lastWriteMs+hourMs)
	if got, want := h.gapOffsets(end+1e6, lastWriteMs+hourMs), int64(1e6+600_000+8*3600); got != want {
		t.Errorf("%d offsets, want %d", got, want)
	}
}

// Each restore of a day-old backup comes a minute after the one before, which has had ten failovers.
func TestLaterRestoreIsAboveTheRecordsOfAnEarlierOne(t *testing.T) {
	for _, perSecond := range []int64{0, 1, 100_000} {
		var h writeHistory
		end := h.addSpans(0, 0, span{-100_000, 0, 100 * perSecond})
		seenOffset, seenEpoch := end, int32(3)
		for i := range int64(5) {
			nowMs := lastWriteMs + dayMs + i*60_000
			offset, epoch := end+h.gapOffsets(end, nowMs), checkpoint.SkippedEpoch(0, time.UnixMilli(nowMs))
			if offset <= seenOffset || epoch <= seenEpoch {
				t.Fatalf("at %d a second, restore %d goes on at %d in epoch %d; clients have seen %d in %d",
					perSecond, i, offset, epoch, seenOffset, seenEpoch)
			}
			seenOffset, seenEpoch = offset+60*(7*perSecond+10), epoch+10
		}
	}
}

func TestGapSizeWithAnyClock(t *testing.T) {
	var h writeHistory
	end := h.addSpans(0, 0, span{-100_000, 0, 1e9})
	for _, nowMs := range []int64{-1e12, 0, lastWriteMs - hourMs, 1e14} {
		if got := h.gapOffsets(end, nowMs); got < unknownLossOffsets || got > 1<<48 {
			t.Errorf("at %d ms the gap has %d offsets", nowMs, got)
		}
	}
}
