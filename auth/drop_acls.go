package auth

import (
	"errors"

	"kaas/meta"
)

// DropACLs removes the ACLs from a resource for which check returns an error, and returns the first
// such error. A resource without any is not changed.
//
// An entry that cannot be read is judged by all that it would deny or guard (see salvageACL).
func DropACLs(resource *meta.KafkaUser, check func(Resource) error) error {
	var user User
	unreadable := user.readAuthorization(resource.Spec.Authorization, meta.IsStrimziAPIVersion(resource.APIVersion))
	var first error
	var kept []*ACL
	for i := range user.ACLs {
		if err := check(user.ACLs[i].Resource); err == nil {
			kept = append(kept, &user.ACLs[i])
		} else if first == nil {
			first = err
		}
	}
	if first == nil {
		return nil
	}
	resource.Spec.Authorization = ""
	entries := aclEntries{texts: make([]string, len(kept))}
	for i, acl := range kept {
		var err error
		if entries.texts[i], err = entryOf("", acl); err != nil {
			return errors.Join(first, err)
		}
	}
	return errors.Join(first, unreadable, entries.store(resource))
}
