package expiry

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

// fixture is a Monitor with one holder, whose log lines it keeps.
type fixture struct {
	slog.Handler
	*Monitor
	t *testing.T

	mu    sync.Mutex
	held  []Certificate
	lines []string
}

func watching(t *testing.T, held ...Certificate) *fixture {
	f := &fixture{t: t, held: held}
	f.Monitor = NewMonitor(slog.New(f))
	t.Cleanup(func() { close(f.stopped) })
	f.Watch("listener A", func() []Certificate {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.held
	})
	return f
}

func (*fixture) Enabled(context.Context, slog.Level) bool { return true }

func (f *fixture) Handle(_ context.Context, r slog.Record) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lines = append(f.lines, r.Level.String())
	return nil
}

func (f *fixture) replace(held ...Certificate) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.held = held
}

// logs waits, and compares the levels of the lines since the last call.
func (f *fixture) logs(wait time.Duration, want string) {
	f.t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if got := strings.Join(f.lines, " "); got != want {
		f.t.Errorf("the log has %q, want %q", got, want)
	}
	f.lines = nil
}

func (f *fixture) subjects() (subjects []string) {
	f.collect(func(family string, _ float64, labels ...string) {
		if strings.Contains(family, "expiry") {
			subjects = append(subjects, labels[2])
		}
	})
	return subjects
}

func ending(subject string, lifetime, left time.Duration) Certificate {
	end := time.Now().Add(left)
	return Certificate{KeyStore, subject, end.Add(-lifetime), end}
}

func TestLogsAtStartDailyAndAtTheEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := watching(t, ending("old", 365*day, day+time.Hour), ending("ca", 3650*day, 40*day))
		f.logs(0, "WARN")
		f.logs(day-time.Minute, "")
		f.logs(2*time.Minute, "WARN")
		f.logs(time.Hour, "ERROR")
		f.logs(time.Minute, "")
		f.replace(ending("little better", 365*day, 5*day))
		f.logs(poll, "WARN")
		f.replace(ending("new", 365*day, 365*day))
		f.logs(poll, "")
		if got := f.subjects(); !slices.Equal(got, []string{"new"}) {
			t.Errorf("the series are of %q", got)
		}
	})
}

func TestShortLivedCertificateIsQuietWhileItIsRenewed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := watching(t, ending("a", time.Hour, time.Hour))
		f.logs(0, "WARN")
		for range 3 {
			f.logs(40*time.Minute, "")
			f.replace(ending("a", time.Hour, time.Hour))
		}
		f.logs(46*time.Minute, "WARN")
	})
}

func TestSeriesAreBoundedAndDistinct(t *testing.T) {
	t.Parallel()
	var held []Certificate
	for i := range 200 {
		held = append(held, ending(fmt.Sprint(i/2), 3650*day, time.Duration(400-i)*day))
	}
	got := watching(t, held...).subjects()
	if len(got) != limits.CertificatesPerStore || got[0] != "99" || got[1] != "98" {
		t.Errorf("the series are of %q", got)
	}
}

func TestWhichAuthoritiesCount(t *testing.T) {
	t.Parallel()
	root := func(name string, left time.Duration) *x509.Certificate {
		return &x509.Certificate{
			Raw: fmt.Append(nil, name, left), RawSubject: []byte(name), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(left),
		}
	}
	expired, own, cross := root("expired", -day), root("own", 9*day), root("cross", day)
	small := NewAuthorities([]*x509.Certificate{expired, own, root("own", -day)}).Certificates()
	if len(small) != 2 || !slices.Contains(small, Describe(TrustStore, own)) {
		t.Errorf("of a small store: %v", small)
	}

	all := []*x509.Certificate{expired, own, cross}
	for i := range limits.CertificatesPerStore {
		all = append(all, root(fmt.Sprint(i), day))
	}
	bundle := NewAuthorities(all)
	if got := bundle.Certificates(); len(got) > 0 {
		t.Errorf("of an unused bundle: %v", got)
	}
	bundle.Verified([][]*x509.Certificate{{cross}, {own}})
	reloaded := NewAuthorities(all)
	reloaded.Inherit(bundle)
	if got := reloaded.Certificates(); !slices.Equal(got, []Certificate{Describe(TrustStore, own)}) {
		t.Errorf("of a bundle in use: %v", got)
	}
}

func TestReadPEM(t *testing.T) {
	t.Parallel()
	const stores = "../tlsconfig/testdata/"
	for path, want := range testutil.Sorted(map[string]int{stores + "ca.pem": 1, stores + "key.pem": 0, stores: 0, "": 0}) {
		if got := ReadPEM(nil, path); len(got) != want {
			t.Errorf("%q has %d certificates, want %d", path, len(got), want)
		}
	}
}
