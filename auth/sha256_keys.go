package auth

import (
	"maps"

	"kaas/auth/scram"
	"kaas/meta"
)

// sha256Field is the field of spec.authentication.scram with the keys for SCRAM-SHA-256.
const sha256Field = "sha256"

type sha256Spec struct {
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"storedKey"`
	ServerKey  []byte `json:"serverKey"`
	Iterations int    `json:"iterations"`
	// SamePassword marks keys that the broker derived together with those for SCRAM-SHA-512. They
	// go when those do, so that a replaced password does not stay valid with the other mechanism.
	SamePassword bool `json:"samePassword"`
}

// CredentialSHA256 implements scram.Directory.
func (d *Directory) CredentialSHA256(user string) *scram.Credential {
	if account := d.Account(user); account != nil {
		return account.CredentialSHA256
	}
	return nil
}

// ownSHA256 returns the keys for SCRAM-SHA-256 in a spec if they have a password of their own.
func ownSHA256(resource *meta.KafkaUser) map[string]any {
	keys, _ := resource.Spec.Authentication["scram"].(map[string]any)
	if own, _ := keys[sha256Field].(map[string]any); own["samePassword"] != true {
		return own
	}
	return nil
}

// HasOwnSHA256 reports whether a user's keys for SCRAM-SHA-256 were set by themselves, and not
// derived from its password.
func HasOwnSHA256(resource *meta.KafkaUser) bool { return ownSHA256(resource) != nil }

// SetCredential sets the user's credential for SCRAM-SHA-512. nil removes it with the user's type
// and its reference to a password Secret, from which it would be derived again.
func SetCredential(resource *meta.KafkaUser, c *scram.Credential) {
	own, keys := ownSHA256(resource), map[string]any{}
	if c == nil {
		resource.Spec.Authentication = nil
	} else {
		keys = CredentialFields(c)
		setAuthentication(resource, "type", TypeScramSHA512)
	}
	if own != nil {
		keys[sha256Field] = own
	}
	if len(keys) > 0 {
		setAuthentication(resource, "scram", keys)
	}
}

// SetCredentialSHA256 sets the user's credential for SCRAM-SHA-256. nil removes it. The user's
// type stays, because scram-sha-512 would have a password generated.
func SetCredentialSHA256(resource *meta.KafkaUser, c *scram.Credential) {
	keys := map[string]any{}
	old, _ := resource.Spec.Authentication["scram"].(map[string]any)
	maps.Copy(keys, old)
	delete(keys, sha256Field)
	if c != nil {
		keys[sha256Field] = CredentialFields(c)
	}
	if len(keys) > 0 {
		setAuthentication(resource, "scram", keys)
		return
	}
	if delete(resource.Spec.Authentication, "scram"); len(resource.Spec.Authentication) == 0 {
		resource.Spec.Authentication = nil
	}
}

func setAuthentication(resource *meta.KafkaUser, field string, value any) {
	if resource.Spec.Authentication == nil {
		resource.Spec.Authentication = map[string]any{}
	}
	resource.Spec.Authentication[field] = value
}
