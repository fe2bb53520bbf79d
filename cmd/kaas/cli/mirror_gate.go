package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"kaas/internal/clock"
	"kaas/mirror/report"
)

const (
	// mirrorQuietTime is how long the source's ends must stand still before a promotion.
	mirrorQuietTime = 5 * time.Second
	// mirrorContactAge is the age from which a partition's knowledge of the source is too old.
	mirrorContactAge = 5 * time.Second
)

// promotionGate decides, from one view after another, when a promotion loses nothing.
//
// It compares no clocks. A broker reports the age of an event, so the event happened no earlier
// than that long before the view was asked for.
type promotionGate struct {
	// ends has the partitions that had no lag in the last view.
	ends map[string]seenEnd
	// quiet is when all partitions were first known to be complete, or zero if they are not.
	quiet time.Time
	// written has the partitions whose end at the source has moved while the gate watched.
	written map[string]bool
}

type seenEnd struct {
	offset int64
	since  time.Time
}

// obstacles returns nothing if the topics can be promoted now. final says that waiting is useless.
func (g *promotionGate) obstacles(view *mirrorView, status *report.Status) (obstacles []string, final bool) {
	if g.written == nil {
		g.written = map[string]bool{}
	}
	var causes, unsettled report.Causes
	previous := g.ends
	g.ends = map[string]seenEnd{}
	pending, blocked := false, false
	for _, t := range status.Topics {
		if view.layouts[t.Name].Promoted {
			continue
		}
		for _, p := range t.Partitions {
			if p.State == report.Promoted || p.State == report.Promoting {
				continue
			}
			pending = true
			final = final || p.State == report.Stopped
			blocked = blocked || p.State == report.Waiting && p.Reason == ""
			cause := whyIncomplete(&p)
			causes.Add(&p, cause)
			if cause == "" {
				unsettled.Add(&p, g.whyUnsettled(view, &p, previous))
			}
		}
	}
	if !pending {
		return nil, false
	}
	obstacles = causes.Sentences()
	if blocked {
		obstacles = slices.Concat(status.Problems, obstacles)
	}
	if len(obstacles) == 0 {
		obstacles = unsettled.Sentences()
	}
	if len(obstacles) > 0 {
		g.quiet = time.Time{}
		return obstacles, final
	}
	if g.quiet.IsZero() {
		g.quiet = view.answered
	}
	return g.groupObstacles(view, status.Sync), false
}

// whyIncomplete returns "" if the partition has all that the source had a moment ago.
func whyIncomplete(p *report.Partition) string {
	contactAge := clock.FromMillis(p.ContactAgeMs)
	switch {
	case p.State != report.Following && p.Reason != "":
		return fmt.Sprintf("%s: %s", p.State, p.Reason)
	case p.State != report.Following:
		return string(p.State)
	case p.ContactAgeMs < 0 || p.SourceEnd < 0:
		return "no contact with the source yet"
	case contactAge > mirrorContactAge:
		return fmt.Sprintf("no contact with the source for more than %v", mirrorContactAge)
	case p.End < p.SourceEnd:
		return fmt.Sprintf("the lag is %d", p.Lag())
	case p.End > p.SourceEnd:
		return fmt.Sprintf("the copy ends at %d, beyond the source's high watermark %d", p.End, p.SourceEnd)
	case p.OpenTransactions > 0:
		return "a transaction is open; stop its producer, or wait for its timeout at the source"
	}
	return ""
}

// whyUnsettled returns "" if the source's end of a complete partition has stood still long enough.
func (g *promotionGate) whyUnsettled(view *mirrorView, p *report.Partition, previous map[string]seenEnd) string {
	name := p.Name()
	end, seen := previous[name]
	if !seen || end.offset != p.SourceEnd {
		g.written[name] = g.written[name] || seen
		end = seenEnd{p.SourceEnd, view.answered}
	}
	g.ends[name] = end
	// Only a response of the source shows that its end has stood still.
	contact := view.asked.Add(-clock.FromMillis(p.ContactAgeMs))
	switch {
	case contact.Sub(end.since) >= mirrorQuietTime:
		return ""
	case g.written[name]:
		return "the source is still written to; stop its producers"
	}
	return fmt.Sprintf("the source's end has not yet stood still for %v", mirrorQuietTime)
}

func (g *promotionGate) groupObstacles(view *mirrorView, sync *report.Sync) []string {
	if sync == nil {
		return []string{"no broker reports that it copies the group offsets"}
	}
	began := view.asked.Add(-clock.FromMillis(sync.GroupsAgeMs))
	if sync.GroupsAgeMs >= 0 && began.After(g.quiet) {
		return groupsAhead(view, sync)
	}
	cause := cmp.Or(sync.GroupsProblem, "the next copy follows within mirror.sync.interval.ms")
	return []string{"the group offsets have not been copied since the last record: " + cause}
}

// groupsAhead names the groups that may skip records of the topics that are to be promoted.
func groupsAhead(view *mirrorView, sync *report.Sync) (obstacles []string) {
	topics := map[string][]string{}
	for _, topic := range undecidedTopics(view) {
		for _, group := range sync.GroupsAhead[topic] {
			topics[group] = append(topics[group], topic)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(topics)) {
		obstacles = append(obstacles, report.GroupAhead(group, topics[group]))
	}
	return obstacles
}

// shortfalls is obstacles for the partitions whose promotion is decided. A manifest can decide it,
// without any check.
func shortfalls(view *mirrorView) (obstacles []string, final bool) {
	var causes report.Causes
	for _, t := range view.status().Topics {
		for _, p := range t.Partitions {
			switch {
			case p.State == report.Promoted:
				causes.Add(&p, p.Shortfall())
				final = final || p.Shortfall() != "" && p.Reason != report.NotCompared
			case p.State == report.Promoting || view.layouts[t.Name].Promoted:
				causes.Add(&p, "an earlier promotion has not finished: "+cmp.Or(p.Reason, string(p.State)))
			}
		}
	}
	return causes.Sentences(), final
}
