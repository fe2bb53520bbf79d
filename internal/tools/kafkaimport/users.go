package kafkaimport

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/internal/tools/kafkaimport/kraft"
	"kaas/meta"
	"kaas/quota"
)

// users are the KafkaUsers by Kafka name. As in Kafka, a credential, an ACL or a quota makes one.
type users map[string]*meta.KafkaUser

func (u users) get(name string) *meta.KafkaUser {
	if u[name] == nil {
		user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser}
		if user.Metadata.Name = meta.UserResourceName(name); user.Metadata.Name != name {
			user.Spec.UserName = name
		}
		u[name] = user
	}
	return u[name]
}

func (p *plan) addUsersAndQuotas() error {
	all := users{}
	for _, step := range []func(users) error{p.addCredentials, p.addACLs, p.addQuotas} {
		if err := step(all); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		user, err := auth.ParseUser(all[name])
		if err != nil {
			return fmt.Errorf("user %q: %w; change that in Kafka first", name, err)
		}
		var logins []string
		if user.CredentialSHA256 != nil {
			logins = append(logins, scram.MechanismSHA256)
		}
		if user.Credential != nil {
			logins = append(logins, scram.Mechanism)
		}
		details := fmt.Sprintf("credentials=%s acls=%d quotas=%d", cmp.Or(strings.Join(logins, ","), "none"), len(user.Bindings()), len(user.Quotas))
		if err := p.add(all[name], name, details); err != nil {
			return err
		}
	}
	if len(p.image.Tokens) > 0 {
		p.warn("kaas has no delegation tokens: %d of them will stop working", len(p.image.Tokens))
	}
	return nil
}

func (p *plan) addCredentials(all users) error {
	for key, c := range p.image.Credentials {
		credential := &scram.Credential{Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey, Iterations: int(c.Iterations)}
		switch key.Mechanism {
		case kraft.ScramSHA256:
			auth.SetCredentialSHA256(all.get(key.User), credential)
		case kraft.ScramSHA512:
			auth.SetCredential(all.get(key.User), credential)
		default:
			return fmt.Errorf("user %q has a credential of the unknown SCRAM mechanism %d", key.User, key.Mechanism)
		}
	}
	return nil
}

func (p *plan) addACLs(all users) error {
	var bindings []auth.Binding
	for _, acl := range p.image.ACLs {
		bindings = append(bindings, auth.Binding{
			Resource:  auth.Resource{Type: auth.ResourceType(acl.ResourceType), Name: acl.ResourceName, Pattern: auth.PatternType(acl.PatternType)},
			Principal: acl.Principal, Host: acl.Host, Operation: auth.Operation(acl.Operation), Permission: auth.Permission(acl.Permission),
		})
	}
	slices.SortFunc(bindings, func(a, b auth.Binding) int { return cmp.Compare(describeACL(a), describeACL(b)) })
	byUser := map[string][]auth.Binding{}
	for _, b := range bindings {
		name, isUser := strings.CutPrefix(b.Principal, auth.UserPrefix)
		switch {
		case !auth.Grantable(b.Resource.Type):
			p.warn("ACL %s is left out: kaas has no such resources", describeACL(b))
		case !b.Operation.Valid(), b.Permission != auth.PermissionAllow && b.Permission != auth.PermissionDeny,
			b.Resource.Pattern != auth.PatternLiteral && b.Resource.Pattern != auth.PatternPrefixed:
			return fmt.Errorf("ACL %s is not understood; delete it in Kafka first", describeACL(b))
		case strings.Contains(b.Host, "/") && b.Permission == auth.PermissionDeny:
			return fmt.Errorf("ACL %s denies a range of addresses, and kaas matches only single ones; replace it in Kafka first", describeACL(b))
		case isUser && name != "":
			if strings.Contains(b.Host, "/") {
				p.warn("ACL %s allows nothing: kaas matches only single addresses", describeACL(b))
			}
			byUser[name] = append(byUser[name], b)
		case !p.hasConfig || p.config.AllowEveryoneIfNoACLFound:
			// No client of kaas has such a principal, but the ACL may be all that closes its resource.
			return fmt.Errorf("ACL %s is not a User's and cannot be kept, which opens its resource if allow.everyone.if.no.acl.found=true; "+
				"delete it in Kafka first, or give a --config in which that key is false", describeACL(b))
		default:
			p.warn("ACL %s is left out: kaas has only principals of the type User", describeACL(b))
		}
	}
	for name, own := range byUser {
		if _, err := auth.AddBindings(all.get(name), own); err != nil {
			return fmt.Errorf("user %q: %w", name, err)
		}
	}
	if len(byUser) > 0 && p.hasConfig && !p.config.EnforcesACLs() {
		p.warn("the ACLs are kept but not enforced, because server.properties has no authorizer.class.name")
	}
	return nil
}

func describeACL(b auth.Binding) string {
	return fmt.Sprintf("(%s %q from %q to %s on %s %s %q)", b.Permission, b.Principal, b.Host, b.Operation, b.Resource.Pattern, b.Resource.Type, b.Resource.Name)
}

// addQuotas puts the quotas of a named user into its KafkaUser, and all others into KafkaQuotas.
func (p *plan) addQuotas(all users) error {
	userFields := map[string]string{
		auth.QuotaProducerByteRate: "producerMaxByteRatePerBroker", auth.QuotaConsumerByteRate: "consumerMaxByteRatePerBroker",
		auth.QuotaRequestPercentage: "requestPercentage", auth.QuotaControllerMutationRate: "controllerMutationRate",
	}
	owners := slices.SortedFunc(maps.Keys(p.image.Quotas), func(a, b kraft.QuotaEntity) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	for _, owner := range owners {
		ofUser := owner.User.Name != "" && owner == kraft.QuotaEntity{User: owner.User}
		spec, values := map[string]any{}, map[string]string{}
		for key, rate := range p.image.Quotas[owner] {
			values[key] = strconv.FormatFloat(rate, 'f', -1, 64)
			if ofUser {
				key = cmp.Or(userFields[key], key)
			}
			if spec[key] = rate; rate == math.Trunc(rate) && rate < 1<<53 {
				spec[key] = int64(rate) // without an exponent
			}
		}
		if ofUser {
			all.get(owner.User.Name).Spec.Quotas = spec
			continue
		}
		name, err := quotaName(owner)
		if err == nil {
			_, _, err = quota.ParseConfig(name, values)
		}
		if err != nil {
			p.warn("the quotas %s are left out: %v", describeValues(values), err)
			continue
		}
		resource := meta.NewKafkaConfig(meta.KindQuota, name)
		resource.Spec.Config = spec
		if err := p.add(resource, name, describeValues(values)); err != nil {
			return err
		}
	}
	return nil
}

// quotaName returns the spec.name of an entity's KafkaQuota.
func quotaName(owner kraft.QuotaEntity) (name string, err error) {
	if owner.IP.Name != "" {
		if owner.IP.Name, err = quota.CanonicalIP(owner.IP.Name); err != nil {
			return "", err
		}
	}
	var entity quota.Entity
	for into, part := range map[*quota.Name]kraft.QuotaName{&entity.User: owner.User, &entity.ClientID: owner.ClientID, &entity.IP: owner.IP} {
		if part.Present && !part.Default && part.Name == "" {
			return "", errors.New("their user or client id is empty")
		}
		if part.Present {
			*into = quota.Named(part.Name)
		}
	}
	return entity.String(), nil
}
