package client

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// slowLeases is an API server with one Lease that handles each request after its latency.
type slowLeases struct {
	mu      sync.Mutex
	latency time.Duration
	lease   *coordinationv1.Lease
	version int
}

func (s *slowLeases) change(edit func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	edit()
}

func (s *slowLeases) request(ctx context.Context, handle func() error) (lease *coordinationv1.Lease, err error) {
	var answer <-chan time.Time
	s.change(func() { answer = time.After(s.latency) })
	select {
	case <-answer:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s.change(func() { err = handle(); lease = s.lease.DeepCopy() })
	return lease, err
}

func (s *slowLeases) Get(ctx context.Context, name string) (*coordinationv1.Lease, error) {
	return s.request(ctx, func() error {
		if s.lease == nil {
			return apierrors.NewNotFound(schema.GroupResource{}, name)
		}
		return nil
	})
}

func (s *slowLeases) Put(ctx context.Context, lease *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	return s.request(ctx, func() error {
		if s.lease == nil && lease.ResourceVersion != "" || s.lease != nil && lease.ResourceVersion != s.lease.ResourceVersion {
			return apierrors.NewConflict(schema.GroupResource{}, lease.Name, errors.New("stale"))
		}
		s.version++
		s.lease = lease.DeepCopy()
		s.lease.ResourceVersion = strconv.Itoa(s.version)
		return nil
	})
}

// lead runs one term with the controller's default times, and returns the error of Lead.
func lead(t *testing.T, latency time.Duration, work func(*testing.T, *slowLeases, *Term)) (err error) {
	synctest.Test(t, func(t *testing.T) {
		leases := &slowLeases{latency: latency}
		c := &Candidate{
			Leases: leases, Identity: "a", Duration: 3 * time.Second, Window: 2500 * time.Millisecond,
			Interval: 500 * time.Millisecond, Timeout: 1500 * time.Millisecond,
		}
		var led bool
		led, err = c.Lead(t.Context(), func(*coordinationv1.Lease) bool { return true }, func(term *Term) { work(t, leases, term) })
		if !led {
			t.Fatalf("the Lease was not acquired: %v", err)
		}
	})
	return err
}

func TestTermOutlastsSlowRenewals(t *testing.T) {
	for latency := 700 * time.Millisecond; latency < 1500*time.Millisecond; latency += 350 * time.Millisecond {
		err := lead(t, latency, func(t *testing.T, _ *slowLeases, term *Term) {
			for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(10 * time.Millisecond) {
				// Two renewals in a row fit into the window up to this latency.
				if latency < 1250*time.Millisecond && !term.Valid() {
					t.Fatalf("latency %v: the term is not valid after %v", latency, time.Since(began))
				}
				if !term.AwaitValid(t.Context()) {
					t.Fatalf("latency %v: the term ended after %v", latency, time.Since(began))
				}
			}
		})
		if err != nil {
			t.Error(err)
		}
	}
}

func TestInvalidTermDoesNotRetakeTheLease(t *testing.T) {
	for name, edit := range map[string]func(*slowLeases){
		"released by another": func(s *slowLeases) { s.lease.Spec.HolderIdentity, s.lease.ResourceVersion = new(""), "other" },
		"deleted":             func(s *slowLeases) { s.lease = nil },
	} {
		err := lead(t, 1400*time.Millisecond, func(t *testing.T, leases *slowLeases, term *Term) {
			for term.Valid() {
				time.Sleep(10 * time.Millisecond)
			}
			leases.change(func() { edit(leases); leases.latency = 0 })
			if term.AwaitValid(t.Context()) {
				t.Errorf("%s: the term is valid again", name)
			}
		})
		if err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestUnansweredRenewalIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leases := &slowLeases{}
		c := &Candidate{Leases: leases, Identity: "a", Window: 3 * time.Second, Interval: time.Second, Timeout: 3 * time.Second}
		_, err := c.Lead(t.Context(), func(*coordinationv1.Lease) bool { return true }, func(term *Term) {
			leases.change(func() { leases.latency = time.Hour })
			<-term.Context().Done()
		})
		if err == nil || !strings.Contains(err.Error(), "has not answered a renewal within 3s") {
			t.Errorf("the error is %v", err)
		}
	})
}
