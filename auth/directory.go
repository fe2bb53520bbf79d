package auth

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"kaas/auth/scram"
	"kaas/internal/cowmap"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/watch"
)

// goneUsersKept is how many removed users are remembered, for a request that changed
// one of them and waits until the change is in force.
const goneUsersKept = 256

// Account is a user in force with its resource.
type Account struct {
	*User
	Resource string // metadata.name
	rules    *rules
	bindings int // operations of all ACLs
	// refusal is WithoutAuthorizer of the user.
	refusal error
}

// withOverride is the account with that quota override.
func (a *Account) withOverride(override map[string]float64) *Account {
	if a.QuotaOverride == nil && override == nil {
		return a
	}
	user, account := *a.User, *a
	user.QuotaOverride, account.User = override, &user
	return &account
}

// newAccount compiles a user.
func newAccount(user *User, resource string) *Account {
	account := &Account{User: user, Resource: resource, rules: newRules(user.ACLs)}
	account.refusal = user.WithoutAuthorizer()
	for i := range user.ACLs {
		account.bindings += len(user.ACLs[i].Operations)
	}
	return account
}

// set is everything that is in force at one moment. Immutable once published.
type set struct {
	accounts cowmap.Map[string, Account] // by principal, "User:alice"
	users    int                         // the number of accounts
	bindings int                         // of all accounts
	denying  int                         // accounts with a deny ACL
	everyone *rules                      // of the principal "User:*"
	// named holds a rule that allows everything for each resource pattern of any
	// ACL; nil unless somebody needs to know what no ACL is about.
	named *rules
	gap   meta.ACLGap
}

// Directory knows all users: credentials, ACLs, quotas. It follows the KafkaUser
// resources on a goroutine of its own and publishes each state as a whole, by one
// atomic store; readers load it and hold no lock.
type Directory struct {
	options DirectoryOptions
	current atomic.Pointer[set]
	loop    *watch.Loop // nil in an EmptyDirectory
	// stopKeys ends the watch of options.Keys. It is nil without them.
	stopKeys func()

	// state belongs to the goroutine that calls StartDirectory until the first
	// list is in, then to the directory's own.
	state map[string]*entry // by resource name
	// claims has the resources of each user name, and dirty the resources and user names that the next
	// publication looks at. They belong to the same goroutine.
	claims map[string][]string
	dirty  dirtyNames
	// leaving are the uids of resources that are gone and that the next publication tells
	// of; it belongs to the same goroutine.
	leaving []string
	// stored is nil until the first list is in; it belongs to the same goroutine.
	stored *StoredHosts
	// gap is what the next publication says; it belongs to the same goroutine.
	gap     meta.ACLGap
	gapTask *watch.Task

	connections connections

	mu sync.Mutex
	// +checklocks:mu
	observed map[string]observation // by resource name
	// +checklocks:mu
	gone []string // uids of the last resources that went, at most goneUsersKept
	// published is closed and replaced by each publication.
	// +checklocks:mu
	published chan struct{}
}

// DirectoryOptions wire a Directory.
type DirectoryOptions struct {
	Store  meta.ResourceStore
	Logger *slog.Logger
	// IndexResources keeps what allow.everyone.if.no.acl.found asks for.
	IndexResources bool
	// NoAuthorizer says that nothing enforces the ACLs; see Refusal.
	NoAuthorizer bool
	// Changed, when given, is called after each publication, on the directory's
	// goroutine.
	Changed func()
	// Keys, when given, supplies the keys of passwords that are not in the resources.
	Keys DerivedKeys
	// Gap, when given, says that the store lacks ACLs. What they might forbid is then denied.
	Gap *meta.ACLGapSignal
}

// observation is a version of a resource. Its generation counts edits of spec only, so
// the annotation that is read, too, and the version stand beside it.
type observation struct {
	uid             string
	generation      int64
	override        string // after a "=" when there is one, which may be empty
	resourceVersion string
}

func observe(m *meta.ObjectMeta) observation {
	override, there := m.Annotations[meta.QuotaOverrideAnnotation]
	if there {
		override = "=" + override
	}
	return observation{m.UID, m.Generation, override, m.ResourceVersion}
}

// shows says that what is wanted is seen, or something later: of another uid that is
// whatever is not older, as the one whose name the wanted one got is.
func (o observation) shows(wanted observation) bool {
	have, err := strconv.ParseUint(o.resourceVersion, 10, 64)
	want, wantErr := strconv.ParseUint(wanted.resourceVersion, 10, 64)
	ordered := err == nil && wantErr == nil
	switch {
	case o.uid != wanted.uid:
		return !ordered || have >= want
	case o.generation != wanted.generation:
		return o.generation > wanted.generation
	}
	return o.override == wanted.override || ordered && have >= want
}

// entry is one resource.
type entry struct {
	// object has metadata only: what its spec says is in account, and 100,000 ACLs as
	// they stand in a manifest take ten times the memory.
	object  *meta.KafkaUser
	account *Account
	// unconfirmed is the whole resource while it awaitsKeys, and otherwise nil.
	unconfirmed *meta.KafkaUser
}

// EmptyDirectory knows nobody.
func EmptyDirectory() *Directory {
	d := &Directory{state: map[string]*entry{}, observed: map[string]observation{}, published: make(chan struct{})}
	d.claims, d.dirty = map[string][]string{}, newDirtyNames()
	d.current.Store(&set{})
	return d
}

// StartDirectory returns when all users that exist are in force.
func StartDirectory(ctx context.Context, o DirectoryOptions) (*Directory, error) {
	d := EmptyDirectory()
	d.options = o
	d.loop = watch.New(watch.Options{
		Store: o.Store, Kinds: []meta.Kind{meta.KindUser}, Logger: o.Logger,
		Sync: d.sync, Apply: d.apply, MinBackoff: limits.ReconcileRetry,
	})
	if o.Gap != nil {
		d.gapTask = d.loop.NewTask(d.followGap)
		o.Gap.OnChange(d.gapTask.Trigger)
		d.gap = o.Gap.Load()
	}
	if o.Keys != nil {
		o.Keys.Load(ctx)
		d.stopKeys = watchKeys(o.Keys, d.loop.NewTask(d.publishKeys).Trigger)
	}
	if err := d.loop.Start(ctx); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// Close stops following. What is in force stays.
func (d *Directory) Close() {
	if d.loop != nil {
		d.loop.Stop()
	}
	if d.stopKeys != nil {
		d.stopKeys()
	}
}

// sync puts exactly the users of a complete list in force.
func (d *Directory) sync(_ context.Context, objects []meta.Object) {
	if d.stored == nil {
		d.stored = NewStoredHosts(objects)
	}
	present := make(map[string]bool, len(objects))
	for _, object := range objects {
		d.note(meta.Event{Type: meta.Added, Object: object})
		present[object.Meta().Name] = true
	}
	for name, e := range d.state {
		if !present[name] {
			d.leaving = append(d.leaving, e.object.Metadata.UID)
			d.remove(name)
		}
	}
	d.publish()
}

// apply publishes once for a batch of events.
func (d *Directory) apply(_ context.Context, events iter.Seq[meta.Event]) {
	changed := false
	for event := range events {
		changed = d.note(event) || changed
	}
	if changed {
		d.publish()
	}
}

// note takes an event into the state. A spec that is refused leaves what this
// resource had in force; after a start there is nothing but its denials. So does a
// quota override, each for itself.
func (d *Directory) note(event meta.Event) (changed bool) {
	object, ok := event.Object.(*meta.KafkaUser)
	if !ok {
		return false
	}
	name := object.Metadata.Name
	if event.Type == meta.Deleted {
		d.remove(name)
		d.leaving = append(d.leaving, object.Metadata.UID)
		return true
	}
	old := d.state[name]
	if old != nil && old.object.Metadata.UID != object.Metadata.UID {
		d.remove(name)
		old = nil
	}
	next := &entry{object: withoutSpec(object)}
	unedited := old != nil && sameSpec(old.object, object)
	if unedited {
		next.account = old.account
	} else {
		next.account = d.parse(object, old)
	}
	d.setEntry(name, next)
	if d.awaitsKeys(object, next.account.User) {
		next.unconfirmed = object
	} else if old != nil && next.account.accepted != nil {
		next.unconfirmed = old.unconfirmed // a refused edit confirms nothing
	}
	if unedited && observe(&old.object.Metadata).override == observe(&object.Metadata).override {
		sameMarks := old.object.Metadata.Annotations[RequestAnnotation] ==
			object.Metadata.Annotations[RequestAnnotation]
		return !sameMarks || (old.unconfirmed == nil) != (next.unconfirmed == nil)
	}
	override, err := ParseQuotaOverride(object)
	if err != nil {
		if override = nil; old != nil && old.account.Name == next.account.Name {
			override = old.account.QuotaOverride
		}
		d.options.Logger.Warn("the quota override of a KafkaUser is refused; the previous override still applies", "resource", name, "user", next.account.Name, "error", err)
	}
	edited := old != nil && !maps.Equal(old.account.Quotas, next.account.Quotas)
	if edited && override != nil && !maps.Equal(override, next.account.Quotas) {
		d.options.Logger.Warn("an edit of spec.quotas has no effect until the annotation "+meta.QuotaOverrideAnnotation+" is removed",
			"resource", name, "user", next.account.Name)
	}
	next.account = next.account.withOverride(override)
	return true
}

// remove forgets the user of a deleted resource. The store does not tell who deleted it.
func (d *Directory) remove(resource string) {
	if e := d.state[resource]; e != nil {
		d.options.Logger.Info("a user is deleted because its KafkaUser is gone", "user", e.account.Name, "resource", resource)
		d.setEntry(resource, nil)
	}
}

// parse is what of a spec is in force; old is the entry before, if there is one.
func (d *Directory) parse(object *meta.KafkaUser, old *entry) *Account {
	var earlier *User
	if old != nil {
		earlier = old.account.User
	}
	user, err := d.stored.Parse(object, earlier)
	if err != nil {
		d.options.Logger.Warn("a KafkaUser is refused; its last accepted spec and its new deny rules apply", "resource", object.Metadata.Name, "user", user.Name, "error", err)
		if old != nil && old.account.Name == user.Name {
			dropAccepted(user, old.account.User)
			user = old.account.withRestrictionsOf(user) // the denials of the refused edit count as well
		}
	} else if err := user.CheckHosts(); err != nil {
		d.options.Logger.Warn("an ACL matches no client; the user's other ACLs apply",
			"resource", object.Metadata.Name, "user", user.Name, "error", err)
	}
	return newAccount(user, object.Metadata.Name)
}

// dropAccepted removes the denials from a refused spec that the last accepted one has too.
func dropAccepted(refused, old *User) {
	if old.accepted != nil {
		old = old.accepted
	}
	have := make(map[Binding]bool)
	for _, b := range old.Bindings() {
		have[b] = true
	}
	refused.ACLs = slices.DeleteFunc(refused.ACLs, func(acl ACL) bool {
		return !slices.ContainsFunc(acl.Operations, func(op Operation) bool {
			return !have[Binding{acl.Resource, UserPrefix + old.Name, acl.Host, op, acl.Permission}]
		})
	})
}

func withoutSpec(object *meta.KafkaUser) *meta.KafkaUser {
	spec := meta.KafkaUserSpec{UserName: object.Spec.UserName, Unresolved: object.Spec.Unresolved}
	return &meta.KafkaUser{Metadata: object.Metadata, Spec: spec}
}

// sameSpec compares two versions of a resource. An annotation can change Spec.Unresolved, and in
// Kubernetes that does not raise the generation. Nor does a Spec.UserName that the store fills in.
func sameSpec(a, b *meta.KafkaUser) bool {
	return a.Metadata.Generation == b.Metadata.Generation && a.Metadata.Generation != 0 &&
		a.Spec.UserName == b.Spec.UserName && slices.Equal(a.Spec.Unresolved, b.Spec.Unresolved)
}

// Await returns when what the resource says is in force, or when the resource is
// gone, or with the error of ctx.
func (d *Directory) Await(ctx context.Context, resource *meta.KafkaUser) error {
	for {
		d.mu.Lock()
		have, ok := d.observed[resource.Metadata.Name]
		gone := slices.Contains(d.gone, resource.Metadata.UID)
		published := d.published
		d.mu.Unlock()
		if gone || ok && have.shows(observe(&resource.Metadata)) {
			return nil
		}
		select {
		case <-published:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Account returns a user by its name, or nil.
func (d *Directory) Account(user string) *Account {
	return d.current.Load().accounts.Get(UserPrefix + user)
}

// User returns a user by its name, or nil.
func (d *Directory) User(name string) *User {
	if account := d.Account(name); account != nil {
		return account.User
	}
	return nil
}

// Credential implements scram.Directory.
func (d *Directory) Credential(user string) *scram.Credential {
	if account := d.Account(user); account != nil {
		return account.Credential
	}
	return nil
}

// Counts is how many users are in force, and how many bindings their ACLs are.
func (d *Directory) Counts() (users, bindings int) {
	current := d.current.Load()
	return current.users, current.bindings
}

// Accounts lists all users by name.
func (d *Directory) Accounts() []*Account {
	return slices.SortedFunc(d.current.Load().accounts.Values(), func(a, b *Account) int { return strings.Compare(a.Name, b.Name) })
}
