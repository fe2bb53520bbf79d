package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"kaas/auth"
	"kaas/kube/rules"
	"kaas/meta"
)

// reconcilePassword puts the user's password in force. It returns the user as it is stored then.
func (r *UserReconciler) reconcilePassword(ctx context.Context, user *meta.KafkaUser, status *meta.KafkaUserStatus) (*meta.KafkaUser, error) {
	if r.options.Passwords != nil {
		return user, r.delegatePassword(ctx, user, status)
	}
	keys := r.options.Keys
	name, _, _ := rules.PasswordSecret(user)
	secret, generated := r.secrets[name], false
	text, broken := rules.Password(user, secret)
	if broken != nil {
		keys.last(user).report(user, status)
		return user, refusalFor(broken)
	}
	if secret == nil {
		last := keys.last(user)
		last.report(user, status)
		switch {
		case last.secret == name:
			status.Conditions = ready("True", "Reconciled", fmt.Sprintf("Secret %s is missing; the last password stays in force", name))
			return user, nil
		case last.record.IsRequested():
			return user, nil
		case user.Spec.Authentication["scram"] != nil: // set by an admin request, or by hand
			if last.record != nil {
				keys.set(user.Metadata.UID, secretPassword{})
				status.Secret, status.PasswordCheck = "", nil
			}
			return user, nil
		}
		var err error
		if secret, err = r.generate(ctx, user); err != nil {
			return user, err
		}
		text, _ = secret.Value("password")
		generated = true
	}
	previous := keys.last(user).record
	password, err := keys.follow(user, name, text, !generated)
	if err != nil {
		return user, &refusal{"InvalidSecret", err.Error()}
	}
	password.report(user, status)
	r.followJAAS(ctx, user, secret, text, previous)
	spec, err := auth.ParseSpecKeys(user)
	if err != nil {
		return user, &refusal{"InvalidSpec", err.Error()}
	}
	if requested, _ := password.record.Counting(spec); requested != nil || password.record.IsRequested() {
		status.Conditions = ready("True", "Reconciled", fmt.Sprintf(
			"the password was set by an admin request; Secret %s still holds another one, which is no longer valid", name))
	}
	return r.removeSuperseded(ctx, user, spec, password.record)
}

// followFormerSecret lets an edit of the Secret end its password also while the spec is refused, or
// has no password.
func (r *UserReconciler) followFormerSecret(ctx context.Context, user *meta.KafkaUser, status *meta.KafkaUserStatus) {
	if r.options.Passwords != nil {
		if err := r.options.Passwords.FollowFormer(ctx, user); err != nil {
			r.failed(ctx, user.Metadata.Name, err)
		}
		return
	}
	name, _, _ := rules.PasswordSecret(user)
	secret := r.secrets[name]
	if secret == nil || status.Secret != name {
		return
	}
	if text, refusal := rules.Password(user, secret); refusal == nil {
		// After an error the password is the former one. An accepted spec reports that error.
		previous := r.options.Keys.last(user).record
		password, err := r.options.Keys.follow(user, name, text, true)
		password.report(user, status)
		if err == nil {
			r.followJAAS(ctx, user, secret, text, previous)
		}
	}
}

func (p secretPassword) report(user *meta.KafkaUser, status *meta.KafkaUserStatus) {
	if p.record != nil {
		status.Secret, status.PasswordCheck = p.secret, p.record.Status(user.Metadata.UID)
	}
}

// removeSuperseded takes the keys that do not count out of a spec, or they would count again
// without the Secret.
func (r *UserReconciler) removeSuperseded(ctx context.Context, user *meta.KafkaUser, spec auth.SpecKeys, record *auth.KeyRecord) (*meta.KafkaUser, error) {
	sha512, sha256 := record.Counting(spec)
	if sha512 == spec.SHA512 && sha256 == spec.SHA256 {
		return user, nil
	}
	changed := user.Clone().(*meta.KafkaUser)
	delete(changed.Spec.Authentication, "scram")
	if sha512 != nil {
		auth.SetCredential(changed, sha512)
	}
	auth.SetCredentialSHA256(changed, sha256)
	if sha512 == nil && sha256 == nil {
		delete(changed.Metadata.Annotations, auth.RequestAnnotation)
	}
	stored, err := r.options.Store.Update(ctx, changed)
	if errors.Is(err, meta.ErrInvalid) {
		return user, nil // the file is read-only or unreadable
	}
	if err != nil {
		return user, err
	}
	r.options.Logger.Info("SCRAM keys were removed from a user's spec; the password in its Secret holds",
		"resource", user.Metadata.Name)
	return r.written(user, stored), nil
}

// sameJSON ignores the types of numbers, which depend on where a map comes from.
func sameJSON(a, b map[string]any) bool {
	textA, errA := json.Marshal(a)
	textB, errB := json.Marshal(b)
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}
