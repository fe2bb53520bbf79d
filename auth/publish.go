package auth

import (
	"context"
	"slices"

	"kaas/meta"
)

// A publication starts from the set in force and looks only at the users that have changed.

// dirtyNames is what has changed since the last publication.
type dirtyNames struct{ resources, users map[string]bool }

func newDirtyNames() dirtyNames { return dirtyNames{map[string]bool{}, map[string]bool{}} }

// setEntry replaces the entry of a resource. nil removes it.
func (d *Directory) setEntry(resource string, next *entry) {
	d.dirty.resources[resource] = true
	if old := d.state[resource]; old != nil {
		user := old.account.Name
		d.dirty.users[user] = true
		d.claims[user] = slices.DeleteFunc(d.claims[user], func(other string) bool { return other == resource })
		if len(d.claims[user]) == 0 {
			delete(d.claims, user)
		}
	}
	if next == nil {
		delete(d.state, resource)
		return
	}
	d.state[resource] = next
	d.dirty.users[next.account.Name] = true
	d.claims[next.account.Name] = append(d.claims[next.account.Name], resource)
}

// publishKeys follows a change of DerivedKeys, which does not say whose they are.
func (d *Directory) publishKeys(context.Context) {
	for user := range d.claims {
		d.dirty.users[user] = true
	}
	d.publish()
}

// holder returns the entry of the oldest resource that claims a user name, or nil.
func (d *Directory) holder(user string) (oldest *entry) {
	for _, resource := range d.claims[user] {
		if e := d.state[resource]; oldest == nil || meta.CompareAge(e.object, oldest.object) < 0 {
			oldest = e
		}
	}
	return oldest
}

// publish makes and stores the next set.
func (d *Directory) publish() {
	dirty := d.dirty
	d.dirty = newDirtyNames()
	next := *d.current.Load()
	next.gap = d.gap
	accounts := next.accounts.Edit()
	var undecided []string // resources whose password a request must still wait for
	aclsChanged := false
	for user := range dirty.users {
		for _, resource := range d.claims[user] {
			dirty.resources[resource] = true
		}
		var account *Account
		if e := d.holder(user); e != nil {
			var withheld bool
			account, withheld = e.inForce(d.options.Keys)
			if withheld && !IsMarked(e.object) { // marked keys may wait for a Secret that never comes
				undecided = append(undecided, e.object.Metadata.Name)
			}
			if e.unconfirmed != nil { // DerivedKeys.Expected may change without a signal
				d.dirty.users[user] = true
			}
		}
		if old := accounts.Get(UserPrefix + user); old != account {
			accounts.Set(UserPrefix+user, account)
			next.count(old, -1)
			next.count(account, +1)
			aclsChanged = aclsChanged || old.namesResources() || account.namesResources()
		}
	}
	next.accounts, next.everyone = accounts.Snapshot(), nil
	if everyone := next.accounts.Get(EveryonePrincipal); everyone != nil {
		next.everyone = everyone.rules
	}
	if d.options.IndexResources && aclsChanged {
		next.indexResources()
	}
	d.current.Store(&next)
	d.closeRefused()
	if d.options.Changed != nil {
		d.options.Changed() // before who waits for this state goes on
	}
	d.wakeWaiters(dirty.resources, undecided)
}

// wakeWaiters tells Await which versions of these resources are in force.
func (d *Directory) wakeWaiters(resources map[string]bool, undecided []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for resource := range resources {
		if e := d.state[resource]; e != nil {
			d.observed[resource] = observe(&e.object.Metadata)
		} else {
			delete(d.observed, resource)
		}
	}
	for _, resource := range undecided {
		delete(d.observed, resource)
	}
	d.gone = append(d.gone, d.leaving...)
	d.gone = slices.Delete(d.gone, 0, max(0, len(d.gone)-goneUsersKept))
	d.leaving = nil
	close(d.published)
	d.published = make(chan struct{})
}

// count adds an account to the sums of a set, or takes it out. It may be nil.
func (s *set) count(account *Account, sign int) {
	if account == nil {
		return
	}
	s.users += sign
	s.bindings += sign * account.bindings
	if account.refusal != nil {
		s.denying += sign
	}
}

func (a *Account) namesResources() bool { return a != nil && len(a.ACLs)+len(a.guarded) > 0 }

// indexResources builds named.
func (s *set) indexResources() {
	all := make([]ACL, 0, s.bindings)
	allow := ACL{Permission: PermissionAllow, Host: Wildcard, Operations: []Operation{OperationAll}}
	for account := range s.accounts.Values() {
		for i := range account.ACLs {
			allow.Resource = account.ACLs[i].Resource
			all = append(all, allow)
		}
		for _, allow.Resource = range account.guarded {
			all = append(all, allow)
		}
	}
	s.named = newRules(all)
}
