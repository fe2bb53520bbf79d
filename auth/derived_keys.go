package auth

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"kaas/auth/scram"
	"kaas/meta"
)

// DerivedKeys are the SCRAM keys of the passwords in Secrets, which stay out of the users' specs.
// Only the Directory sees them, so no admin request can copy them into a resource.
type DerivedKeys interface {
	// Load reads the keys for the first time. It does not fail: without keys, only logins do.
	Load(ctx context.Context)
	// Watch calls changed after each change of the keys, until ctx ends. changed must not block.
	Watch(ctx context.Context, changed func())
	// Record returns the keys of the user with this uid, or nil.
	Record(uid string) *KeyRecord
	// Expected reports whether a user without a record is about to get one. The keys in its spec
	// may be those of an older password, so they do not count meanwhile.
	Expected(user *meta.KafkaUser) bool
}

// ParseSpecKeys reads the keys in spec.authentication.
func ParseSpecKeys(resource *meta.KafkaUser) (SpecKeys, error) {
	user := &User{OwnSHA256: HasOwnSHA256(resource)}
	err := user.readAuthentication(resource.Spec.Authentication)
	return user.specKeys(&resource.Metadata), err
}

func (u *User) specKeys(metadata *meta.ObjectMeta) SpecKeys {
	return SpecKeys{
		SHA512: u.Credential, SHA256: u.CredentialSHA256,
		Derived: u.CredentialSHA256 != nil && !u.OwnSHA256,
		Marks:   metadata.Annotations[RequestAnnotation],
	}
}

// inForce returns the entry's account with the credentials that count. The spec decides whether
// the user has a SCRAM login at all. withheld says that it has none until its record is there.
func (e *entry) inForce(keys DerivedKeys) (_ *Account, withheld bool) {
	a := e.account
	if keys == nil || a.Type != TypeScramSHA512 && a.Credential == nil {
		return a, false
	}
	var sha512, sha256 *scram.Credential
	record := keys.Record(e.object.Metadata.UID)
	withheld = record == nil && e.unconfirmed != nil && keys.Expected(e.unconfirmed)
	if !withheld {
		sha512, sha256 = record.Choose(a.specKeys(&e.object.Metadata))
	}
	if sha512 == a.Credential && sha256 == a.CredentialSHA256 {
		return a, false
	}
	user, account := *a.User, *a
	user.Credential, user.CredentialSHA256, account.User = sha512, sha256, &user
	return &account, withheld
}

// awaitsKeys reports whether an accepted spec has keys that those of a Secret may soon replace.
func (d *Directory) awaitsKeys(resource *meta.KafkaUser, user *User) bool {
	keys := d.options.Keys
	if keys == nil || user.Type != TypeScramSHA512 || user.accepted != nil {
		return false
	}
	hasKeys := user.Credential != nil || user.CredentialSHA256 != nil
	return hasKeys && keys.Record(resource.Metadata.UID) == nil && keys.Expected(resource)
}

// MarkRequested marks the keys that AlterUserScramCredentials has put into a user, so that they
// count until its Secret is next edited. Other keys in the spec count as they did in before.
func (d *Directory) MarkRequested(resource *meta.KafkaUser, before SpecKeys, requested ...*scram.Credential) {
	var record *KeyRecord
	if d.options.Keys != nil {
		record = d.options.Keys.Record(resource.Metadata.UID)
	}
	sha512, sha256 := record.Counting(before)
	counting := append(requested, sha512, sha256)
	if record.IsRequested() {
		keepOnly(resource, counting) // the stamp would revive the others
	}
	if record == nil && d.options.Keys != nil && IsMarked(resource) && d.options.Keys.Expected(resource) {
		keepOnly(resource, requested) // the others would count once their marks are gone
	}
	var marks []string
	if spec, err := ParseSpecKeys(resource); err == nil && (spec.SHA512 != nil || spec.SHA256 != nil) {
		atMs := max(time.Now().UnixMilli(), before.stampMs()+1)
		for _, c := range []*scram.Credential{spec.SHA512, spec.SHA256} {
			if record != nil && isAmong(c, counting) {
				marks, atMs = append(marks, record.Mark(c)), max(atMs, record.RequestedAtMs+1)
			}
		}
		marks = append(marks, fmt.Sprint(spec.stampPrefix(), atMs))
	}
	annotations := map[string]string{}
	maps.Copy(annotations, resource.Metadata.Annotations)
	delete(annotations, RequestAnnotation)
	if len(marks) > 0 {
		annotations[RequestAnnotation] = strings.Join(marks, ",")
	}
	resource.Metadata.Annotations = annotations
}

// IsMarked reports whether a request has set keys while the user had those of a Secret, or of an
// earlier request. A stamp comes after the marks.
func IsMarked(resource *meta.KafkaUser) bool {
	marks := resource.Metadata.Annotations[RequestAnnotation]
	return marks != "" && !strings.HasPrefix(marks, "at-")
}

func isAmong(c *scram.Credential, others []*scram.Credential) bool {
	return c != nil && slices.ContainsFunc(others, func(other *scram.Credential) bool {
		return KeyFingerprint(other) == KeyFingerprint(c)
	})
}

// keepOnly removes all other keys from a user's spec.
func keepOnly(resource *meta.KafkaUser, kept []*scram.Credential) {
	spec, err := ParseSpecKeys(resource)
	if err != nil {
		return // an invalid spec grants nothing
	}
	delete(resource.Spec.Authentication, "scram")
	if isAmong(spec.SHA512, kept) {
		SetCredential(resource, spec.SHA512)
	}
	if isAmong(spec.SHA256, kept) {
		SetCredentialSHA256(resource, spec.SHA256)
	}
}

// watchKeys runs keys.Watch until stop is called.
func watchKeys(keys DerivedKeys, changed func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		keys.Watch(ctx, changed)
	}()
	return func() { cancel(); <-done }
}
