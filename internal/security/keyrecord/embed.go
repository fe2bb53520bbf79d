package keyrecord

import (
	"kaas/auth"
	"kaas/meta"
)

// Embed puts the keys of a broker's saved copy into the specs of the users among objects, and drops
// their references to Secrets. The users then log in as before, without the API server.
func Embed(saved []byte, objects []meta.Object) error {
	all, err := Decode(saved)
	if err != nil {
		return err
	}
	for _, object := range objects {
		user, ok := object.(*meta.KafkaUser)
		if !ok {
			continue
		}
		parsed, err := auth.ParseUser(user)
		if err != nil || parsed.Type != auth.TypeScramSHA512 {
			continue // an invalid spec grants nothing, here as there
		}
		if derived := all[user.Metadata.UID]; derived.WinsOver(parsed.Credential) {
			keys := auth.SpecOfScram(derived.Credential())
			if own := parsed.CredentialSHA256; own != nil && derived.ReplacesSHA256 != Fingerprint(own) {
				keys["sha256"] = auth.SpecOfScram(own)
			} else if c := derived.CredentialSHA256(); c != nil {
				nested := auth.SpecOfScram(c)
				keys["sha256"], nested["samePassword"] = nested, true
			}
			user.Spec.Authentication["scram"] = keys
		} else if parsed.Credential == nil {
			continue
		}
		delete(user.Spec.Authentication, "password")
		user.Status = meta.KafkaUserStatus{}
	}
	return nil
}
