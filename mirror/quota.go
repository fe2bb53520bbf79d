package mirror

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/clock"
)

// throttledContactInterval is the time between two requests for the source's ends while a fetcher
// is throttled. kaas mirror promote wants a contact every 5 seconds.
const throttledContactInterval = 2 * time.Second

// withheld reports whether a quota has emptied the response. Kafka then leaves out all partitions,
// which in a session would otherwise mean that they have no news.
func withheld(response *kmsg.FetchResponse) bool {
	return response.ThrottleMillis > 0 && len(response.Topics) == 0
}

// awaitQuota waits until the source allows the next fetch. The client would wait too, but would hold
// up all other requests to that broker meanwhile. It is false if ctx has ended.
func (f *fetcher) awaitQuota(ctx context.Context) bool {
	for {
		left := time.Until(f.throttledUntil)
		if left <= 0 {
			return true
		}
		if time.Since(f.endsAsked) >= throttledContactInterval {
			f.askEnds(ctx)
		}
		if !clock.Sleep(ctx, min(time.Until(f.throttledUntil), throttledContactInterval)) {
			return false
		}
	}
}

// askEnds keeps the lag and the state of throttled partitions current.
func (f *fetcher) askEnds(ctx context.Context) {
	f.endsAsked = time.Now()
	f.routesMu.Lock()
	routes := f.routes[f.fetcherID]
	f.routesMu.Unlock()
	on := f.source.connectionTo(f.node)
	ends, err := f.source.listOffsets(ctx, f.node, routes, timestampLatest)
	for _, r := range routes {
		end, listed := ends[r.key()]
		copied := r.log.LogEndOffset()
		r.update(func(k *progress) {
			switch {
			case err != nil && k.fetching == (trouble{}):
				k.fetching, k.unreachable = f.source.explainBroker(f.node, err), true
			case listed && k.unreachable:
				k.fetching, k.unreachable = trouble{}, false
			}
			k.steady = k.steady && err == nil
			k.throttled = k.throttled || listed
			// A copy that was not compared with the source must not pass for complete.
			if listed && (end.offset > copied || copied == 0 || k.checkedOn == on) {
				k.sourceEnd, k.contact = end.offset, time.Now()
			}
		})
	}
}

// throttles knows until when the client holds requests back for the source's quotas.
type throttles struct {
	mu sync.Mutex
	// +checklocks:mu
	until time.Time
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (t *throttles) OnBrokerThrottle(_ kgo.BrokerMetadata, interval time.Duration, _ bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.until = later(t.until, time.Now().Add(interval))
}

func (t *throttles) end() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.until
}

// outlasted reports whether the clock was set back to before the end of a throttle time. The client
// keeps that end by the wall clock, and would send nothing until it comes again.
func (t *throttles) outlasted() bool {
	end := t.end()
	return time.Until(end.Round(0)) > max(time.Until(end), 0)+time.Second
}

// withTimeout is context.WithTimeout for a time that counts from the end of the last throttle. The
// context's cause is context.DeadlineExceeded then.
func (t *throttles) withTimeout(parent context.Context, timeout time.Duration) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		for left := timeout; left > 0 && clock.Sleep(ctx, left); {
			left = time.Until(t.end().Add(timeout))
		}
		cancel(context.DeadlineExceeded)
	}()
	return ctx, func() { cancel(nil) }
}
