package auth

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"kaas/auth/scram"
)

// An admin request writes a new password's keys into the user's spec, where an older manifest can
// remove or replace them. So the reconciler copies them into the user's record, which no manifest
// reaches, and notes the password of the Secret as revoked.
//
// A request stamps its keys with a time that is later than every earlier one of the user. Keys in the
// spec then count only with a stamp that is at least the record's.

const (
	// revokedPasswords is how many replaced passwords of Secrets a record knows.
	revokedPasswords = 8
	// revokedKeyBytes of a stored key tell one password from another.
	revokedKeyBytes = 8
	// recordSaltBytes is more than any client's salt has. Larger ones would fill a key Secret.
	recordSaltBytes = 64
)

// Requested is the part of a KeyRecord that remembers admin requests.
type Requested struct {
	// RequestedAtMs is not 0 if the record's keys are those of a request.
	RequestedAtMs int64 `json:"at,omitempty"`
	// OwnSHA256 are the request's keys for SCRAM-SHA-256, which have their own salt.
	OwnSHA256 *recordedKeys `json:"own256,omitempty"`
	// Revoked has the salt and the beginning of the stored key of each Secret's password that a
	// request has replaced, the latest first.
	Revoked [][]byte `json:"revoked,omitempty"`
}

type recordedKeys struct {
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"storedKey"`
	ServerKey  []byte `json:"serverKey"`
	Iterations int    `json:"iterations"`
}

func (k *recordedKeys) credential() *scram.Credential { return (*scram.Credential)(k) }

func (r *Requested) valid() bool {
	isShort := func(entry []byte) bool { return len(entry) <= revokedKeyBytes }
	own := r.OwnSHA256
	return len(r.Revoked) <= revokedPasswords && !slices.ContainsFunc(r.Revoked, isShort) &&
		(own == nil || len(own.StoredKey) == scram.KeyBytesSHA256 && len(own.ServerKey) == scram.KeyBytesSHA256)
}

// IsRequested reports whether the keys are those of a request. The record may be nil.
func (r *KeyRecord) IsRequested() bool { return r != nil && r.RequestedAtMs > 0 }

// stampPrefix begins the element of RequestAnnotation that has the time of these keys.
func (s SpecKeys) stampPrefix() string {
	return fmt.Sprintf("at-%.8s%.8s-", KeyFingerprint(s.SHA512), KeyFingerprint(s.SHA256))
}

// stampMs returns the time at which a request has set these keys, or 0.
func (s SpecKeys) stampMs() (atMs int64) {
	if _, rest, stamped := strings.Cut(s.Marks, s.stampPrefix()); stamped {
		_, _ = fmt.Sscanf(rest, "%15d", &atMs) // a damaged stamp is none
	}
	return max(atMs, 0)
}

// WithRequest returns a record with the keys that a request has put into a spec, or r itself if there
// are no new ones. r may be nil.
func (r *KeyRecord) WithRequest(spec SpecKeys) *KeyRecord {
	sha512, sha256 := r.Counting(spec)
	if r.IsRequested() && sha512 == nil && sha256 != nil {
		sha512 = r.Credential()
	}
	switch {
	case sha512 == nil || len(sha512.Salt) > recordSaltBytes || sha256 != nil && len(sha256.Salt) > recordSaltBytes:
		return r
	case spec.stampMs() == 0 && (r == nil || !strings.Contains(spec.Marks, r.Mark(sha512))):
		return r // the keys are written by hand, and end with their manifest
	case r.IsRequested() && spec.stampMs() == r.RequestedAtMs:
		return r
	}
	last := cmp.Or(r, &KeyRecord{})
	next := &KeyRecord{
		Salt: sha512.Salt, StoredKey: sha512.StoredKey, ServerKey: sha512.ServerKey, Iterations: sha512.Iterations,
		User: last.User, Strict: true, OverridesDerived: last.OverridesDerived,
		Requested: Requested{max(spec.stampMs(), last.RequestedAtMs+1), (*recordedKeys)(sha256), last.Revoked},
	}
	if r != nil && !r.IsRequested() {
		entry := slices.Concat(r.Salt, r.StoredKey[:revokedKeyBytes])
		next.Revoked = append([][]byte{entry}, r.Revoked[:min(len(r.Revoked), revokedPasswords-1)]...)
	}
	return next
}

// Follow returns the record for the password in a user's Secret, and whether that is a new password.
// A revoked one changes nothing. r may be nil.
func (r *KeyRecord) Follow(password string) (next *KeyRecord, isNew bool, err error) {
	switch {
	case r == nil:
	case !r.IsRequested() && r.Credential().Matches(password):
		if r.CredentialSHA256() != nil {
			return r, false, nil
		}
		next, err = r.WithSHA256(password)
		return next, false, err
	case r.Revokes(password):
		return r, false, nil
	}
	if next, err = DeriveKeyRecord(password); err == nil && r != nil {
		next.Revoked = r.Revoked
	}
	return next, true, err
}

// Revokes reports whether a request has replaced this password of a Secret.
func (r *KeyRecord) Revokes(password string) bool {
	return slices.ContainsFunc(r.Revoked, func(entry []byte) bool {
		salt, key := entry[:len(entry)-revokedKeyBytes], entry[len(entry)-revokedKeyBytes:]
		keys, err := scram.Derive(password, salt, scram.MinIterations)
		return err == nil && bytes.HasPrefix(keys.StoredKey, key)
	})
}
