// Package capacity counts topics, partitions, users, ACLs and quotas in the memory budget's share for
// resources, and decides whether new ones fit. What exists is counted even above the share.
//
// Every broker of a cluster counts all partitions, because a failover may leave it with all of them.
package capacity

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"kaas/internal/budget"
	"kaas/meta"
)

const (
	// claimLinger ends a claim whose write the watch never shows, as when it was undone between two lists.
	claimLinger = 30 * time.Second
	// overdraftDivisor gives the part of the share by which urgent changes may exceed it.
	overdraftDivisor = 8
)

// ErrFull is wrapped by each refusal.
var ErrFull = errors.New("the broker's memory for topics, partitions, users, ACLs and quotas is full")

// Refusal returns the error for a full share. It goes into statuses, so it has no figure that varies.
func Refusal() error {
	return fmt.Errorf("%w; delete some that are unused, or raise the broker's memory limit", ErrFull)
}

// OverdraftBytes returns by how much urgent changes may exceed a share.
func OverdraftBytes(share *budget.Share) int64 { return share.PlannedBytes() / overdraftDivisor }

// Priority says what becomes of a demand that does not fit.
type Priority int

const (
	// Ordinary is refused.
	Ordinary Priority = iota
	// Repeated is refused too, but was counted as a refusal before.
	Repeated
	// Urgent may overdraw the share by a bounded amount. It is for what an administrator needs on a
	// full broker: a deny ACL, or a change of something that exists.
	Urgent
	// Required is never refused. It is for data on disk, and for a small change that does not add up.
	Required
)

// Ledger keeps a share in line with the resources. A nil Ledger admits everything.
type Ledger struct {
	share  *budget.Share
	images *meta.Images

	mu sync.Mutex
	// +checklocks:mu
	accounts map[subject]*account
	// served are the topics of the image that was counted last.
	// +checklocks:mu
	served []*meta.Topic
	// overdraftBytes is what urgent demands have taken beyond the share.
	// +checklocks:mu
	overdraftBytes int64
	// +checklocks:mu
	released func()
}

// account has three views of one subject, which follow each other with a delay: a request claims
// memory, the store shows the resource, and the image shows the topic. The largest one counts.
type account struct {
	claims                   []*Claim
	storedBytes, servedBytes int64
}

func (a *account) bytes() int64 {
	if a == nil {
		return 0
	}
	bytes := max(a.storedBytes, a.servedBytes)
	for _, claim := range a.claims {
		bytes = max(bytes, claim.demand.bytes)
	}
	return bytes
}

// NewLedger returns a ledger that knows no resource before Follow.
func NewLedger(share *budget.Share, images *meta.Images) *Ledger {
	return &Ledger{share: share, images: images, accounts: map[subject]*account{}}
}

// OnRelease sets the function that is called when memory becomes free. It must not block.
func (l *Ledger) OnRelease(released func()) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.released = released
	l.share.OnLimitChange(released)
}

// Claim holds memory for a write, so that concurrent requests cannot count on the same bytes.
type Claim struct {
	ledger *Ledger
	demand Demand
	// linger is guarded by the ledger's mutex.
	linger *time.Timer
}

// Claim takes what a resource needs beyond what it has. The caller must End the claim.
func (l *Ledger) Claim(demand Demand, priority Priority) (*Claim, error) {
	if l == nil {
		return nil, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.countImage(l.images.Load())
	moreBytes := demand.bytes - l.accounts[demand.subject].bytes()
	overdraftLimit := OverdraftBytes(l.share)
	// Deletions pay the overdraft back.
	l.overdraftBytes = min(l.overdraftBytes, max(-l.share.FreeBytes(), 0))
	switch {
	case moreBytes <= 0 || priority == Required || Fits(l.share, Demand{demand.subject, moreBytes}):
	case priority == Urgent && l.overdraftBytes+moreBytes <= overdraftLimit:
		l.overdraftBytes += moreBytes
	default:
		if priority != Repeated {
			l.share.CountRefusal()
		}
		return nil, Refusal()
	}
	claim := &Claim{ledger: l, demand: demand}
	l.change(demand.subject, func(a *account) { a.claims = append(a.claims, claim) })
	return claim, nil
}

// Fits reports whether a new resource may be made now. The broker does not work without its
// internal topics, so they always may.
func Fits(share *budget.Share, demand Demand) bool {
	internal := demand.kind == meta.KindTopic && meta.IsInternalTopicName(demand.name)
	return internal || demand.bytes <= share.FreeBytes()
}

// End gives the memory back. That of a written resource stays until the store's watch has shown it.
func (c *Claim) End(written bool) {
	if c == nil {
		return
	}
	l := c.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	l.change(c.demand.subject, func(a *account) {
		switch i := slices.Index(a.claims, c); {
		case i < 0:
		case written:
			c.linger = time.AfterFunc(claimLinger, func() { c.End(false) })
		default:
			a.claims = slices.Delete(a.claims, i, i+1)
		}
	})
}

// change edits an account and passes the difference on to the share.
//
// +checklocks:l.mu
func (l *Ledger) change(s subject, edit func(*account)) {
	a := l.accounts[s]
	if a == nil {
		a = &account{}
		l.accounts[s] = a
	}
	before := a.bytes()
	edit(a)
	a.claims = slices.DeleteFunc(a.claims, func(c *Claim) bool {
		shown := c.demand.bytes <= a.storedBytes
		if shown && c.linger != nil {
			c.linger.Stop()
		}
		return shown
	})
	after := a.bytes()
	if after == 0 {
		delete(l.accounts, s)
	}
	if after >= before {
		l.share.Take(after - before)
		return
	}
	l.share.Release(before - after)
	if l.released != nil {
		l.released()
	}
}
