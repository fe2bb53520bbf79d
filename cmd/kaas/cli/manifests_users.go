package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/cmd/kaas/accessplan"
	"kaas/meta"
)

// A KafkaUser has a user's login, ACLs and quotas, and applying one that lacks a part removes that
// part. So each command prints whole users, and fails if it may not read one of the three parts.

// wholeAccess is all that the admin API says about users.
type wholeAccess struct {
	acls   []acl
	quotas []quotaDescription
	logins map[string][]kadm.CredInfo
}

// aclsIfAny takes a cluster without an authorizer for one without ACLs.
func (s *Session) aclsIfAny(ctx context.Context) ([]acl, error) {
	acls, err := s.allACLs(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, nil
	}
	return acls, err
}

// loginsOf returns the SCRAM credentials of some users, or without names of all.
func (s *Session) loginsOf(ctx context.Context, names ...string) (map[string][]kadm.CredInfo, error) {
	described, err := s.admin.DescribeUserSCRAMs(ctx, names...)
	if err != nil {
		return nil, failure("SCRAM users", "", err, "")
	}
	logins := map[string][]kadm.CredInfo{}
	for _, d := range described.Sorted() {
		if errors.Is(d.Err, kerr.ResourceNotFound) {
			continue
		}
		if d.Err != nil {
			return nil, failure("user", d.User, d.Err, d.ErrMessage)
		}
		logins[d.User] = d.CredInfos
	}
	return logins, nil
}

func (s *Session) readWholeAccess(ctx context.Context) (all wholeAccess, err error) {
	if all.acls, err = s.aclsIfAny(ctx); err == nil {
		all.quotas, err = s.quotasOf(ctx, nil, false)
	}
	if err == nil {
		all.logins, err = s.loginsOf(ctx)
	}
	return all, about("a KafkaUser is printed only with its login, ACLs and quotas", err)
}

// user returns the user whose KafkaUser holds the entity's quotas, or "" if a KafkaQuota does.
func (e QuotaEntity) user() string {
	if len(e) != 1 {
		return ""
	}
	return *cmp.Or(e["user"], new(""))
}

// convert returns the KafkaUsers of the wanted names.
func (a wholeAccess) convert(wanted func(name string) bool, warn func(string, ...any)) ([]meta.Object, error) {
	var source sourceAccess
	for _, b := range a.acls {
		// Another type of principal may be a group of users, and so concerns each of them.
		if name, isUser := strings.CutPrefix(b.Principal, auth.UserPrefix); !isUser || wanted(name) {
			source.acls = append(source.acls, b)
		}
	}
	for _, q := range a.quotas {
		if name := q.Entity.user(); name != "" && wanted(name) {
			source.quotas = append(source.quotas, q)
		}
	}
	for name := range a.logins {
		if wanted(name) {
			source.logins = append(source.logins, name)
		}
	}
	objects, err := source.resources(warn)
	for _, object := range objects {
		// Without the type, an apply would remove the password that the user gets on kaas.
		user, ok := object.(*meta.KafkaUser)
		if ok && slices.ContainsFunc(a.logins[user.KafkaName()], isSHA512) {
			user.Spec.Authentication = map[string]any{"type": auth.TypeScramSHA512}
		}
	}
	return objects, err
}

// adoptQuotaOverride puts the quotas that admin requests have set into the spec, where a manifest has them.
func adoptQuotaOverride(user *meta.KafkaUser) {
	override, err := auth.ParseQuotaOverride(user)
	if err != nil || override == nil { // an invalid one is not in force
		return
	}
	user.Spec.Quotas = accessplan.UserQuotas(override)
}

func isSHA512(c kadm.CredInfo) bool { return c.Mechanism == kadm.ScramSha512 }

func (s *Session) userManifests(ctx context.Context, all wholeAccess, selected selection) ([]meta.Object, error) {
	objects, err := s.storedResources(ctx, meta.KindUser)
	if err != nil {
		return nil, err
	}
	stored := kafkaNamesOf(objects)
	converted, err := all.convert(func(name string) bool { return selected.has(name) && !stored[name] }, s.notice)
	if err != nil {
		return nil, err
	}
	objects = append(selected.of(objects), converted...)
	if slices.ContainsFunc(objects, func(user meta.Object) bool { return len(all.logins[meta.ClaimedName(user)]) > 0 }) {
		s.notice("passwords and Secrets are left out; on another cluster, set the passwords with kaas users set")
	}
	return objects, nil
}

// ExportUsers prints some KafkaUsers, or without names all, also those that have no login.
func (s *Session) ExportUsers(ctx context.Context, names []string) error {
	all, err := s.readWholeAccess(ctx)
	if err != nil {
		return err
	}
	objects, err := s.userManifests(ctx, all, selectionOf(names))
	if err != nil {
		return err
	}
	found := kafkaNamesOf(objects)
	for _, name := range names {
		if !found[name] {
			return errNoUser(name)
		}
	}
	return s.printManifests(objects)
}

func errNoUser(name string) error {
	return fmt.Errorf("user %s has no login, ACLs or quotas; see kaas users list", name)
}

const alsoInUsersList = "each KafkaUser is whole, and kaas users list -o yaml prints it too; keep only one copy"

// ExportACLs prints the KafkaUsers that have an ACL which the filter selects.
func (s *Session) ExportACLs(ctx context.Context, filter ACLs) error {
	all, err := s.readWholeAccess(ctx)
	if err != nil {
		return err
	}
	selected, resources := selection{}, filter.resources()
	for _, b := range all.acls {
		if name, isUser := strings.CutPrefix(b.Principal, auth.UserPrefix); isUser && filter.selects(b, resources) {
			selected[name] = true
		}
	}
	objects, err := s.userManifests(ctx, all, selected)
	if err != nil {
		return err
	}
	if len(objects) > 0 {
		s.notice(alsoInUsersList)
	}
	return s.printManifests(objects)
}

// ExportQuotas prints the KafkaQuotas of the entities that have the filter's parts. It prints a
// KafkaUser only if the filter names that user, so that it can be saved beside ExportUsers.
func (s *Session) ExportQuotas(ctx context.Context, filter QuotaEntity) error {
	quotas, err := s.quotasOf(ctx, filter, false)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(quotas), func(q quotaDescription) bool { return q.Entity.user() != "" })
	objects, err := s.quotaManifests(ctx, others, len(filter) == 0)
	if err != nil {
		return err
	}
	switch ofUsers := len(quotas) - len(others); {
	case ofUsers > 0 && filter.user() == "":
		s.notice("the quotas of %s are in KafkaUsers; kaas users list -o yaml prints those", counted(int64(ofUsers), "user", "users"))
	case ofUsers > 0:
		all, err := s.readWholeAccess(ctx)
		if err != nil {
			return err
		}
		users, err := s.userManifests(ctx, all, selection{filter.user(): true})
		if err != nil {
			return err
		}
		objects = append(objects, users...)
		s.notice(alsoInUsersList)
	}
	return s.printManifests(objects)
}

// quotaManifests returns the KafkaQuotas of some quotas. With unused, it adds the resources whose
// quotas are not in force.
func (s *Session) quotaManifests(ctx context.Context, quotas []quotaDescription, unused bool) ([]meta.Object, error) {
	converted, err := sourceAccess{quotas: quotas}.resources(s.notice)
	if err != nil {
		return nil, err
	}
	stored, err := s.storedResources(ctx, meta.KindQuota)
	if err != nil {
		return nil, err
	}
	var objects []meta.Object
	inForce, hasResource := kafkaNamesOf(converted), map[string]bool{}
	for _, object := range stored {
		entity, _ := quota.ParseEntity(meta.ClaimedName(object)) // an invalid name is that of no quota
		hasResource[entity.String()] = true
		if unused || inForce[entity.String()] {
			objects = append(objects, object)
		}
	}
	for _, object := range converted {
		if !hasResource[meta.ClaimedName(object)] {
			objects = append(objects, object)
		}
	}
	return objects, nil
}
