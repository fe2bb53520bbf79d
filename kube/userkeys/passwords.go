package userkeys

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"path"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/kube"
	"kaas/kube/rules"
	"kaas/meta"
)

// Reasons for Ready=False.
const (
	reasonInvalidSecret     = "InvalidSecret"
	reasonSecretConflict    = "SecretConflict"
	reasonSecretUnavailable = "SecretUnavailable"
	reasonTooManyUsers      = "TooManyUsers"
)

func problem(reason, format string, arguments ...any) kube.PasswordState {
	return kube.PasswordState{Problem: reason, Message: fmt.Sprintf(format, arguments...)}
}

// subject is a user during Reconcile.
type subject struct {
	*meta.KafkaUser
	// object is the name in Kubernetes. In the store, users of other namespaces are "namespace/name".
	object objectName
	ofSpec auth.SpecKeys
	known  *knownUser
	shard  *shard
	// formerUID is that of the record which the user inherits, or empty.
	formerUID string
}

// newSubject returns a subject with the Secret that the user's spec has.
func (k *Keeper) newSubject(user *meta.KafkaUser, ofSpec auth.SpecKeys) *subject {
	u := &subject{KafkaUser: user, ofSpec: ofSpec, shard: &k.shards[shardOf(user.Metadata.UID)]}
	u.object = objectName{cmp.Or(user.Metadata.Namespace, k.namespace), path.Base(user.Metadata.Name)}
	u.known = &knownUser{resource: user.Metadata.Name, secret: u.object, generation: user.Metadata.Generation}
	var referenced string
	if referenced, u.known.key, u.known.explicit = rules.PasswordSecret(user); u.known.explicit {
		u.known.secret.name = referenced
	}
	return u
}

func (u *subject) hasKeys() bool { return u.ofSpec.SHA512 != nil || u.ofSpec.SHA256 != nil }

// specWins reports whether the spec's keys count instead of a record, which may be nil.
func (u *subject) specWins(derived *auth.KeyRecord) bool {
	sha512, _ := derived.Counting(u.ofSpec)
	return sha512 != nil
}

// Reconcile implements kube.UserPasswords.
func (k *Keeper) Reconcile(ctx context.Context, user *meta.KafkaUser) (kube.PasswordState, error) {
	uid := user.Metadata.UID
	if known := k.users[uid]; known != nil && known.settled && !known.former && known.generation == user.Metadata.Generation {
		return known.state, nil
	}
	ofSpec, err := auth.ParseSpecKeys(user)
	if err != nil {
		return kube.PasswordState{}, err
	}
	u := k.newSubject(user, ofSpec)
	k.users[uid] = u.known

	state, err := k.reconcile(ctx, u)
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		// RBAC, a quota or an admission policy: somebody has to act, so the status says it.
		state, err = problem(reasonSecretUnavailable, "%v", err), nil
		state.Retry = true
	}
	u.known.state, u.known.settled = state, err == nil && !state.Retry
	return state, err
}

func checkSecretName(name string) kube.PasswordState {
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return problem(reasonInvalidSecret, "spec.authentication.password: %.100q is not the name of a Secret", name)
	}
	if keySecretNames.MatchString(name) {
		return problem(reasonInvalidSecret, "the name %s is reserved for the Secrets that hold SCRAM keys; name another Secret in spec.authentication.password", name)
	}
	return kube.PasswordState{}
}

func (k *Keeper) reconcile(ctx context.Context, u *subject) (kube.PasswordState, error) {
	name := u.known.secret.name
	if state := checkSecretName(name); state.Problem != "" {
		return state, nil
	}
	if err := k.load(ctx, u.shard); err != nil {
		return kube.PasswordState{}, err
	}
	if u.shard.unusable != nil {
		return problem(reasonSecretConflict, "the user's SCRAM keys belong in Secret %s/%s, but %v", k.namespace, u.shard.name.name, u.shard.unusable), nil
	}
	derived, err := k.recordOf(ctx, u)
	if err != nil {
		return kube.PasswordState{}, err
	}
	specWins := u.specWins(derived)
	full := len(u.shard.records)+len(u.shard.staged) >= limits.UsersPerKeySecret
	if u.shard.records[u.Metadata.UID] == nil && full && (u.known.explicit || !specWins) {
		state := problem(reasonTooManyUsers, "Secret %s/%s holds the SCRAM keys of %d users and is full; delete users that have a password, or create this one again to give it another of the %d Secrets",
			k.namespace, u.shard.name.name, limits.UsersPerKeySecret, limits.KeySecrets)
		state.Retry = true
		return state, nil
	}
	source, err := k.api.getSecret(ctx, u.known.secret)
	if err != nil {
		return kube.PasswordState{}, err
	}
	usable := false
	if source != nil {
		u.known.secretVersion = source.ResourceVersion
		if usable, err = k.mayUse(ctx, u, source); err != nil {
			return kube.PasswordState{}, err
		}
	}
	switch {
	case usable:
	case u.known.explicit:
		refusal := &rules.Refusal{Rule: rules.SecretNotFound, Other: name}
		return problem(refusal.Reason(), "%v", refusal), k.keepRequest(ctx, u, u.shard.records[u.Metadata.UID])
	case specWins || derived.IsRequested(): // set by an admin request, or by hand
		if full && u.shard.records[u.Metadata.UID] == nil {
			return kube.PasswordState{}, nil
		}
		return kube.PasswordState{}, k.keepRequest(ctx, u, derived)
	case source != nil:
		return problem(reasonSecretConflict, "Secret %s was not generated for this KafkaUser; delete it to get a new password, or name it in spec.authentication.password to use it", name), nil
	default:
		if source, err = k.generate(ctx, u); err != nil {
			return kube.PasswordState{}, err
		}
	}
	return k.followPassword(ctx, u, source, derived)
}

func (k *Keeper) mayUse(ctx context.Context, u *subject, source *secret) (bool, error) {
	if u.known.explicit || ownedBy(source, u.Metadata.UID) {
		return true, nil
	}
	return k.adopt(ctx, u, source)
}

func ownedBy(s *secret, uid string) bool {
	return slices.ContainsFunc(s.OwnerReferences, func(owner metav1.OwnerReference) bool { return string(owner.UID) == uid })
}

// generate creates a Secret with a new password.
func (k *Keeper) generate(ctx context.Context, u *subject) (*secret, error) {
	// The garbage collector's deletion of a Secret may be reported before that of its user.
	if u.shard.records[u.Metadata.UID] != nil {
		if err := k.checkCurrent(ctx, u); err != nil {
			return nil, err
		}
	}
	password := rand.Text() + rand.Text()
	generated := &secret{ObjectMeta: k.newMetadata(u.known.secret), Type: "Opaque", Data: map[string][]byte{
		"password":   []byte(password),
		kube.JAASKey: []byte(kube.JAASLine(u.KafkaName(), password)),
	}}
	generated.Annotations = map[string]string{meta.UserAnnotation: u.object.name}
	// BlockOwnerDeletion would need a permission for the user's finalizers.
	generated.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: meta.APIVersion, Kind: string(meta.KindUser), Name: u.object.name, UID: types.UID(u.Metadata.UID), Controller: new(true),
	}}
	stored, err := k.api.putSecret(ctx, generated)
	if err != nil {
		return nil, fmt.Errorf("cannot create Secret %s: %w", generated.Name, err)
	}
	u.known.secretVersion = stored.ResourceVersion
	k.logger.Info("a password was generated for a user", "resource", u.Metadata.Name, "secret", stored.Name)
	return stored, nil
}

// followPassword stores the keys of the Secret's password unless they are stored already.
func (k *Keeper) followPassword(ctx context.Context, u *subject, source *secret, derived *auth.KeyRecord) (kube.PasswordState, error) {
	password := string(source.Data[u.known.key])
	if refusal := rules.CheckPassword(source.Name, u.known.key, password); refusal != nil {
		return problem(reasonInvalidSecret, "%v", refusal), k.keepRequest(ctx, u, u.shard.records[u.Metadata.UID])
	}
	previous := derived
	derived, isNew, err := previous.Follow(password)
	if err != nil {
		return problem(reasonInvalidSecret, "Secret %s: %v", source.Name, err), nil
	}
	if edited := previous != nil; isNew {
		if edited {
			// An edit supersedes the keys that the spec has by now, which the watch may not have shown.
			if err := k.checkCurrent(ctx, u); err != nil {
				return kube.PasswordState{}, err
			}
		}
		derived.Strict = edited
		// A Secret is generated only for a spec without keys, so keys found beside it are newer.
		if edited || u.known.explicit {
			derived.Replaces, derived.ReplacesSHA256 = auth.KeyFingerprint(u.ofSpec.SHA512), auth.KeyFingerprint(u.ofSpec.SHA256)
		}
	}
	derived = u.withRequest(derived)
	note, err := k.followJAAS(ctx, u, source, previous)
	if err != nil {
		return kube.PasswordState{}, err
	}
	if derived != u.shard.records[u.Metadata.UID] || u.shard.incomplete {
		if err := k.put(ctx, u, derived); err != nil {
			return kube.PasswordState{}, err
		}
	}
	if u.formerUID != "" {
		k.Forget(u.formerUID)
	}
	state := kube.PasswordState{Secret: source.Name, Message: note}
	// The spec's keys are not compared with the password: the result would let a writer of
	// KafkaUsers test guesses against any Secret.
	switch {
	case u.specWins(derived):
		state.Message = fmt.Sprintf("the keys in spec.authentication.scram apply until the password in Secret %s is edited", source.Name)
	case derived.IsRequested():
		state.Message = fmt.Sprintf("the password that an admin request has set applies until that in Secret %s is edited", source.Name)
	}
	return state, nil
}

// withRequest returns the record with the keys that a request has set, and with the user's tag if it
// has had keys. The record may be nil.
func (u *subject) withRequest(record *auth.KeyRecord) *auth.KeyRecord {
	if record = record.WithRequest(u.ofSpec); record != nil && record.User == "" && u.hasKeys() {
		record = new(*record)
		record.User = u.object.tag()
	}
	return record
}

// keepRequest stores the keys that a request has set, for a user without a usable Secret.
func (k *Keeper) keepRequest(ctx context.Context, u *subject, record *auth.KeyRecord) error {
	if record == nil && u.known.explicit { // only the Secret's record will tell which password is newer
		return nil
	}
	next := u.withRequest(record)
	if !next.IsRequested() || next == u.shard.records[u.Metadata.UID] {
		return nil
	}
	if err := k.put(ctx, u, next); err != nil {
		return err
	}
	if u.formerUID != "" {
		k.Forget(u.formerUID)
	}
	return nil
}

// checkCurrent fails if the user has been deleted or its spec has changed.
func (k *Keeper) checkCurrent(ctx context.Context, u *subject) error {
	uid, generation, err := k.api.userVersion(ctx, u.object)
	if apierrors.IsNotFound(err) || err == nil && (uid != u.Metadata.UID || generation != u.Metadata.Generation) {
		return fmt.Errorf("KafkaUser %s: %w", u.Metadata.Name, meta.ErrConflict)
	}
	return err
}
