package cli

import (
	"context"
	"slices"

	"kaas/auth"
	"kaas/meta"
)

// userDescription has null for a part that could not be read.
type userDescription struct {
	Name       string             `json:"name"`
	Mechanisms []string           `json:"mechanisms"`
	ACLs       []acl              `json:"acls"`
	Quotas     []quotaDescription `json:"quotas"`
	// Resource is the name of the user's KafkaUser on kaas.
	Resource string          `json:"resource,omitempty"`
	Ready    *meta.Condition `json:"ready,omitempty"`
}

// DescribeUser prints a user's SCRAM mechanisms, the ACLs that apply to it, its quotas, and on kaas
// whether its KafkaUser is Ready.
func (s *Session) DescribeUser(ctx context.Context, name string) error {
	var failed failures
	user := userDescription{Name: name}
	logins, err := s.loginsOf(ctx, name)
	if !failed.add(err) {
		user.Mechanisms = []string{}
		for _, credential := range logins[name] {
			user.Mechanisms = append(user.Mechanisms, credential.Mechanism.String())
		}
		slices.Sort(user.Mechanisms)
	}
	isOwn := func(b acl) bool { return b.Principal == auth.UserPrefix+name }
	acls, err := s.aclsIfAny(ctx)
	if !failed.add(err) {
		user.ACLs = orEmpty(slices.DeleteFunc(acls, func(b acl) bool {
			return !isOwn(b) && b.Principal != auth.UserPrefix+auth.Wildcard
		}))
	}
	quotas, err := s.quotasOf(ctx, QuotaEntity{"user": &name}, false)
	if !failed.add(err) {
		user.Quotas = quotas
	}
	resources, err := s.storedResources(ctx, meta.KindUser)
	failed.add(err)
	if resources = (selection{name: true}).of(resources); len(resources) > 0 {
		inForce := slices.MinFunc(resources, meta.CompareAge)
		user.Resource, user.Ready = inForce.Meta().Name, meta.ReadyCondition(inForce)
	}
	if len(user.Mechanisms)+len(user.Quotas)+len(resources) == 0 && !slices.ContainsFunc(user.ACLs, isOwn) {
		if len(failed) == 0 {
			return errNoUser(name)
		}
		return failed.err()
	}
	summary := table{heading: "USER MECHANISMS"}
	row := []any{name, user.Mechanisms}
	if user.Ready != nil {
		summary.heading += " RESOURCE READY REASON MESSAGE"
		row = append(row, user.Resource, user.Ready.Status, user.Ready.Reason, user.Ready.Message)
	}
	summary.add(row...)
	sortACLs(user.ACLs)
	failed.add(s.print(user, summary, aclTable(user.ACLs), quotaTable(user.Quotas)))
	return failed.err()
}
