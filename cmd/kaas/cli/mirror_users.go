package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/cmd/kaas/accessplan"
	"kaas/meta"
)

const usersHeader = `# The users, ACLs and quotas of another cluster, from kaas mirror users.
# Passwords cannot be fetched: set them with kaas users set.
# The ACLs need authorizer.class.name, and allow.everyone.if.no.acl.found=false.
`

// sourceAccess is what a cluster says about its users.
type sourceAccess struct {
	acls   []acl
	quotas []quotaDescription
	// logins are the users that have SCRAM credentials.
	logins []string
}

// MirrorUsers prints the cluster's users, ACLs and quotas as manifests. It prints all or nothing,
// because a part of the ACLs can allow more than the whole. encode writes one YAML document.
func (s *Session) MirrorUsers(ctx context.Context, encode func(meta.Object) (string, error)) error {
	source, err := s.readAccess(ctx)
	if err != nil {
		return err
	}
	objects, err := source.resources(s.notice)
	if err != nil {
		return fmt.Errorf("no manifest is printed: %w", err)
	}
	var documents []string
	for _, object := range objects {
		text, err := encode(object)
		if err != nil {
			return fmt.Errorf("%s %s: %w", object.ResourceKind(), object.Meta().Name, err)
		}
		documents = append(documents, text)
	}
	if len(objects) == 0 {
		s.notice("the cluster has no SCRAM users, ACLs or quotas to print")
	} else {
		s.notice("passwords cannot be fetched; set them with kaas users set")
	}
	if s.JSON {
		return s.print(orEmpty(objects))
	}
	_, err = io.WriteString(s.Out, usersHeader+strings.Join(documents, "---\n"))
	return err
}

func (s *Session) readAccess(ctx context.Context) (source sourceAccess, err error) {
	source.acls, err = s.allACLs(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		s.notice("the cluster has no authorizer, and so no ACLs")
	} else if err != nil {
		return source, err
	}
	if source.quotas, err = s.quotasOf(ctx, nil, false); err != nil {
		return source, err
	}
	// Managed services refuse this request. It adds only users that have no rights of their own.
	described, err := s.admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		s.notice("users without ACLs and quotas are left out: %v", failure("SCRAM users", "", err, ""))
	}
	for _, d := range described.Sorted() {
		source.logins = append(source.logins, d.User)
	}
	return source, nil
}

func (a sourceAccess) resources(warn func(string, ...any)) ([]meta.Object, error) {
	plan := &accessplan.Plan{Warn: warn, Foreign: refuseForeignDenial}
	for _, name := range a.logins {
		plan.User(name)
	}
	var bindings []auth.Binding
	for _, b := range a.acls {
		bindings = append(bindings, auth.Binding{
			Resource:  auth.Resource{Type: auth.ResourceType(b.ResourceType), Name: b.ResourceName, Pattern: auth.PatternType(b.PatternType)},
			Principal: b.Principal, Host: b.Host, Operation: auth.Operation(b.Operation), Permission: auth.Permission(b.Permission),
		})
	}
	if _, err := plan.AddACLs(bindings); err != nil {
		return nil, err
	}
	rates := map[accessplan.QuotaEntity]map[string]float64{}
	for _, q := range a.quotas {
		if entity, known := q.Entity.planned(); known {
			rates[entity] = q.Values
		} else {
			warn("the quotas of %v are left out: kaas has only quotas of users, client ids and addresses", q.Entity)
		}
	}
	quotas := plan.AddQuotas(rates)
	var objects []meta.Object
	err := plan.EachUser(func(_ string, resource *meta.KafkaUser, _ *auth.User) error {
		objects = append(objects, resource)
		return nil
	})
	for _, q := range quotas {
		objects = append(objects, q.Resource)
	}
	return objects, err
}

// refuseForeignDenial is for a source whose authorizer knows groups or roles. Their members would
// keep what other ACLs allow them.
func refuseForeignDenial(b auth.Binding) error {
	if b.Permission != auth.PermissionDeny {
		return nil
	}
	return fmt.Errorf("ACL %s denies a principal that is not a User, which kaas cannot do; "+
		"replace it in Kafka with ACLs for those users first", accessplan.DescribeACL(b))
}

func (e QuotaEntity) planned() (entity accessplan.QuotaEntity, known bool) {
	parts := map[string]*accessplan.QuotaName{"user": &entity.User, "client-id": &entity.ClientID, "ip": &entity.IP}
	for kind, name := range e {
		if parts[kind] == nil {
			return entity, false
		}
		*parts[kind] = accessplan.QuotaName{Present: true, Default: name == nil, Name: *cmp.Or(name, new(""))}
	}
	return entity, true
}
