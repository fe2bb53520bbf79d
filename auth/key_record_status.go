package auth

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
	// Requests is the JSON of a Requested, as text.
	Requests string `json:"requests"`
}

// CredentialFields returns a credential as a manifest has it.
func CredentialFields(c *scram.Credential) map[string]any {
	text := base64.StdEncoding.EncodeToString
	return map[string]any{
		"salt": text(c.Salt), "storedKey": text(c.StoredKey), "serverKey": text(c.ServerKey),
		"iterations": c.Iterations,
	}
}

// Status returns status.passwordCheck for the user with this uid.
func (r *KeyRecord) Status(uid string) map[string]any {
	fields := CredentialFields(r.Credential())
	if c := r.CredentialSHA256(); c != nil && !r.IsRequested() {
		fields["sha256"] = CredentialFields(c)
	}
	fields["strict"], fields["uid"] = r.Strict, uid
	if r.IsRequested() || len(r.Revoked) > 0 {
		text, _ := json.Marshal(r.Requested) // this type always encodes
		fields["requests"] = string(text)
	}
	return fields
}

// KeyRecordFromStatus reads status.passwordCheck, and returns nil if that has no usable keys. uid is that
// of the user for which it was written. It is empty up to v0.6.0.
func KeyRecordFromStatus(fields map[string]any) (r *KeyRecord, uid string) {
	var keys statusKeys
	text, err := json.Marshal(fields)
	if err != nil || json.Unmarshal(text, &keys) != nil {
		return nil, ""
	}
	r = &KeyRecord{
		Salt: keys.Salt, StoredKey: keys.StoredKey, ServerKey: keys.ServerKey, Iterations: keys.Iterations,
		SHA256: slices.Concat(keys.SHA256.StoredKey, keys.SHA256.ServerKey),
		Strict: keys.Strict, OverridesDerived: true,
	}
	if keys.Requests != "" && json.Unmarshal([]byte(keys.Requests), &r.Requested) != nil || !r.valid() {
		return nil, ""
	}
	return r, keys.UID
}
