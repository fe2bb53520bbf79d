package auth

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"kaas/auth/scram"
)

// RequestAnnotation on a KafkaUser has a mark for each credential that AlterUserScramCredentials
// set. A mark ties the credential to the record that was in force then. Each edit of the password
// makes a record with a new salt, so no older manifest has a valid mark.
const RequestAnnotation = "kaas.io/password-request"

// SpecKeys are the keys in a user's spec. Each credential may be nil.
type SpecKeys struct {
	SHA512, SHA256 *scram.Credential
	// Derived says that kaas made both of one password, so they are from no admin request.
	Derived bool
	// Marks is the value of RequestAnnotation.
	Marks string
}

// Counting returns those keys of a spec that count instead of the record's. The record may be nil.
func (r *KeyRecord) Counting(spec SpecKeys) (sha512, sha256 *scram.Credential) {
	if r == nil {
		return spec.SHA512, spec.SHA256
	}
	counts := func(c *scram.Credential, replaced string) bool {
		switch {
		case c == nil, spec.Derived && r.OverridesDerived:
			return false
		case r.IsRequested() && spec.stampMs() > 0:
			return spec.stampMs() >= r.RequestedAtMs
		case r.RequestedAtMs == 1 && isAmong(c, []*scram.Credential{r.Credential(), r.CredentialSHA256()}):
			return true // they are the record's own, from before requests had stamps
		case r.Strict:
			return strings.Contains(spec.Marks, r.Mark(c))
		}
		return KeyFingerprint(c) != replaced
	}
	if counts(spec.SHA512, r.Replaces) {
		sha512 = spec.SHA512
	}
	if counts(spec.SHA256, r.ReplacesSHA256) {
		sha256 = spec.SHA256
	}
	return sha512, sha256
}

// Choose returns what a user logs in with. The record's keys for SCRAM-SHA-256 count only together
// with those for SCRAM-SHA-512, so a password that an admin request has replaced ends for both.
func (r *KeyRecord) Choose(spec SpecKeys) (sha512, sha256 *scram.Credential) {
	sha512, sha256 = r.Counting(spec)
	if r == nil || sha512 != nil {
		return sha512, sha256
	}
	if sha256 == nil {
		sha256 = r.CredentialSHA256()
	}
	return r.Credential(), sha256
}

// Mark returns the mark of a credential that is set while the record is in force.
func (r *KeyRecord) Mark(c *scram.Credential) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %s", r.Salt, KeyFingerprint(c)))
	return fmt.Sprintf("%x", sum[:16])
}
