package kube

import (
	"context"
	"crypto/rand"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/watch"
)

// UserOptions wires a UserReconciler.
type UserOptions struct {
	Store  meta.ResourceStore
	Logger *slog.Logger
	Facts  rules.Facts
	// InForce, if set, returns a user that was parsed already, or nil. It only saves time.
	InForce func(name string) *auth.User
	// Keys gets the keys of the users' passwords. It may be nil.
	Keys *SecretKeys
	// Passwords, if set, takes over the Secrets and the keys. The reconciler then writes nothing
	// but status, and does not use Keys.
	Passwords UserPasswords
}

// UserReconciler gives users the keys of their password and says in status what is
// in force. It does not decide who gets in: auth.Directory does.
//
// A password comes from the Secret that spec.authentication.password names, else
// from one that is generated. The keys follow an edit of the Secret; keys that were
// set otherwise (by an admin request) stay until such an edit.
//
// All state belongs to the reconciler's goroutine.
type UserReconciler struct {
	options   UserOptions
	loop      *watch.Loop
	retryTask *watch.Task
	acls      aclEdits
	// hosts are those of the ACLs at the start, and parsed is the user that was checked last.
	hosts  *auth.StoredHosts
	parsed *auth.User
	// flushTask and stopPasswords are nil without UserOptions.Passwords.
	flushTask     *watch.Task
	stopPasswords func()

	users   map[string]*meta.KafkaUser // by resource name
	byName  map[string][]string        // Kafka name → resource names that claim it
	secrets map[string]*meta.Secret
	// bySecret maps the name of a Secret to the users whose password is, or would be, in it.
	bySecret map[string][]string
	// doomed are the Secrets that go with their user, by uid. They are not among secrets
	// any more, though the watch may show them still and the deletion fail at first.
	doomed map[string]*meta.Secret
	// unseen are, by resource name, the versions of users that were written here and that
	// the watch has not shown, oldest first. Nobody else's lie between them: each write
	// names the version that it follows. So all but the last are old when they are shown.
	unseen map[string][]string
	retry  map[string]bool // resource names whose write failed
	// keysOfJAAS has, by resource name, the keys of the password in a JAAS line that could not be changed.
	keysOfJAAS map[string]*auth.KeyRecord
}

// StartUsers begins to reconcile and does not wait for it: checking passwords is
// slow by design.
func StartUsers(o UserOptions) *UserReconciler {
	if o.Keys == nil {
		o.Keys = NewSecretKeys(o.Store, o.Logger)
	}
	r := &UserReconciler{options: o, doomed: map[string]*meta.Secret{}, keysOfJAAS: map[string]*auth.KeyRecord{}}
	watched := []meta.Kind{meta.KindSecret, meta.KindUser}
	maxBatch := 1 // a run of slow password checks must not hold up the other kind, or Close
	if o.Passwords != nil {
		watched = []meta.Kind{meta.KindUser}
		maxBatch = passwordBatch
	}
	r.loop = watch.New(watch.Options{
		Store: o.Store, Kinds: watched, Logger: o.Logger,
		Sync: r.sync, Apply: r.apply, BeforeWait: r.scheduleRetry, MinBackoff: limits.ReconcileRetry,
		MaxBatch: maxBatch,
	})
	r.retryTask = r.loop.NewTask(r.tryAgain)
	r.acls = aclEdits{task: r.loop.NewTask(func(ctx context.Context) { r.reconcileAll(ctx, r.acls.due()) })}
	if o.Passwords != nil {
		r.stopPasswords = r.startPasswords()
	}
	r.loop.StartInBackground()
	return r
}

// Close stops the reconciler and waits for it.
func (r *UserReconciler) Close() {
	r.loop.Stop()
	if r.stopPasswords != nil {
		r.stopPasswords()
	}
}

// sync rebuilds the state from a complete list of Secrets and users, and reconciles all users.
func (r *UserReconciler) sync(ctx context.Context, objects []meta.Object) {
	if r.users == nil {
		r.hosts = auth.NewStoredHosts(objects)
	}
	r.users, r.byName, r.secrets = map[string]*meta.KafkaUser{}, map[string][]string{}, map[string]*meta.Secret{}
	r.bySecret = map[string][]string{}
	r.retry, r.unseen = map[string]bool{}, map[string][]string{}
	uids := map[meta.Kind]map[string]bool{meta.KindSecret: {}, meta.KindUser: {}}
	for _, object := range objects {
		r.note(meta.Event{Type: meta.Added, Object: object})
		uids[object.ResourceKind()][object.Meta().UID] = true
	}
	maps.DeleteFunc(r.doomed, func(uid string, _ *meta.Secret) bool { return !uids[meta.KindSecret][uid] })
	r.options.Keys.retain(uids[meta.KindUser])
	if r.options.Passwords != nil {
		r.options.Passwords.Retain(uids[meta.KindUser])
		r.flushTask.Trigger()
	}
	r.reconcileAll(ctx, slices.Sorted(maps.Keys(r.users)))
	r.sweepOrphans(ctx)
}

func (r *UserReconciler) apply(ctx context.Context, events iter.Seq[meta.Event]) {
	batch := slices.Collect(events)
	var names []string
	for _, event := range batch {
		if user, ok := event.Object.(*meta.KafkaUser); ok && event.Type == meta.Deleted {
			r.options.Logger.Info("the resource of a user was deleted", "user", user.KafkaName(), "resource", user.Metadata.Name)
		}
		user, isUser := event.Object.(*meta.KafkaUser)
		postponed := isUser && event.Type == meta.Modified && r.acls.postpone(r.users[user.Metadata.Name], user)
		if touched := r.note(event); !postponed {
			names = append(names, touched...)
		}
	}
	slices.Sort(names)
	r.reconcileAll(ctx, slices.Compact(names))
	for _, event := range batch {
		r.sweep(ctx, event)
	}
}

func (r *UserReconciler) scheduleRetry(context.Context) {
	if len(r.retry)+len(r.doomed) > 0 {
		r.retryTask.Schedule(limits.ReconcileRetry)
	}
}

// tryAgain does what the store refused.
func (r *UserReconciler) tryAgain(ctx context.Context) {
	names := slices.Sorted(maps.Keys(r.retry))
	r.retry = map[string]bool{} // refilled by what fails again
	for _, secret := range r.doomed {
		r.deleteDoomed(ctx, secret)
	}
	r.reconcileAll(ctx, names)
}

// note takes an event in and returns the users that it touches.
func (r *UserReconciler) note(event meta.Event) []string {
	switch object := event.Object.(type) {
	case *meta.Secret:
		name, uid := object.Metadata.Name, object.Metadata.UID
		switch {
		case event.Type == meta.Deleted:
			delete(r.doomed, uid)
			r.options.Keys.signal() // see Expected
			if now := r.secrets[name]; now != nil && now.Metadata.UID == uid {
				delete(r.secrets, name)
			}
		case r.doomed[uid] == nil:
			r.secrets[name] = object
		case object.Metadata.Annotations[meta.UserAnnotation] == "": // somebody's own now
			delete(r.doomed, uid)
			r.secrets[name] = object
		}
		return slices.Clone(r.bySecret[name])
	case *meta.KafkaUser:
		name := object.Metadata.Name
		if event.Type == meta.Modified && r.passed(object) {
			return nil
		}
		var touched []string
		if old := r.users[name]; old != nil {
			touched = append(touched, dropFrom(r.byName, old.KafkaName(), name)...) // one that waits for the name
			secret, _, _ := rules.PasswordSecret(old)
			dropFrom(r.bySecret, secret, name)
		}
		if event.Type == meta.Deleted {
			delete(r.users, name)
			delete(r.unseen, name)
			delete(r.keysOfJAAS, name)
			r.options.Keys.forget(object.Metadata.UID)
			if r.options.Passwords != nil {
				r.options.Passwords.Forget(object.Metadata.UID)
				r.flushTask.Trigger()
			}
		} else {
			r.users[name] = object
			secret, _, _ := rules.PasswordSecret(object)
			r.bySecret[secret] = append(r.bySecret[secret], name)
			r.byName[object.KafkaName()] = append(r.byName[object.KafkaName()], name)
			touched = append(touched, r.byName[object.KafkaName()]...)
		}
		slices.Sort(touched)
		return slices.Compact(touched)
	}
	return nil
}

// sweep deletes the Secret that was generated for a user that was deleted.
func (r *UserReconciler) sweep(ctx context.Context, event meta.Event) {
	user, ok := event.Object.(*meta.KafkaUser)
	if !ok || event.Type != meta.Deleted || r.users[user.Metadata.Name] != nil {
		return
	}
	for _, secret := range r.secrets {
		if secret.Metadata.Annotations[meta.UserAnnotation] == user.Metadata.Name {
			r.deleteSecret(ctx, secret)
		}
	}
}

// sweepOrphans does the same for users that were deleted while nobody watched: who gets
// the name next must not get the password, too. Not while a file can't be read, since
// that may hold the user.
func (r *UserReconciler) sweepOrphans(ctx context.Context) {
	if r.options.Store.Unreadable() > 0 {
		return
	}
	for name, secret := range r.secrets {
		user := secret.Metadata.Annotations[meta.UserAnnotation]
		if user == "" || r.users[user] != nil {
			continue
		}
		r.options.Logger.Warn("deleting the generated Secret of a user that no longer exists", "secret", name, "user", user)
		r.deleteSecret(ctx, secret)
	}
}

// deleteSecret forgets a Secret at once, so that who has the user's name next does not
// get its password, whenever the store deletes it.
func (r *UserReconciler) deleteSecret(ctx context.Context, secret *meta.Secret) {
	delete(r.secrets, secret.Metadata.Name)
	r.doomed[secret.Metadata.UID] = secret
	r.deleteDoomed(ctx, secret)
}

func (r *UserReconciler) deleteDoomed(ctx context.Context, secret *meta.Secret) {
	err := r.options.Store.Delete(ctx, meta.KindSecret, secret.Metadata.Name, secret.Metadata.UID)
	switch {
	case err == nil, errors.Is(err, meta.ErrNotFound), errors.Is(err, meta.ErrConflict):
		// Gone, or another one has the name: the watch shows it.
	case ctx.Err() == nil:
		r.options.Logger.Warn("cannot delete the Secret of a deleted user; retrying", "secret", secret.Metadata.Name, "error", err)
	}
}

func (r *UserReconciler) reconcile(ctx context.Context, resource string) {
	user := r.users[resource]
	if user == nil {
		return
	}
	status := meta.KafkaUserStatus{Secret: user.Status.Secret, PasswordCheck: user.Status.PasswordCheck}
	if r.options.Passwords != nil {
		status.PasswordCheck = nil // a status copied from standalone may have one
	}
	accepted, because := r.decide(user)
	if because != nil || !rules.HasPassword(user) {
		r.followFormerSecret(ctx, user, &status)
	}
	status.Conditions = meta.Reconciled()
	isAccepted := because == nil
	if isAccepted && rules.HasPassword(user) {
		var err error
		if user, err = r.reconcilePassword(ctx, user, &status); err != nil && !errors.As(err, &because) {
			r.failed(ctx, resource, err)
			return
		}
	}
	if r.options.Passwords == nil {
		r.options.Keys.keepRequest(user).report(user, &status)
	}
	if because != nil {
		status.Conditions = because.conditions()
	}
	if isAccepted {
		reportHiddenQuotas(user, &status.Conditions[0])
	}
	for _, flaw := range accepted.Flaws {
		reportFlaw(flaw, &status.Conditions[0])
	}
	r.write(ctx, user, status)
}

func (r *UserReconciler) decide(user *meta.KafkaUser) (rules.Accepted, *refusal) {
	facts := r.options.Facts
	facts.ParseUser = r.parse
	for _, claim := range r.byName[user.KafkaName()] {
		if other := r.users[claim]; meta.CompareAge(other, user) < 0 {
			facts.Holder = heldBy(other)
			break
		}
	}
	accepted, broken := rules.Decide(facts, rules.Change{Before: user, After: user})
	return accepted, refusalFor(broken)
}

// parse shares the ACLs that an earlier version of the user has too.
func (r *UserReconciler) parse(resource *meta.KafkaUser) (_ *auth.User, err error) {
	if r.options.InForce != nil {
		r.parsed = r.options.InForce(resource.KafkaName())
	}
	r.parsed, err = r.hosts.Parse(resource, r.parsed)
	return r.parsed, err
}

// reportHiddenQuotas leaves the user Ready, because an admin request has asked for the override.
func reportHiddenQuotas(user *meta.KafkaUser, condition *meta.Condition) {
	if auth.HidesSpecQuotas(user) {
		condition.Message = strings.TrimPrefix(condition.Message+"; spec.quotas is not in force until the annotation "+
			meta.QuotaOverrideAnnotation+" is removed", "; ")
	}
}

// reportFlaw adds a flaw to the condition Ready. A malformed subnet always stays the reason, since
// auth.StoredHosts depends on that.
func reportFlaw(flaw *rules.Refusal, condition *meta.Condition) {
	wasReady := condition.Status == "True"
	if wasReady || flaw.Rule == rules.InvalidACLHost ||
		flaw.Rule == rules.NoAuthorizer && condition.Reason != rules.InvalidACLHost.Reason() {
		condition.Reason = flaw.Reason()
	}
	if flaw.Rule != rules.UnmatchedACLHost {
		condition.Status = "False"
	}
	messages := []string{condition.Message, flaw.Error()}
	if flaw.Rule == rules.NoAuthorizer { // it keeps the user out whatever else is wrong
		slices.Reverse(messages)
	}
	condition.Message = strings.Join(slices.DeleteFunc(messages, func(m string) bool { return m == "" }), "; ")
}

// failed: what the store refused for the moment is tried again. So is what was not found:
// most likely its deletion is on its way through the watch, but a file that was put back
// in time was never gone.
func (r *UserReconciler) failed(ctx context.Context, resource string, err error) {
	if ctx.Err() != nil {
		return
	}
	r.retry[resource] = true
	if !errors.Is(err, meta.ErrConflict) && !errors.Is(err, meta.ErrNotFound) {
		r.options.Logger.Warn("cannot reconcile a user; retrying", "resource", resource, "error", err)
	}
}

// generate makes a Secret with a new password. One that exists is never touched.
func (r *UserReconciler) generate(ctx context.Context, user *meta.KafkaUser) (*meta.Secret, error) {
	password := rand.Text() + rand.Text()
	secret := &meta.Secret{APIVersion: meta.SecretAPIVersion, Kind: meta.KindSecret, Type: "Opaque", StringData: map[string]any{
		"password": password,
		JAASKey:    JAASLine(user.KafkaName(), password),
	}}
	secret.Metadata = meta.ObjectMeta{Name: user.Metadata.Name, Namespace: user.Metadata.Namespace, Annotations: map[string]string{meta.UserAnnotation: user.Metadata.Name}}
	stored, err := r.options.Store.Create(ctx, secret)
	if err != nil {
		return nil, err
	}
	r.note(meta.Event{Type: meta.Added, Object: stored})
	r.options.Logger.Info("a password was generated for a user", "resource", user.Metadata.Name, "secret", secret.Metadata.Name)
	return stored.(*meta.Secret), nil
}

// write stores a status that changed.
func (r *UserReconciler) write(ctx context.Context, user *meta.KafkaUser, status meta.KafkaUserStatus) {
	status.Conditions = meta.StampConditions(time.Now(), user.Metadata.Generation, user.Status.Conditions, status.Conditions)
	status.ObservedGeneration = user.Metadata.Generation
	if status.Secret == user.Status.Secret && status.ObservedGeneration == user.Status.ObservedGeneration &&
		sameJSON(status.PasswordCheck, user.Status.PasswordCheck) && slices.EqualFunc(status.Conditions, user.Status.Conditions, meta.SameCondition) {
		return
	}
	next := user.Clone().(*meta.KafkaUser)
	next.Status = status
	stored, err := r.options.Store.UpdateStatus(ctx, next)
	if err != nil {
		r.failed(ctx, user.Metadata.Name, err)
		return
	}
	r.written(user, stored)
}

// written takes in a user as it was written here.
func (r *UserReconciler) written(before *meta.KafkaUser, stored meta.Object) *meta.KafkaUser {
	if version := stored.Meta().ResourceVersion; version != before.Metadata.ResourceVersion {
		name := before.Metadata.Name
		r.note(meta.Event{Type: meta.Modified, Object: stored})
		r.unseen[name] = append(r.unseen[name], version)
	}
	return stored.(*meta.KafkaUser)
}

// passed says that the watch shows a version which was written here and which another
// one followed. What it shows, it has shown.
func (r *UserReconciler) passed(user *meta.KafkaUser) bool {
	name := user.Metadata.Name
	at := slices.Index(r.unseen[name], user.Metadata.ResourceVersion)
	if at < 0 {
		return false
	}
	if r.unseen[name] = r.unseen[name][at+1:]; len(r.unseen[name]) > 0 {
		return true
	}
	delete(r.unseen, name)
	return false
}
