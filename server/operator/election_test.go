package operator

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/cluster/lease"
	"kaas/internal/clock"
	"kaas/obs"
)

// contest is one Lease and its candidates, on a fake clock. Whenever a candidate writes, it
// checks that no other one has written within the safety margin.
type contest struct {
	t *testing.T

	mu        sync.Mutex
	lease     *v1.Lease
	version   int
	writer    string
	writtenAt time.Time
	// released is set from a release until the next write.
	released bool
}

// candidate reaches the Lease through a link that can fail.
type candidate struct {
	*contest
	cut, hangs, losesResponses atomic.Bool
	// responseDelay is in nanoseconds.
	responseDelay atomic.Int64
	terms         atomic.Int32
	stop          func()
}

func inElection(t *testing.T, test func(*testing.T, *contest)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, &contest{t: t}) })
}

func (e *contest) join(name string) *candidate {
	c := &candidate{contest: e}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		(&elector{leases: c, lease: metav1.ObjectMeta{Name: "lease"}, identity: name, logger: obs.Discard()}).run(ctx, func(_ context.Context, fence func(http.RoundTripper) http.RoundTripper) {
			c.terms.Add(1)
			write := fence(roundTripper(func(*http.Request) (*http.Response, error) { e.write(name); return nil, nil }))
			for err := error(nil); err == nil; time.Sleep(10 * time.Millisecond) {
				_, err = write.RoundTrip(&http.Request{Method: http.MethodPatch})
			}
		})
	})
	c.stop = func() { cancel(); running.Wait() }
	e.t.Cleanup(c.stop)
	synctest.Wait()
	return c
}

func (e *contest) write(name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if gap := time.Since(e.writtenAt); name != e.writer && !e.released && gap < operatorLeaseDuration-operatorWriteWindow {
		e.t.Errorf("%s writes %v after %s", name, gap, e.writer)
	}
	e.writer, e.writtenAt, e.released = name, time.Now(), false
}

// expect checks who is writing after the wait; "" is nobody.
func (e *contest) expect(wait time.Duration, want string) {
	e.t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	e.mu.Lock()
	defer e.mu.Unlock()
	got := e.writer
	if time.Since(e.writtenAt) > 10*time.Millisecond {
		got = ""
	}
	if got != want {
		e.t.Fatalf("%q is writing, want %q", got, want)
	}
}

func (c *candidate) request(ctx context.Context, handle func() error) (*v1.Lease, error) {
	if c.hangs.Load() {
		<-ctx.Done()
	}
	if c.cut.Load() || ctx.Err() != nil {
		return nil, errors.New("no connection")
	}
	c.mu.Lock()
	err := handle()
	lease := c.lease.DeepCopy()
	c.mu.Unlock()
	if delay := c.responseDelay.Load(); delay > 0 {
		clock.Sleep(ctx, time.Duration(delay))
	}
	if c.losesResponses.Load() || ctx.Err() != nil {
		return nil, errors.New("no response")
	}
	return lease, err
}

func (c *candidate) Get(ctx context.Context, name string) (*v1.Lease, error) {
	return c.request(ctx, func() error {
		if c.lease == nil {
			return apierrors.NewNotFound(lease.Resource.GroupResource(), name)
		}
		return nil
	})
}

func (c *candidate) Put(ctx context.Context, held *v1.Lease) (*v1.Lease, error) {
	return c.request(ctx, func() error {
		current := ""
		if c.lease != nil {
			current = c.lease.GetResourceVersion()
		}
		if held.GetResourceVersion() != current {
			return apierrors.NewConflict(lease.Resource.GroupResource(), held.GetName(), errors.New("stale"))
		}
		c.version++
		c.lease = held.DeepCopy()
		c.lease.SetResourceVersion(strconv.Itoa(c.version))
		c.released = c.released || *held.Spec.HolderIdentity == ""
		return nil
	})
}

const (
	// standbyPoll is the longest interval between a standby's reads.
	standbyPoll = operatorRetry + 20*time.Millisecond
	takeover    = operatorLeaseDuration + 2*standbyPoll
)

func TestLeaderKeepsAndReleasesTheLease(t *testing.T) {
	inElection(t, func(t *testing.T, e *contest) {
		a := e.join("a")
		e.join("b")
		e.join("c").stop() // a standby must not release the Lease of another
		e.expect(time.Minute, "a")
		a.stop()
		e.expect(standbyPoll, "b")
		if a.terms.Load() != 1 {
			t.Errorf("a had %d terms", a.terms.Load())
		}
	})
}

func TestLeaderStopsBeforeItsSuccessorStarts(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*candidate){
		"cut":            func(c *candidate) { c.cut.Store(true) },
		"hanging":        func(c *candidate) { c.hangs.Store(true) },
		"lost responses": func(c *candidate) { c.losesResponses.Store(true) },
		"one late response": func(c *candidate) {
			c.responseDelay.Store(int64(2500 * time.Millisecond))
			time.Sleep(operatorRetry)
			c.cut.Store(true)
		},
	} {
		for phase := time.Duration(0); phase < operatorRetry; phase += 130 * time.Millisecond {
			t.Run(name+"/"+phase.String(), func(t *testing.T) {
				inElection(t, func(t *testing.T, e *contest) {
					a := e.join("a")
					time.Sleep(phase)
					e.join("b")
					e.expect(2*time.Second, "a")
					fail(a)
					e.expect(takeover+operatorRetry, "b")
					a.cut.Store(false)
					a.hangs.Store(false)
					a.losesResponses.Store(false)
					e.expect(2*takeover, "b")
				})
			})
		}
	}
}

func TestOutages(t *testing.T) {
	inElection(t, func(t *testing.T, e *contest) {
		a := e.join("a")
		a.losesResponses.Store(true)
		e.expect(operatorRetry*3/2, "a")
		a.losesResponses.Store(false)
		if e.expect(takeover, "a"); a.terms.Load() != 1 {
			t.Error("one lost response ended the term")
		}
		a.cut.Store(true)
		e.expect(takeover, "")
		a.cut.Store(false)
		e.expect(standbyPoll, "a")
	})
}

// Each term begins with new lists, which a slow API server needs many seconds for.
func TestSlowAPIServerEndsNoTerm(t *testing.T) {
	inElection(t, func(t *testing.T, e *contest) {
		a, b := e.join("a"), e.join("b")
		for _, latency := range []time.Duration{time.Second, 2 * time.Second, operatorWriteWindow - 100*time.Millisecond} {
			a.responseDelay.Store(int64(latency))
			time.Sleep(time.Minute)
			e.mu.Lock()
			idle := time.Since(e.writtenAt)
			e.mu.Unlock()
			if a.terms.Load() != 1 || b.terms.Load() != 0 || idle > latency {
				t.Fatalf("latency %v: a had %d terms and b %d, and the last write was %v ago", latency, a.terms.Load(), b.terms.Load(), idle)
			}
		}
	})
}

func TestDeletedLeaseMakesNoSecondLeader(t *testing.T) {
	inElection(t, func(t *testing.T, e *contest) {
		a := e.join("a")
		time.Sleep(operatorRetry / 2) // so that the standby misses the Lease first
		e.join("b")
		e.expect(operatorRetry*3/4, "a")
		e.mu.Lock()
		e.lease = nil
		e.mu.Unlock()
		if e.expect(2*takeover, "a"); a.terms.Load() != 1 {
			t.Error("the term ended")
		}
	})
}

func TestFenceLetsOnlyReadsPass(t *testing.T) {
	t.Parallel()
	transport := fence(func(context.Context) bool { return false })(roundTripper(func(*http.Request) (*http.Response, error) { return nil, nil }))
	for method, want := range map[string]error{http.MethodGet: nil, http.MethodPost: errNotLeader, http.MethodPut: errNotLeader, http.MethodPatch: errNotLeader} {
		if _, err := transport.RoundTrip(&http.Request{Method: method}); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", method, err, want)
		}
	}
}
