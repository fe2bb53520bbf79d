// Package keyrecord is the format of the SCRAM keys that the operator derives from passwords. The
// key Secrets have it, and so has each broker's copy of them, which is read without Kubernetes.
package keyrecord

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"kaas/auth/scram"
)

const formatVersion = 1

// Record holds the keys of one user's password.
type Record struct {
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"storedKey"`
	ServerKey  []byte `json:"serverKey"`
	Iterations int    `json:"iterations"`
	// Replaces is the fingerprint of the keys in the user's spec that this password has superseded.
	Replaces string `json:"replaces,omitempty"`
	// SHA256 is the stored key and the server key for SCRAM-SHA-256, with the same salt and
	// iterations. One field keeps a full Secret below Kubernetes' limit. It may be missing.
	SHA256 []byte `json:"sha256,omitempty"`
	// ReplacesSHA256 is Replaces for the spec's keys for SCRAM-SHA-256.
	ReplacesSHA256 string `json:"replaces256,omitempty"`
	// User is the tag of the user's name, once its spec has had keys.
	User string `json:"user,omitempty"`
}

// CredentialSHA256 returns nil for a record without such keys.
func (r *Record) CredentialSHA256() *scram.Credential {
	const size = scram.KeyBytesSHA256
	if len(r.SHA256) != 2*size {
		return nil
	}
	return &scram.Credential{Salt: r.Salt, StoredKey: r.SHA256[:size], ServerKey: r.SHA256[size:], Iterations: r.Iterations}
}

// WithSHA256 returns a copy of the record that has the password's keys for SCRAM-SHA-256.
func (r *Record) WithSHA256(password string) (*Record, error) {
	keys, err := scram.DeriveSHA256(password, r.Salt, r.Iterations)
	if err != nil {
		return nil, err
	}
	next := *r
	next.SHA256 = append(keys.StoredKey, keys.ServerKey...)
	return &next, nil
}

// Credential returns the keys for SCRAM-SHA-512.
func (r *Record) Credential() *scram.Credential {
	return &scram.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: r.Iterations}
}

// WinsOver reports whether the record counts instead of the keys in a spec. Both may be nil.
func (r *Record) WinsOver(ofSpec *scram.Credential) bool {
	return r != nil && (ofSpec == nil || r.Replaces == Fingerprint(ofSpec))
}

// Fingerprint identifies keys without revealing them. That of nil is empty.
func Fingerprint(c *scram.Credential) string {
	if c == nil {
		return ""
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %x %d", c.Salt, c.StoredKey, c.ServerKey, c.Iterations))
	return fmt.Sprintf("%x", sum[:16])
}

// ByUID maps the uids of users to their keys. A record is never modified.
type ByUID map[string]*Record

// document is the content of a key Secret, and of the broker's copy of them all.
type document struct {
	Version int   `json:"version"`
	Users   ByUID `json:"users"`
}

var (
	errNewerFormat = errors.New("it has the format of a newer kaas")
	// ErrDamaged has no detail, because a decoder's message may quote the content.
	ErrDamaged = errors.New("its content is damaged")
)

// Encode returns the content of a key Secret.
func (r ByUID) Encode() []byte {
	text, _ := json.Marshal(document{formatVersion, r}) // these types always encode
	return text
}

// Decode reads what Encode has written.
func Decode(text []byte) (ByUID, error) {
	var d document
	err := json.Unmarshal(text, &d)
	if d.Version > formatVersion {
		return nil, errNewerFormat
	}
	if err != nil || d.Version != formatVersion {
		return nil, ErrDamaged
	}
	for _, r := range d.Users {
		if r == nil || r.Credential().Validate() != nil || r.Iterations > scram.MaxIterations {
			return nil, ErrDamaged
		}
	}
	return d.Users, nil
}
