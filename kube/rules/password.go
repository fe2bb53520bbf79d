package rules

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"

	"kaas/auth"
	"kaas/meta"
)

// This file has the rules of Secrets, and of the users that take their password from one.

var secretRules = []rule{valuesAreText}

// HasPassword reports whether a user logs in with a password. user may be nil.
func HasPassword(user *meta.KafkaUser) bool {
	return user != nil && user.Spec.Authentication["type"] == auth.TypeScramSHA512
}

// PasswordSecret returns the Secret and the key in it that hold a user's password. explicit says
// that the spec names them; otherwise the Secret is one to generate.
func PasswordSecret(user *meta.KafkaUser) (name, key string, explicit bool) {
	password, _ := user.Spec.Authentication["password"].(map[string]any)
	from, _ := password["valueFrom"].(map[string]any)
	reference, long := from["secretKeyRef"].(map[string]any)
	if !long {
		reference = password // {name, key}
	}
	name, _ = reference["name"].(string)
	key, _ = reference["key"].(string)
	key = cmp.Or(key, "password")
	if name == "" {
		return user.Metadata.Name, key, false
	}
	return name, key, true
}

// Password returns a user's password from the Secret that PasswordSecret names. If that is nil and
// need not exist, the password is empty.
func Password(user *meta.KafkaUser, secret *meta.Secret) (string, *Refusal) {
	name, key, explicit := PasswordSecret(user)
	switch {
	case secret == nil && explicit:
		return "", &Refusal{Rule: SecretNotFound, Other: name}
	case secret == nil:
		return "", nil
	}
	password, isText := secret.Value(key)
	if isText && password != "" {
		return password, nil
	}
	hint := ""
	if !isText && secret.StringData[key] != nil {
		hint = "; a number, or anything else that YAML does not read as text, needs quotes"
	}
	return "", because(InvalidSecret, fmt.Errorf("Secret %s has no value under %s%s", name, key, hint)) //nolint:staticcheck // the name of a kind
}

// passwordIsItsOwn judges the Secret of a user that has a new one.
func passwordIsItsOwn(d *decision) *Refusal {
	before, after := As[*meta.KafkaUser](d.Before), As[*meta.KafkaUser](d.After)
	if d.Find == nil || d.Source == Request || !HasPassword(after) {
		return nil
	}
	name, key, explicit := PasswordSecret(after)
	if HasPassword(before) {
		if had, hadKey, wasExplicit := PasswordSecret(before); had == name && hadKey == key && wasExplicit == explicit {
			return nil
		}
	}
	if d.Source == Apply {
		if refusal := d.checkOwnerOfSecret(after); refusal != nil || d.Kubernetes {
			return refusal
		}
	}
	_, refusal := Password(after, As[*meta.Secret](d.Find(meta.KindSecret, name)))
	if refusal != nil {
		d.Flaws = append(d.Flaws, refusal)
	}
	return nil
}

// checkOwnerOfSecret keeps a user from taking a password that is somebody else's.
func (d *decision) checkOwnerOfSecret(user *meta.KafkaUser) *Refusal {
	name, _, explicit := PasswordSecret(user)
	if name == d.config().PasswordSecretName() {
		return &Refusal{Rule: BrokersSecret, Other: name}
	}
	generatedFor, set := "", ""
	if d.Kubernetes { // brokers cannot read Secrets, but a generated one has the name of its user
		owner := As[*meta.KafkaUser](d.Find(meta.KindUser, path.Join(path.Dir(user.Metadata.Name), name)))
		if explicit && owner != nil && owner.Status.Secret == name {
			if _, _, named := PasswordSecret(owner); !named {
				generatedFor = owner.Metadata.Name
			}
		}
	} else if secret := d.Find(meta.KindSecret, name); secret != nil {
		generatedFor, set = secret.Meta().Annotations[meta.UserAnnotation], SetOf(secret)
	}
	switch {
	case generatedFor != "" && generatedFor != user.Metadata.Name:
		return &Refusal{Rule: ForeignSecret, Other: name, Cause: fmt.Errorf("holds the generated password of KafkaUser %s", generatedFor)}
	case set != "" && set != d.Set:
		return &Refusal{Rule: ForeignSecret, Other: name, Cause: fmt.Errorf("belongs to the set %q", set)}
	}
	return nil
}

func valuesAreText(d *decision) *Refusal {
	if d.Source == File { // it may be another program's
		return nil
	}
	secret := As[*meta.Secret](d.After)
	for _, values := range []map[string]any{secret.Data, secret.StringData} {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			_, isText := values[key].(string)
			if _, ok := secret.Value(key); !ok || !isText {
				return because(InvalidSecret, fmt.Errorf("the value of %.100q must be text in quotes, and base64 below data", key))
			}
		}
	}
	return nil
}
