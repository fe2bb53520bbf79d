package userkeys

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"kaas/internal/limits"
	"kaas/kube"
)

// Keeper is the operator's kube.UserPasswords. It creates password Secrets, and changes only the JAAS
// line of a generated one. Kubernetes collects a generated Secret with its owner.
//
// For a user it writes the generated Secret, then the keys, and the reconciler writes the status
// last. Each step can be told from what is stored, so the operator may be killed between any two.
type Keeper struct {
	api         api
	namespace   string
	clusterName string
	watched     []string // "" stands for all namespaces
	logger      *slog.Logger

	// These belong to the reconciler's goroutine.
	shards [limits.KeySecrets]shard
	users  map[string]*knownUser // by uid

	mu sync.Mutex
	// +checklocks:mu
	changes secretChanges
}

// secretChanges is what the watches have reported since the last Flush.
type secretChanges struct {
	// versions has "" for a deleted Secret.
	versions map[objectName]string
	// listed are the namespaces of which versions has every Secret.
	listed map[string]bool
}

func newSecretChanges() secretChanges {
	return secretChanges{versions: map[objectName]string{}, listed: map[string]bool{}}
}

// version returns the resource version of a Secret, if there is news of it.
func (c secretChanges) version(name objectName) (version string, ok bool) {
	version, ok = c.versions[name]
	return version, ok || c.listed[name.namespace] || c.listed[""]
}

// knownUser is the result of a user's last Reconcile or FollowFormer.
type knownUser struct {
	resource string // the name in the resource store
	secret   objectName
	// key is the password's key in the Secret, and explicit says that the spec names that Secret.
	key      string
	explicit bool
	// former says that the three above are from an earlier spec. After a start, key is empty then.
	former bool
	// secretVersion is empty if there was no such Secret.
	secretVersion string
	generation    int64
	state         kube.PasswordState
	// settled says that state holds until the spec or one of the Secrets changes. It saves a request
	// and a key derivation for each event of the user.
	settled bool
}

var _ kube.UserPasswords = (*Keeper)(nil)

// NewKeeper returns a Keeper for one kube.UserReconciler. It makes no request.
func NewKeeper(o Options) *Keeper { return newKeeper(apiServer{o}, o.Client.Namespace, o) }

func newKeeper(api api, namespace string, o Options) *Keeper {
	k := &Keeper{
		api: api, namespace: namespace, clusterName: o.ClusterName, logger: o.Logger,
		users: map[string]*knownUser{}, changes: newSecretChanges(),
	}
	k.watched = slices.Compact(slices.Sorted(slices.Values(append([]string{namespace}, o.Namespaces...))))
	if slices.Contains(k.watched, "*") {
		k.watched = []string{""}
	}
	for i := range k.shards {
		k.shards[i] = shard{name: objectName{namespace, keySecretName(o.ClusterName, i)}, ownVersions: map[string]bool{}, deleted: map[string]bool{}}
	}
	return k
}

// Watch implements kube.UserPasswords.
func (k *Keeper) Watch(ctx context.Context, wake func()) {
	var watches sync.WaitGroup
	for _, namespace := range k.watched {
		sink := versionSink{
			listed:  func(versions map[objectName]string) { k.noteList(namespace, versions); wake() },
			changed: func(name objectName, version string) { k.noteChange(name, version); wake() },
		}
		watches.Go(func() { k.api.watchVersions(ctx, namespace, sink) })
	}
	watches.Wait()
}

func (k *Keeper) noteList(namespace string, versions map[objectName]string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.changes.versions, func(name objectName, _ string) bool { return namespace == "" || name.namespace == namespace })
	maps.Copy(k.changes.versions, versions)
	k.changes.listed[namespace] = true
}

func (k *Keeper) noteChange(name objectName, version string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.changes.versions[name] = version
}

// Forget implements kube.UserPasswords.
func (k *Keeper) Forget(uid string) {
	delete(k.users, uid)
	k.shards[shardOf(uid)].deleted[uid] = true
}

// Retain implements kube.UserPasswords. An empty list removes no keys.
func (k *Keeper) Retain(uids map[string]bool) {
	maps.DeleteFunc(k.users, func(uid string, _ *knownUser) bool { return !uids[uid] })
	for i := range k.shards {
		s := &k.shards[i]
		maps.DeleteFunc(s.deleted, func(uid string, _ bool) bool { return uids[uid] })
		if s.listed = nil; len(uids) > 0 {
			s.listed = uids
		}
	}
}

// Flush implements kube.UserPasswords.
func (k *Keeper) Flush(ctx context.Context) ([]string, error) {
	k.mu.Lock()
	changes := k.changes
	k.changes = newSecretChanges()
	k.mu.Unlock()

	var errs []error
	for i := range k.shards {
		s := &k.shards[i]
		if version, ok := changes.version(s.name); ok {
			s.observe(version)
		}
		errs = append(errs, k.tidy(ctx, s))
	}
	var resources []string
	for uid, user := range k.users {
		version, ok := changes.version(user.secret)
		if ok && version != user.secretVersion || k.shards[shardOf(uid)].edited {
			user.settled = false
			resources = append(resources, user.resource)
		}
	}
	for i := range k.shards {
		k.shards[i].edited = false
	}
	slices.Sort(resources)
	return resources, errors.Join(errs...)
}
