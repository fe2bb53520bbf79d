package meter

import (
	"math"
	"time"

	"kaas/broker/traffic"
	"kaas/internal/clock"
)

// usage is what a client has done, without its topics.
type usage struct {
	description
	id          uint64
	connections int64
	ended       time.Time
	// window is the last one of the amounts.
	window     int64
	amounts    [kinds]amount
	incomplete bool
}

type topicAmounts [directions]amount

func (a topicAmounts) plus(b topicAmounts) topicAmounts {
	return topicAmounts{a[written].plus(b[written]), a[read].plus(b[read])}
}

func (a topicAmounts) aged(windows int64) topicAmounts {
	return topicAmounts{a[written].aged(windows), a[read].aged(windows)}
}

// client returns false if a topic is asked for that the client has not used.
func (u *usage) client(topicName string, ofTopic topicAmounts, now time.Time) (traffic.Client, bool) {
	if topicName != "" && ofTopic == (topicAmounts{}) && !u.incomplete {
		return traffic.Client{}, false
	}
	nowMs := clock.MonotonicMillis(now)
	window := nowMs / windowMs
	spanMs := max(nowMs-max((window-1)*windowMs, u.openedMs), shortestSpanMs)
	rate := func(a amount) float64 {
		a = a.aged(window - u.window)
		perSecond := float64(a.last+a.previous) * 1000 / float64(spanMs)
		return math.Round(perSecond*100) / 100
	}
	a := &u.amounts
	client := traffic.Client{
		ID: u.id, Identity: u.Identity, Listener: u.listener, Software: u.software, SoftwareVersion: u.version,
		Connections: u.connections, Since: u.since, Ended: u.ended,
		Total: traffic.Counts{
			BytesIn: a[bytesIn].total, BytesOut: a[bytesOut].total, Requests: a[requests].total,
			Errors: a[errorCodes].total, ThrottleMs: time.Duration(a[throttleNanos].total).Milliseconds(),
		},
		Rate: traffic.Rates{
			BytesIn: rate(a[bytesIn]), BytesOut: rate(a[bytesOut]), Requests: rate(a[requests]),
			Errors: rate(a[errorCodes]), ThrottleMs: rate(a[throttleNanos]) / float64(time.Millisecond),
		},
	}
	if topicName != "" {
		client.Topic = traffic.TopicTraffic{
			Written: ofTopic[written].total, WrittenRate: rate(ofTopic[written]),
			Read: ofTopic[read].total, ReadRate: rate(ofTopic[read]),
			Incomplete: u.incomplete,
		}
	}
	return client, true
}
