package userkeys

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/kube"
	"kaas/kube/filestore"
	"kaas/meta"
)

const testNamespace = "kafka"

var discard = slog.New(slog.DiscardHandler)

// fakeAPI holds Secrets in memory and takes users from a store. It has no garbage collector.
type fakeAPI struct {
	users meta.ResourceStore

	mu       sync.Mutex
	version  int
	secrets  map[objectName]*secret
	watchers map[*func(objectName, *secret)]bool
	// written lists the Secrets that putSecret wrote.
	written []string
	// refuse, if set, can fail a write before it happens.
	refuse func(*secret) error
	// down fails reads and keeps watches silent.
	down bool
}

func (f *fakeAPI) locked(work func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	work()
}

// set writes or, with nil, deletes a Secret. The caller holds mu.
func (f *fakeAPI) set(name objectName, s *secret) *secret {
	if delete(f.secrets, name); s != nil {
		stored := *s
		f.version++
		stored.Namespace, stored.Name, stored.ResourceVersion = name.namespace, name.name, strconv.Itoa(f.version)
		stored.UID = cmp.Or(stored.UID, types.UID("secret-"+stored.ResourceVersion))
		f.secrets[name] = &stored
	}
	for watcher := range f.watchers {
		(*watcher)(name, f.secrets[name])
	}
	return f.secrets[name]
}

func (f *fakeAPI) getSecret(_ context.Context, name objectName) (*secret, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down {
		return nil, errors.New("connection refused")
	}
	return f.secrets[name], nil
}

func (f *fakeAPI) putSecret(_ context.Context, s *secret) (*secret, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refuse != nil {
		if err := f.refuse(s); err != nil {
			return nil, err
		}
	}
	name := objectName{s.Namespace, s.Name}
	if old := f.secrets[name]; old == nil && s.ResourceVersion != "" || old != nil && old.ResourceVersion != s.ResourceVersion {
		return nil, apierrors.NewConflict(secretResource.GroupResource(), s.Name, errors.New("modified"))
	}
	f.written = append(f.written, s.Name)
	return f.set(name, s), nil
}

func (f *fakeAPI) userVersion(ctx context.Context, name objectName) (string, int64, error) {
	user, err := f.users.Get(ctx, meta.KindUser, name.name)
	if err != nil {
		return "", 0, apierrors.NewNotFound(userResource.GroupResource(), name.name)
	}
	return user.Meta().UID, user.Meta().Generation, nil
}

func (f *fakeAPI) watch(ctx context.Context, list func(), watcher func(objectName, *secret)) {
	f.locked(func() {
		if !f.down {
			list()
			f.watchers[&watcher] = true
		}
	})
	<-ctx.Done()
	f.locked(func() { delete(f.watchers, &watcher) })
}

func (f *fakeAPI) watchSecret(ctx context.Context, wanted objectName, seen func(*secret)) {
	watcher := func(name objectName, s *secret) {
		if name == wanted && s != nil {
			seen(s)
		}
	}
	f.watch(ctx, func() { watcher(wanted, f.secrets[wanted]) }, watcher)
}

func (f *fakeAPI) watchVersions(ctx context.Context, _ string, sink versionSink) {
	list := func() {
		versions := map[objectName]string{}
		for name, s := range f.secrets {
			versions[name] = s.ResourceVersion
		}
		sink.listed(versions)
	}
	f.watch(ctx, list, func(name objectName, s *secret) {
		if s == nil {
			s = &secret{}
		}
		sink.changed(name, s.ResourceVersion)
	})
}

// cluster is an operator's user reconciler and a broker's Directory.
type cluster struct {
	t        *testing.T
	name     string
	store    meta.ResourceStore
	api      *fakeAPI
	file     string
	operator *kube.UserReconciler
	broker   *auth.Directory
}

// newCluster starts the broker only.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	t.Parallel()
	store := newStore(t)
	api := &fakeAPI{users: store, secrets: map[objectName]*secret{}, watchers: map[*func(objectName, *secret)]bool{}}
	c := &cluster{t: t, store: store, api: api, file: filepath.Join(t.TempDir(), "keys.json")}
	c.startBroker()
	return c
}

func newStore(t *testing.T) meta.ResourceStore {
	store, err := filestore.Open(filestore.Options{Dir: t.TempDir(), Logger: discard, NoNotify: true})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, store.Close()) })
	return store
}

func (c *cluster) options() Options { return Options{ClusterName: c.name, Logger: discard} }

func (c *cluster) startBroker() {
	var err error
	keys := newReader(c.api, testNamespace, c.options(), c.file)
	c.broker, err = auth.StartDirectory(c.t.Context(), auth.DirectoryOptions{Store: c.store, Logger: discard, Keys: keys})
	testutil.Must(c.t, err)
	c.t.Cleanup(c.broker.Close)
}

func (c *cluster) newKeeper() *Keeper { return newKeeper(c.api, testNamespace, c.options()) }

func (c *cluster) startOperator() {
	c.operator = kube.StartUsers(kube.UserOptions{
		Store: c.store, Logger: discard, Passwords: c.newKeeper(),
	})
	c.t.Cleanup(c.operator.Close)
}

// create makes a SCRAM user. With a reference, the password is in that Secret.
func (c *cluster) create(name, reference string) *meta.KafkaUser {
	c.t.Helper()
	user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser, Metadata: meta.ObjectMeta{Name: name}}
	user.Spec.Authentication = map[string]any{"type": auth.TypeScramSHA512}
	if reference != "" {
		user.Spec.Authentication["password"] = map[string]any{"name": reference}
	}
	stored, err := c.store.Create(c.t.Context(), user)
	testutil.Must(c.t, err)
	return stored.(*meta.KafkaUser)
}

func (c *cluster) user(name string) *meta.KafkaUser {
	c.t.Helper()
	user, err := c.store.Get(c.t.Context(), meta.KindUser, name)
	testutil.Must(c.t, err)
	return user.(*meta.KafkaUser)
}

func (c *cluster) patchAuthentication(name string, fields map[string]any) {
	c.t.Helper()
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"authentication": fields}})
	testutil.Must(c.t, err)
	stored, err := c.store.Patch(c.t.Context(), meta.KindUser, name, patch)
	testutil.Must(c.t, err)
	testutil.Must(c.t, c.broker.Await(c.t.Context(), stored.(*meta.KafkaUser)))
}

// alter does what AlterUserScramCredentials does.
func (c *cluster) alter(name, password string) {
	c.t.Helper()
	keys, err := scram.Derive(password, []byte(rand.Text()), scram.MinIterations)
	testutil.Must(c.t, err)
	c.edit(name, func(user *meta.KafkaUser) {
		before, _ := auth.ParseSpecKeys(user)
		auth.SetCredential(user, keys)
		c.broker.MarkRequested(user, before, keys)
	})
}

// edit replaces a user, and waits until the broker has the new version.
func (c *cluster) edit(name string, change func(*meta.KafkaUser)) {
	c.t.Helper()
	user := c.user(name)
	change(user)
	user.Metadata.ResourceVersion = "" // the operator may write the status meanwhile
	stored, err := c.store.Update(c.t.Context(), user)
	testutil.Must(c.t, err)
	testutil.Must(c.t, c.broker.Await(c.t.Context(), stored.(*meta.KafkaUser)))
}

func (c *cluster) secret(name string) (s *secret) {
	c.api.locked(func() { s = c.api.secrets[objectName{testNamespace, name}] })
	return s
}

func (c *cluster) setSecret(name string, s *secret) {
	c.api.locked(func() { c.api.set(objectName{testNamespace, name}, s) })
}

func (c *cluster) setPassword(name, password string) {
	s := secret{Data: map[string][]byte{"password": []byte(password)}}
	if old := c.secret(name); old != nil {
		s.ObjectMeta = old.ObjectMeta
	}
	c.setSecret(name, &s)
}

func (c *cluster) password(name string) string { return string(c.secret(name).Data["password"]) }

func (c *cluster) keySecretOf(user *meta.KafkaUser) string {
	return keySecretName(c.name, shardOf(user.Metadata.UID))
}

// storedKeys returns the records in all key Secrets.
func (c *cluster) storedKeys() auth.KeyRecords {
	c.t.Helper()
	all := auth.KeyRecords{}
	for i := range limits.KeySecrets {
		if s := c.secret(keySecretName(c.name, i)); s != nil {
			found, err := recordsOf(s)
			testutil.Must(c.t, err)
			maps.Copy(all, found)
		}
	}
	return all
}

func (c *cluster) awaitReason(name, reason string) *meta.Condition {
	c.t.Helper()
	var ready *meta.Condition
	testutil.Eventually(c.t, func() error {
		user := c.user(name)
		ready = meta.FindCondition(user.Status.Conditions, meta.ConditionReady)
		if ready == nil || ready.Reason != reason || user.Status.ObservedGeneration != user.Metadata.Generation {
			return fmt.Errorf("user %s has the condition %+v, want %s", name, ready, reason)
		}
		return nil
	})
	return ready
}

func (c *cluster) accepts(name, password string) bool {
	credential := c.broker.Credential(name)
	return credential != nil && credential.Matches(password)
}

func (c *cluster) awaitLogin(name, password string) {
	c.t.Helper()
	testutil.Await(c.t, "a login of "+name+" with "+password, func() bool { return c.accepts(name, password) })
}

// settle returns when the operator has reconciled everything that was there before.
func (c *cluster) settle(marker string) {
	c.t.Helper()
	c.create(marker, marker)
	c.awaitReason(marker, "SecretNotFound")
	c.setPassword(marker, "marker")
	c.awaitReason(marker, "Reconciled")
	c.awaitLogin(marker, "marker")
}
