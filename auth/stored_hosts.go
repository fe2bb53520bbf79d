package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"kaas/meta"
)

// hostProblemsShown bounds a status message and a log line.
const hostProblemsShown = 5

// CheckHosts names the first ACLs of an accepted spec that match no client, malformed subnets first.
func (u *User) CheckHosts() error {
	var malformed, others []error
	for i := range u.ACLs {
		err := u.ACLs[i].checkHost()
		if errors.Is(err, ErrMalformedSubnet) {
			malformed = append(malformed, inACL(i, err))
		} else if err != nil {
			others = append(others, inACL(i, err))
		}
	}
	all := slices.Concat(malformed, others)
	return errors.Join(all[:min(len(all), hostProblemsShown)]...)
}

func inACL(index int, err error) error {
	return fmt.Errorf("spec.authorization.acls[%d]: %w", index, err)
}

// StoredHosts tells a new denial of a malformed subnet from a stored one.
//
// A new one has the whole spec refused, like any misspelt denial, because the rest would allow more
// than was meant. But releases up to v0.4.0 stored any host, and an upgrade must not lock their
// users out. So a denial is tolerated, and matches nobody as before, if at the start the resource's
// status shows that it was in force.
type StoredHosts struct{ tolerated map[storedHost]bool }

type storedHost struct{ resource, host string }

// NewStoredHosts takes the resources that exist at the start.
func NewStoredHosts(objects []meta.Object) *StoredHosts {
	s := &StoredHosts{tolerated: map[storedHost]bool{}}
	for _, object := range objects {
		resource, ok := object.(*meta.KafkaUser)
		if !ok || !strings.Contains(string(resource.Spec.Authorization), "/") {
			continue
		}
		user, _ := ParseUser(resource) // it has the denials in any case, and Parse reports the error
		for i := range user.ACLs {
			if acl := &user.ACLs[i]; wasTolerated(resource, acl) {
				s.tolerated[storedHost{resource.Metadata.Name, acl.Host}] = true
			}
		}
	}
	return s
}

// Parse is ParseEdited, but refuses a new denial of a malformed subnet and widens it to every host.
func (s *StoredHosts) Parse(resource *meta.KafkaUser, earlier *User) (*User, error) {
	user, refusal := ParseEdited(resource, earlier)
	accepted := refusal == nil
	for i := range user.ACLs {
		acl := &user.ACLs[i]
		err := acl.malformedDenial()
		if err == nil || s.tolerated[storedHost{resource.Metadata.Name, acl.Host}] {
			continue
		}
		if user.parsed != nil { // it shares the entries with other versions
			user.ACLs, user.parsed = slices.Clone(user.ACLs), nil
		}
		user.ACLs[i].Host = Wildcard
		if refusal == nil {
			refusal = inACL(i, err)
		}
	}
	if accepted && refusal != nil {
		user = user.restrictions()
	}
	return user, refusal
}

func (acl *ACL) checkHost() error {
	err := CheckHost(acl.Host)
	if err != nil && acl.Permission == PermissionDeny {
		return fmt.Errorf("the denied %w", err)
	}
	return err
}

// wasTolerated reports whether the ACL is a malformed denial that has been in force: the status
// accepts this very spec, or an earlier one and names the denial.
func wasTolerated(resource *meta.KafkaUser, acl *ACL) bool {
	problem := acl.malformedDenial()
	if problem == nil {
		return false
	}
	current := resource.Status.ObservedGeneration == resource.Metadata.Generation
	return slices.ContainsFunc(resource.Status.Conditions, func(c meta.Condition) bool {
		switch c.Reason {
		case "InvalidACLHost":
			return current || strings.Contains(c.Message, problem.Error())
		case "Reconciled", "InvalidQuotaOverride", "SecretNotFound", "InvalidSecret",
			"SecretConflict", "SecretUnavailable", "TooManyUsers":
			return current
		}
		return false
	})
}

func (acl *ACL) malformedDenial() error {
	if acl.Permission != PermissionDeny {
		return nil
	}
	if err := acl.checkHost(); errors.Is(err, ErrMalformedSubnet) {
		return err
	}
	return nil
}

func wasRefused(resource *meta.KafkaUser) bool {
	return slices.ContainsFunc(resource.Status.Conditions, func(c meta.Condition) bool {
		return c.Type == meta.ConditionReady && c.Reason == "InvalidSpec"
	})
}
