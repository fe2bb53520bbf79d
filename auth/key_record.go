package auth

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"kaas/auth/scram"
)

// A key record holds the SCRAM keys that are derived from the password in a user's Secret. In
// cluster mode the records are stored in the key Secrets and in each broker's copy of those, and in
// standalone mode in the user's status. key_record_choice.go decides between a record and the keys
// in the user's spec.

const keyRecordsVersion = 1

// KeyRecord holds the keys of one user's password.
type KeyRecord struct {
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

	Requested
}

// DeriveKeyRecord returns the keys of a password, for both mechanisms and with a new salt.
func DeriveKeyRecord(password string) (*KeyRecord, error) {
	salt := make([]byte, 16)
	rand.Read(salt) // crypto/rand never fails
	keys, err := scram.Derive(password, salt, scram.MinIterations)
	if err != nil {
		return nil, err
	}
	r := KeyRecord{Salt: salt, StoredKey: keys.StoredKey, ServerKey: keys.ServerKey, Iterations: keys.Iterations}
	return r.WithSHA256(password)
}

func (r *KeyRecord) valid() bool {
	return r != nil && r.Credential().Validate() == nil && r.Iterations <= scram.MaxIterations && r.Requested.valid()
}

// CredentialSHA256 returns nil for a record without such keys.
func (r *KeyRecord) CredentialSHA256() *scram.Credential {
	const size = scram.KeyBytesSHA256
	if r.IsRequested() {
		return r.OwnSHA256.credential()
	}
	if len(r.SHA256) != 2*size {
		return nil
	}
	return &scram.Credential{Salt: r.Salt, StoredKey: r.SHA256[:size], ServerKey: r.SHA256[size:], Iterations: r.Iterations}
}

// WithSHA256 returns a copy of the record that has the password's keys for SCRAM-SHA-256.
func (r *KeyRecord) WithSHA256(password string) (*KeyRecord, error) {
	keys, err := scram.DeriveSHA256(password, r.Salt, r.Iterations)
	if err != nil {
		return nil, err
	}
	next := *r
	next.SHA256 = append(keys.StoredKey, keys.ServerKey...)
	return &next, nil
}

// Credential returns the keys for SCRAM-SHA-512.
func (r *KeyRecord) Credential() *scram.Credential {
	return &scram.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: r.Iterations}
}

// KeyFingerprint identifies keys without revealing them. That of nil is empty.
func KeyFingerprint(c *scram.Credential) string {
	if c == nil {
		return ""
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %x %d", c.Salt, c.StoredKey, c.ServerKey, c.Iterations))
	return fmt.Sprintf("%x", sum[:16])
}

// KeyRecords maps the uids of users to their keys. A record is never modified.
type KeyRecords map[string]*KeyRecord

// keyRecordsDocument is the content of a key Secret, and of the broker's copy of them all.
type keyRecordsDocument struct {
	Version int        `json:"version"`
	Users   KeyRecords `json:"users"`
}

var (
	errNewerKeyRecords = errors.New("it has the format of a newer kaas")
	// ErrDamagedKeyRecords has no detail, because a decoder's message may quote the content.
	ErrDamagedKeyRecords = errors.New("its content is damaged")
)

// Encode returns the content of a key Secret.
func (r KeyRecords) Encode() []byte {
	text, _ := json.Marshal(keyRecordsDocument{keyRecordsVersion, r}) // these types always encode
	return text
}

// DecodeKeyRecords reads what Encode has written.
func DecodeKeyRecords(text []byte) (KeyRecords, error) {
	var d keyRecordsDocument
	err := json.Unmarshal(text, &d)
	if d.Version > keyRecordsVersion {
		return nil, errNewerKeyRecords
	}
	if err != nil || d.Version != keyRecordsVersion {
		return nil, ErrDamagedKeyRecords
	}
	for _, r := range d.Users {
		if !r.valid() {
			return nil, ErrDamagedKeyRecords
		}
	}
	return d.Users, nil
}
