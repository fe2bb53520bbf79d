// Package keyrecord holds the SCRAM keys that are derived from the password in a user's Secret, and
// decides between them and the keys in the user's spec. In cluster mode they are stored in the key
// Secrets and in each broker's copy of those, and in standalone mode in the user's status.
package keyrecord

import (
	"crypto/rand"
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
	// Strict says that only keys with a valid mark count instead of these; see RequestAnnotation.
	// Its name is short because a full Secret has few bytes to spare.
	Strict bool `json:"own,omitempty"`
	// OverridesDerived says that SpecKeys.Derived never count. Standalone brokers once wrote such
	// keys into the spec, while in cluster mode they bring back a lost user's password.
	OverridesDerived bool `json:"-"`
}

// Derive returns the keys of a password, for both mechanisms and with a new salt.
func Derive(password string) (*Record, error) {
	salt := make([]byte, 16)
	rand.Read(salt) // crypto/rand never fails
	keys, err := scram.Derive(password, salt, scram.MinIterations)
	if err != nil {
		return nil, err
	}
	r := Record{Salt: salt, StoredKey: keys.StoredKey, ServerKey: keys.ServerKey, Iterations: keys.Iterations}
	return r.WithSHA256(password)
}

func (r *Record) valid() bool {
	return r != nil && r.Credential().Validate() == nil && r.Iterations <= scram.MaxIterations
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
		if !r.valid() {
			return nil, ErrDamaged
		}
	}
	return d.Users, nil
}
