package lease

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
)

// commonStall is how long this broker must have completed no write for another broker's silence to
// be blamed on the volume. It is more than the interval of the writes, and less than the time for
// which a broker still renews after its reads have begun to hang.
const commonStall = brokerFenceAge / 2

// history is what the watch has shown. All its times are from this process's monotonic clock.
//
// Silence proves nothing by itself: the API server may be down, the watch may lag, or this process
// may have been paused. So time passes for a verdict only as this broker's own renewals come back
// through the watch. The watch is ordered, so it has by then shown every renewal of another broker
// that was stored before this broker sent its own. A gap between own renewals restarts the count.
type history struct {
	self    assignment.IncarnationID
	session time.Duration
	// written is Options.VolumeWritten.
	written      func() time.Time
	declaredDead atomic.Bool

	mu sync.Mutex
	// sent has the send times of own renewals that have not come back, by their renewTime in microseconds.
	// +checklocks:mu
	sent map[int64]time.Time
	// Own renewals have come back without a gap since unbrokenSince. The last was sent at confirmed.
	// +checklocks:mu
	unbrokenSince time.Time
	// +checklocks:mu
	confirmed time.Time
	// +checklocks:mu
	brokers map[assignment.IncarnationID]*observedLease
	// +checklocks:mu
	controller observedController
	// +checklocks:mu
	changed chan struct{}
}

type observedLease struct {
	Record
	// seen is when the Lease last changed or was first seen, and renewed is when it last changed.
	seen, renewed time.Time
	// stalled says that this broker's writes have hung since before seen. They went on at resumed.
	stalled bool
	resumed time.Time
}

type observedController struct {
	holder   string
	duration time.Duration
	// stated is the renewTime by the holder's clock.
	stated, seen time.Time
}

func newHistory(self assignment.IncarnationID, session time.Duration) *history {
	return &history{
		self: self, session: session, sent: map[int64]time.Time{},
		brokers: map[assignment.IncarnationID]*observedLease{}, changed: make(chan struct{}),
	}
}

// maxGap is the longest pause between own renewals after which the others can still be judged.
func (h *history) maxGap() time.Duration { return h.session / 2 }

func (h *history) sending(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.sent, func(_ int64, at time.Time) bool { return now.Sub(at) > h.session })
	h.sent[now.UnixMicro()] = now
}

func (h *history) observeBroker(record Record, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	id := record.Broker.Incarnation
	old := h.brokers[id]
	if old != nil && old.Renewed.Equal(record.Renewed) {
		return // a new watch repeats the present state
	}
	sent, own := h.sent[record.Renewed.UnixMicro()]
	own = own && id == h.self
	lease := &observedLease{Record: record, seen: now}
	lease.stalled = h.writeAge(now) > commonStall
	if old != nil || own {
		lease.renewed = now
	}
	h.brokers[id] = lease
	if own {
		h.confirm(sent, now)
	} else if lease.live(now) && record.Broker.Roster.isDead(h.self) {
		h.declaredDead.Store(true)
	}
	if own || lease.live(now) && (!old.live(now) || old.Broker.Starting != record.Broker.Starting) {
		h.notify()
	}
}

// +checklocks:h.mu
func (h *history) confirm(sent, now time.Time) {
	if h.confirmed.IsZero() || now.Sub(h.confirmed) > h.maxGap() {
		h.unbrokenSince = now
	}
	h.confirmed = sent
	// An incarnation that is forgotten counts as never seen, which only delays its expiry.
	for id, lease := range h.brokers {
		if h.silentFor(lease.seen, now) > lease.Duration+limits.ControllerForgetStopped {
			delete(h.brokers, id)
		}
		if lease.stalled && h.written().After(lease.seen) {
			lease.stalled = false
			lease.resumed = h.written()
		}
	}
}

// writeAge returns the time since this broker's last write to the volume.
func (h *history) writeAge(now time.Time) time.Duration {
	if h.written == nil {
		return 0
	}
	return now.Sub(h.written())
}

func (h *history) observeController(observed observedController) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if observed.holder == h.controller.holder && observed.stated.Equal(h.controller.stated) {
		return
	}
	if observed.holder != h.controller.holder {
		h.notify()
	}
	h.controller = observed
}

// +checklocks:h.mu
func (h *history) notify() {
	close(h.changed)
	h.changed = make(chan struct{})
}

func (l *observedLease) live(now time.Time) bool {
	return l != nil && !l.renewed.IsZero() && now.Sub(l.renewed) < l.Duration
}

// silentFor returns how long after a sign of life at seen there has certainly been no other.
//
// +checklocks:h.mu
func (h *history) silentFor(seen, now time.Time) time.Duration {
	if h.confirmed.IsZero() || now.Sub(h.confirmed) > h.maxGap() {
		return 0
	}
	if seen.Before(h.unbrokenSince) {
		seen = h.unbrokenSince
	}
	return h.confirmed.Sub(seen)
}

func (h *history) status(id assignment.IncarnationID, now time.Time) assignment.LeaseStatus {
	h.mu.Lock()
	defer h.mu.Unlock()
	var lease observedLease
	if known := h.brokers[id]; known != nil {
		lease = *known
	}
	timeout := lease.Duration
	if lease.renewed.IsZero() || timeout == 0 {
		timeout = max(timeout, h.session, limits.ControllerGrace)
	}
	return assignment.LeaseStatus{
		Live: lease.live(now), Started: lease.live(now) && !lease.Broker.Starting,
		Expired: id != h.self && h.silentFor(lease.seen, now) >= timeout, Renewed: lease.renewed,
		Excused: lease.stalled || !lease.resumed.IsZero() && h.confirmed.Sub(lease.resumed) < timeout,
	}
}

// watching reports whether an own renewal has come back within the session.
func (h *history) watching(now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return now.Sub(h.confirmed) < h.session
}

// controllerVacant reports whether a broker should try to take the controller's Lease. If that is
// because the Lease has expired, it also returns its renewTime.
func (h *history) controllerVacant(identity string, now time.Time) (vacant bool, expired time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch c := h.controller; {
	case h.confirmed.IsZero() || now.Sub(h.confirmed) > h.maxGap():
		return false, time.Time{} // a controller that cannot judge the others is of no use
	case c.holder == "" || c.holder == identity:
		return true, time.Time{}
	default:
		return h.silentFor(c.seen, now) >= c.duration, c.stated
	}
}

// Status returns what this broker knows of an incarnation's Lease.
func (l *Lease) Status(id assignment.IncarnationID) assignment.LeaseStatus {
	return l.history.status(id, time.Now())
}

// HasFailed reports whether a broker that serves is due to be declared dead.
func (l *Lease) HasFailed(i *assignment.Incarnation) bool {
	return i.Serving() && l.Status(i.ID).Failed()
}

// Changed returns a channel that is closed when a Status may have changed for the better or expired.
// That happens at least at each heartbeat while the API server works.
func (l *Lease) Changed() <-chan struct{} {
	l.history.mu.Lock()
	defer l.history.mu.Unlock()
	return l.history.changed
}
