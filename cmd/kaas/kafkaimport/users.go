package kafkaimport

import (
	"cmp"
	"fmt"
	"strings"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/cmd/kaas/accessplan"
	"kaas/cmd/kaas/kafkaimport/kraft"
	"kaas/meta"
)

func (p *plan) addUsersAndQuotas() error {
	all := &accessplan.Plan{Warn: p.warn, Foreign: p.checkForeignACL}
	for _, step := range []func(*accessplan.Plan) error{p.addCredentials, p.addACLs, p.addQuotas} {
		if err := step(all); err != nil {
			return err
		}
	}
	if err := all.EachUser(p.addUser); err != nil {
		return err
	}
	if len(p.image.Tokens) > 0 {
		p.warn("kaas has no delegation tokens: %d of them will stop working", len(p.image.Tokens))
	}
	return nil
}

func (p *plan) addUser(name string, resource *meta.KafkaUser, user *auth.User) error {
	var logins []string
	if user.CredentialSHA256 != nil {
		logins = append(logins, scram.MechanismSHA256)
	}
	if user.Credential != nil {
		logins = append(logins, scram.Mechanism)
	}
	details := fmt.Sprintf("credentials=%s acls=%d quotas=%d", cmp.Or(strings.Join(logins, ","), "none"), len(user.Bindings()), len(user.Quotas))
	return p.add(resource, name, details)
}

func (p *plan) addCredentials(all *accessplan.Plan) error {
	for key, c := range p.image.Credentials {
		credential := &scram.Credential{Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey, Iterations: int(c.Iterations)}
		switch key.Mechanism {
		case kraft.ScramSHA256:
			auth.SetCredentialSHA256(all.User(key.User), credential)
		case kraft.ScramSHA512:
			auth.SetCredential(all.User(key.User), credential)
		default:
			return fmt.Errorf("user %q has a credential of the unknown SCRAM mechanism %d", key.User, key.Mechanism)
		}
	}
	return nil
}

func (p *plan) addACLs(all *accessplan.Plan) error {
	var bindings []auth.Binding
	for _, acl := range p.image.ACLs {
		bindings = append(bindings, auth.Binding{
			Resource:  auth.Resource{Type: auth.ResourceType(acl.ResourceType), Name: acl.ResourceName, Pattern: auth.PatternType(acl.PatternType)},
			Principal: acl.Principal, Host: acl.Host, Operation: auth.Operation(acl.Operation), Permission: auth.Permission(acl.Permission),
		})
	}
	users, err := all.AddACLs(bindings)
	if users > 0 && p.hasConfig && !p.config.EnforcesACLs() {
		p.warn("the ACLs are kept but not enforced, because server.properties has no authorizer.class.name")
	}
	return err
}

func (p *plan) checkForeignACL(b auth.Binding) error {
	if p.hasConfig && !p.config.AllowEveryoneIfNoACLFound {
		return nil
	}
	return fmt.Errorf("ACL %s is not a User's and cannot be kept, which opens its resource if allow.everyone.if.no.acl.found=true; "+
		"delete it in Kafka first, or give a --config in which that key is false", accessplan.DescribeACL(b))
}

func (p *plan) addQuotas(all *accessplan.Plan) error {
	for _, q := range all.AddQuotas(p.image.Quotas) {
		if err := p.add(q.Resource, q.Name, q.Details); err != nil {
			return err
		}
	}
	return nil
}
