package keyrecord

import (
	"encoding/base64"
	"encoding/json"
	"slices"

	"kaas/auth/scram"
)

// statusKeys is status.passwordCheck, where a standalone broker keeps a user's record.
type statusKeys struct {
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"storedKey"`
	ServerKey  []byte `json:"serverKey"`
	Iterations int    `json:"iterations"`
	SHA256     struct {
		StoredKey []byte `json:"storedKey"`
		ServerKey []byte `json:"serverKey"`
	} `json:"sha256"`
	Strict bool   `json:"strict"`
	UID    string `json:"uid"`
}

// Fields returns a credential as a manifest has it.
func Fields(c *scram.Credential) map[string]any {
	text := base64.StdEncoding.EncodeToString
	return map[string]any{
		"salt": text(c.Salt), "storedKey": text(c.StoredKey), "serverKey": text(c.ServerKey),
		"iterations": c.Iterations,
	}
}

// Status returns status.passwordCheck for the user with this uid.
func (r *Record) Status(uid string) map[string]any {
	fields := Fields(r.Credential())
	if c := r.CredentialSHA256(); c != nil {
		fields["sha256"] = Fields(c)
	}
	fields["strict"], fields["uid"] = r.Strict, uid
	return fields
}

// FromStatus reads status.passwordCheck, and returns nil if that has no usable keys. uid is that
// of the user for which it was written. It is empty up to v0.6.0.
func FromStatus(fields map[string]any) (r *Record, uid string) {
	var keys statusKeys
	text, err := json.Marshal(fields)
	if err != nil || json.Unmarshal(text, &keys) != nil {
		return nil, ""
	}
	r = &Record{
		Salt: keys.Salt, StoredKey: keys.StoredKey, ServerKey: keys.ServerKey, Iterations: keys.Iterations,
		SHA256: slices.Concat(keys.SHA256.StoredKey, keys.SHA256.ServerKey),
		Strict: keys.Strict, OverridesDerived: true,
	}
	if !r.valid() {
		return nil, ""
	}
	return r, keys.UID
}
