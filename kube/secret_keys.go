package kube

import (
	"context"
	"log/slog"
	"maps"
	"runtime"
	"sync"

	"kaas/auth"
	"kaas/internal/parallel"
	"kaas/kube/rules"
	"kaas/meta"
)

// SecretKeys holds the SCRAM keys of the passwords in a standalone broker's Secrets. The
// UserReconciler keeps them up to date, and auth.Directory reads them.
//
// They are stored in status.passwordCheck. An old file may bring an old status, so that counts only
// if it fits the Secret or, while the Secret is missing, if it has the uid that the store gave the user.
type SecretKeys struct {
	store  meta.ResourceStore
	logger *slog.Logger
	// changed has capacity 1.
	changed chan struct{}

	mu sync.Mutex
	// +checklocks:mu
	byUID map[string]secretPassword
}

// secretPassword is a user's password. The zero value is of a user without one from a Secret.
type secretPassword struct {
	secret string
	// text is empty if the Secret has been missing since the start.
	text   string
	record *auth.KeyRecord
}

var _ auth.DerivedKeys = (*SecretKeys)(nil)

// NewSecretKeys returns keys for the users of a store.
func NewSecretKeys(store meta.ResourceStore, logger *slog.Logger) *SecretKeys {
	return &SecretKeys{
		store: store, logger: logger, changed: make(chan struct{}, 1), byUID: map[string]secretPassword{},
	}
}

// Load implements auth.DerivedKeys. It checks every password, although that is slow, so that one
// that was replaced while the broker was down is not accepted for a moment.
func (k *SecretKeys) Load(ctx context.Context) {
	users, _, err := k.store.List(ctx, meta.KindUser)
	if err != nil {
		k.logger.Warn("cannot read the users; logins wait for the reconciler", "error", err)
		return
	}
	parallel.NewLoop(func(i int) {
		user := users[i].(*meta.KafkaUser)
		name, _, _ := rules.PasswordSecret(user)
		_, err := auth.ParseSpecKeys(user)
		if ctx.Err() != nil {
			return
		}
		// The reconciler repeats and reports what fails.
		text := ""
		if user.Status.Secret == name || err == nil && rules.HasPassword(user) {
			text = k.passwordOf(ctx, user)
		}
		if text != "" {
			_, _ = k.follow(user, name, text, true)
		} else {
			k.last(user)
		}
	}).Run(len(users), runtime.GOMAXPROCS(0))
}

// passwordOf returns the password that the store has for a user, or "".
func (k *SecretKeys) passwordOf(ctx context.Context, user *meta.KafkaUser) string {
	name, _, _ := rules.PasswordSecret(user)
	secret, err := k.store.Get(ctx, meta.KindSecret, name)
	if err != nil {
		return ""
	}
	text, _ := rules.Password(user, secret.(*meta.Secret)) // the reconciler reports a refusal
	return text
}

// Watch implements auth.DerivedKeys.
func (k *SecretKeys) Watch(ctx context.Context, changed func()) {
	for {
		select {
		case <-k.changed:
			changed()
		case <-ctx.Done():
			return
		}
	}
}

// Record implements auth.DerivedKeys.
func (k *SecretKeys) Record(uid string) *auth.KeyRecord { return k.get(uid).record }

// Expected implements auth.DerivedKeys. Marked keys also wait for a Secret that is missing, because
// only its record tells whether an edit has revoked them.
func (k *SecretKeys) Expected(user *meta.KafkaUser) bool {
	_, _, explicit := rules.PasswordSecret(user)
	if explicit && auth.IsMarked(user) {
		return true
	}
	return k.passwordOf(context.Background(), user) != ""
}

// follow puts the password of a Secret in force. Unless strict, a first password yields to all keys
// that the spec gets: those of a request that came too early to be marked are among them.
func (k *SecretKeys) follow(user *meta.KafkaUser, secret, text string, strict bool) (secretPassword, error) {
	known := k.get(user.Metadata.UID)
	record, err := known.record, error(nil)
	if known.text != text {
		if record == nil {
			record = storedRecord(user, text)
		}
		var isNew bool
		if record, isNew, err = record.Follow(text); err == nil && isNew {
			record.Strict, record.OverridesDerived = strict, true
		}
	}
	if err != nil {
		return known, err
	}
	next := secretPassword{secret, text, record}
	k.set(user.Metadata.UID, next)
	return next, nil
}

// keepRequest puts the keys that a request has set into the user's record, and returns the password.
func (k *SecretKeys) keepRequest(user *meta.KafkaUser) secretPassword {
	known := k.last(user)
	spec, err := auth.ParseSpecKeys(user)
	if err != nil || known.record == nil && k.Expected(user) {
		return known
	}
	if next := known.record.WithRequest(spec); next != known.record {
		known.record = next
		k.set(user.Metadata.UID, known)
	}
	return known
}

// storedRecord returns the record in a user's status, or nil. Up to v0.6.0 the spec had the keys in
// force, and the status only showed an edit of the Secret. Keys of another password are then from an
// admin request, and have no mark.
func storedRecord(user *meta.KafkaUser, password string) *auth.KeyRecord {
	record, uid := auth.KeyRecordFromStatus(user.Status.PasswordCheck)
	spec, err := auth.ParseSpecKeys(user)
	if record == nil || uid != "" || err != nil {
		return record
	}
	if spec.SHA512 != nil && !spec.Derived && spec.SHA512.Matches(password) {
		record.Replaces = auth.KeyFingerprint(spec.SHA512)
	}
	sha512, sha256 := record.Counting(spec)
	record.Strict = sha512 == nil && sha256 == nil
	return record
}

// last keeps the password that a user had before its Secret went missing, if it had one.
func (k *SecretKeys) last(user *meta.KafkaUser) secretPassword {
	known := k.get(user.Metadata.UID)
	if known.record != nil {
		return known
	}
	record, uid := auth.KeyRecordFromStatus(user.Status.PasswordCheck)
	if record != nil && uid == user.Metadata.UID {
		known = secretPassword{secret: user.Status.Secret, record: record}
		k.set(user.Metadata.UID, known)
	}
	return known
}

func (k *SecretKeys) get(uid string) secretPassword {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.byUID[uid]
}

func (k *SecretKeys) set(uid string, password secretPassword) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.byUID[uid].record != password.record {
		k.signal()
	}
	k.byUID[uid] = password
}

// forget does not signal: the keys in the spec of a deleted user must not count for a moment.
func (k *SecretKeys) forget(uid string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.byUID, uid)
}

func (k *SecretKeys) retain(uids map[string]bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.byUID, func(uid string, _ secretPassword) bool { return !uids[uid] })
}

func (k *SecretKeys) signal() {
	parallel.Signal(k.changed)
}
