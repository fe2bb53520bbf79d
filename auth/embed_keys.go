package auth

import (
	"cmp"

	"kaas/meta"
)

// EmbedKeys puts the keys of a broker's saved copy into the specs of the users among objects. The
// users then log in as before, without the API server.
func EmbedKeys(saved []byte, objects []meta.Object) error {
	all, err := DecodeKeyRecords(saved)
	if err != nil {
		return err
	}
	for _, object := range objects {
		if user, ok := object.(*meta.KafkaUser); ok {
			EmbedRecord(user, all[user.Metadata.UID])
		}
	}
	return nil
}

// EmbedRecord puts the keys that count into a user's spec, and drops its reference to a Secret.
// The record may be nil.
func EmbedRecord(user *meta.KafkaUser, record *KeyRecord) {
	parsed, err := ParseUser(user)
	if err != nil || parsed.Type != TypeScramSHA512 {
		return // an invalid spec grants nothing, here as there
	}
	sha512, sha256 := record.Counting(parsed.specKeys(&user.Metadata))
	switch {
	case sha512 == nil && record == nil:
		return
	case sha512 == nil:
		user.Spec.Authentication["scram"] = specOfRecord(record, cmp.Or(sha256, record.OwnSHA256.credential()))
	case sha256 == nil && parsed.CredentialSHA256 != nil:
		SetCredentialSHA256(user, nil)
	}
	delete(user.Spec.Authentication, "password")
	user.Status = meta.KafkaUserStatus{}
}
