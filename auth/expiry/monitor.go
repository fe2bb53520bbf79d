package expiry

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"kaas/internal/limits"
	"kaas/obs"
)

const (
	day = 24 * time.Hour
	// poll is as often as listeners read their stores, so that a reload shows at once.
	poll = time.Second
	// longestNotice is the time for which a long-lived certificate is overdue before it expires.
	longestNotice = 30 * day
	// noticeAtStart also covers short-lived certificates, since nothing shows yet that they are renewed.
	noticeAtStart = 14 * day
)

// overdue returns the time from which a certificate should have been replaced. cert-manager and
// ACME clients renew when a third of the lifetime is left, so a quarter means that they have failed.
func (c Certificate) overdue() time.Time {
	return c.NotAfter.Add(-min(longestNotice, max(0, c.NotAfter.Sub(c.NotBefore)/4)))
}

// Monitor logs certificates that are overdue, and has the metrics of all.
type Monitor struct {
	logger  *slog.Logger
	stopped chan struct{}

	mu sync.Mutex
	// +checklocks:mu
	byHolder map[string][]Certificate
}

// NewMonitor returns a Monitor without holders.
func NewMonitor(logger *slog.Logger) *Monitor {
	return &Monitor{logger: logger, stopped: make(chan struct{}), byHolder: map[string][]Certificate{}}
}

// Start registers the metrics, and watches the trust stores of the environment. The caller must call
// stop once. It does not wait, because a holder may hang in the read of a file.
func (m *Monitor) Start(registry *obs.Registry) (stop func(context.Context) error) {
	registry.Collect(m.collect)
	for variable, store := range environment() {
		m.Watch(variable, store.Certificates)
	}
	return func(context.Context) error {
		close(m.stopped)
		return nil
	}
}

// Watch checks a holder's certificates now, and then until the Monitor stops. held is never called
// concurrently. Each holder needs a name of its own.
func (m *Monitor) Watch(holder string, held func() []Certificate) {
	w := &watch{Monitor: m, holder: holder, held: held}
	w.check(noticeAtStart)
	go func() {
		ticker := time.NewTicker(poll)
		defer ticker.Stop()
		for {
			select {
			case <-m.stopped:
				return
			case <-ticker.C:
				w.check(0)
			}
		}
	}()
}

// watch is the state of one holder's goroutine.
type watch struct {
	*Monitor
	holder string
	held   func() []Certificate
	// logged has the time of the last line about each overdue certificate.
	logged map[Certificate]time.Time
}

// check logs a certificate when it is overdue, then daily, and when it expires. It also logs those
// that end within notice.
func (w *watch) check(notice time.Duration) {
	certificates, now := firstToExpire(w.held()), time.Now()
	w.mu.Lock()
	w.byHolder[w.holder] = certificates
	w.mu.Unlock()

	logged := map[Certificate]time.Time{}
	for _, c := range certificates {
		if now.Before(c.overdue()) {
			if c.NotAfter.Sub(now) < notice {
				w.log(slog.LevelWarn, "a short-lived certificate expires soon; make sure that it is renewed automatically", c)
			}
			continue
		}
		last, expired := w.logged[c], now.After(c.NotAfter)
		switch {
		case now.Sub(last) < day && last.After(c.NotAfter) == expired:
			logged[c] = last
		case expired:
			w.log(slog.LevelError, "a certificate has expired; renew it, or remove it if nothing needs it", c)
			logged[c] = now
		default:
			w.log(slog.LevelWarn, "a certificate expires soon; renew it, or remove it if nothing needs it", c)
			logged[c] = now
		}
	}
	w.logged = logged
}

func (w *watch) log(level slog.Level, message string, c Certificate) {
	w.logger.Log(context.Background(), level, message,
		"holder", w.holder, "store", string(c.Store), "subject", c.Subject, "notAfter", c.NotAfter.UTC())
}

// firstToExpire bounds the certificates of each store, and keeps one of each subject, because they
// would be one series.
func firstToExpire(all []Certificate) []Certificate {
	sorted := slices.SortedFunc(slices.Values(all), func(a, b Certificate) int {
		return cmp.Or(a.NotAfter.Compare(b.NotAfter), cmp.Compare(a.Subject, b.Subject), a.NotBefore.Compare(b.NotBefore))
	})
	var kept []Certificate
	counts := map[Store]int{}
	for _, c := range sorted {
		same := func(other Certificate) bool { return other.Store == c.Store && other.Subject == c.Subject }
		if counts[c.Store] < limits.CertificatesPerStore && !slices.ContainsFunc(kept, same) {
			counts[c.Store]++
			kept = append(kept, c)
		}
	}
	return kept
}

func (m *Monitor) collect(add obs.Add) {
	m.mu.Lock()
	byHolder := maps.Clone(m.byHolder)
	m.mu.Unlock()
	for _, holder := range slices.Sorted(maps.Keys(byHolder)) {
		for _, c := range byHolder[holder] {
			labels := []string{holder, string(c.Store), c.Subject}
			add("kaas_certificate_expiry_timestamp_seconds", float64(c.NotAfter.Unix()), labels...)
			add("kaas_certificate_overdue_timestamp_seconds", float64(c.overdue().Unix()), labels...)
		}
	}
}
