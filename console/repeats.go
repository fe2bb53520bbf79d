package console

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
)

// A double click sends a form twice, and the browser shows only the second response. So each form
// that changes something has a random token. A form that arrives again with the same token and
// content waits for the first one, and gets its result. Each broker knows only the forms that it
// has served itself; console.js also holds back the second one, for brokers behind one address.

const (
	// tokenField is the name of the token. A form without one always runs.
	tokenField = "once"
	// rememberedChanges is far more than people make between two clicks.
	rememberedChanges = 64
)

// recentChanges are the latest forms, the oldest first.
type recentChanges struct {
	mu sync.Mutex
	// +checklocks:mu
	all []*recentChange
}

// recentChange may be read once done is closed.
type recentChange struct {
	form [sha256.Size]byte
	done chan struct{}
	// result has what a repeat shows. It is nil if nothing was changed, so that the form may run again.
	result *page
}

// begin returns the entry of a form, and whether the caller has to run it.
func (r *recentChanges) begin(form [sha256.Size]byte) (_ *recentChange, isFirst bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, change := range r.all {
		if change.form == form && (!isClosed(change.done) || change.result != nil) {
			return change, false
		}
	}
	if len(r.all) == rememberedChanges {
		r.all = slices.Delete(r.all, 0, 1)
	}
	change := &recentChange{form: form, done: make(chan struct{})}
	r.all = append(r.all, change)
	return change, true
}

// once makes a page carry out each form at most once.
func (r *recentChanges) once(build func(*page) error) func(*page) error {
	return func(p *page) error {
		if !p.Posted.Has(tokenField) {
			return build(p)
		}
		form := sha256.Sum256(fmt.Appendf(nil, "%q %s %s", p.Principal, p.Query.Encode(), p.Posted.Encode()))
		change, isFirst := r.begin(form)
		for ; !isFirst; change, isFirst = r.begin(form) {
			<-change.done // every step of a change has a timeout
			if change.result != nil {
				p.showResultOf(change.result)
				return nil
			}
		}
		defer close(change.done)
		err := build(p)
		if p.mayHaveChanged {
			change.result = new(page)
			change.result.showResultOf(p)
		}
		return err
	}
}

func (p *page) showResultOf(other *page) {
	p.Title, p.Section, p.Actions, p.Notices = other.Title, other.Section, other.Actions, other.Notices
	p.Static, p.status, p.redirect = true, other.status, other.redirect
}
