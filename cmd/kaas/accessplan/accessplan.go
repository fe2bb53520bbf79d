// Package accessplan turns the ACLs and quotas of a Kafka cluster into KafkaUsers and KafkaQuotas,
// for kaas import kafka and kaas mirror users.
//
// It never widens access. An ACL that kaas cannot express is left out with a warning if that only
// takes rights away, and is an error otherwise.
package accessplan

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
	"kaas/auth/quota"
	"kaas/meta"
)

// Plan collects the KafkaUsers. As in Kafka, a credential, an ACL or a quota makes one.
type Plan struct {
	// Warn is told what is left out.
	Warn func(format string, arguments ...any)
	// Foreign decides about an ACL whose principal is not of the type User. kaas has no such client,
	// but the ACL may be all that closes its resource. Without an error, the ACL is left out.
	Foreign func(auth.Binding) error

	users map[string]*meta.KafkaUser
}

// User returns the resource of a Kafka user, and adds it if it is new.
func (p *Plan) User(name string) *meta.KafkaUser {
	if p.users == nil {
		p.users = map[string]*meta.KafkaUser{}
	}
	if p.users[name] == nil {
		user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser}
		user.Metadata.Name = meta.UserResourceName(name)
		if user.Metadata.Name != name {
			user.Spec.UserName = name
		}
		p.users[name] = user
	}
	return p.users[name]
}

// EachUser visits the users in the order of their names, after a check that a broker accepts them.
func (p *Plan) EachUser(visit func(name string, resource *meta.KafkaUser, parsed *auth.User) error) error {
	for _, name := range slices.Sorted(maps.Keys(p.users)) {
		parsed, err := auth.ParseUser(p.users[name])
		if err != nil {
			return fmt.Errorf("user %q: %w; change that in Kafka first", name, err)
		}
		if err := visit(name, p.users[name], parsed); err != nil {
			return err
		}
	}
	return nil
}

// AddACLs returns how many users got some. Its error names every ACL that is in the way.
func (p *Plan) AddACLs(bindings []auth.Binding) (users int, err error) {
	slices.SortFunc(bindings, func(a, b auth.Binding) int { return cmp.Compare(DescribeACL(a), DescribeACL(b)) })
	byUser := map[string][]auth.Binding{}
	var refusals []string
	for _, b := range bindings {
		name, err := p.ownerOf(b)
		if err != nil {
			refusals = append(refusals, err.Error())
		} else if name != "" {
			byUser[name] = append(byUser[name], b)
		}
	}
	if len(refusals) > 0 {
		return 0, errors.New(strings.Join(refusals, "; "))
	}
	for name, own := range byUser {
		if _, err := auth.AddBindings(p.User(name), nil, own); err != nil {
			return 0, fmt.Errorf("user %q: %w", name, err)
		}
	}
	return len(byUser), nil
}

// ownerOf returns the user whose resource gets the ACL, or "" if it is left out.
func (p *Plan) ownerOf(b auth.Binding) (string, error) {
	name, isUser := strings.CutPrefix(b.Principal, auth.UserPrefix)
	switch {
	case !auth.Grantable(b.Resource.Type):
		p.Warn("ACL %s is left out: kaas has no such resources", DescribeACL(b))
		return "", nil
	case !b.Operation.Valid(), b.Permission != auth.PermissionAllow && b.Permission != auth.PermissionDeny,
		b.Resource.Pattern != auth.PatternLiteral && b.Resource.Pattern != auth.PatternPrefixed:
		return "", fmt.Errorf("ACL %s is not understood; delete it in Kafka first", DescribeACL(b))
	case isUser && name != "":
		err := auth.CheckHost(b.Host)
		if errors.Is(err, auth.ErrMalformedSubnet) {
			return "", fmt.Errorf("ACL %s must be replaced in Kafka first: %w", DescribeACL(b), err)
		}
		if err != nil {
			p.Warn("ACL %s is kept, but its %v", DescribeACL(b), err)
		}
		return name, nil
	}
	if err := p.Foreign(b); err != nil {
		return "", err
	}
	p.Warn("ACL %s is left out: kaas has only principals of the type User", DescribeACL(b))
	return "", nil
}

// DescribeACL is how messages show an ACL.
func DescribeACL(b auth.Binding) string {
	return fmt.Sprintf("(%s %q from %q to %s on %s %s %q)", b.Permission, b.Principal, b.Host, b.Operation, b.Resource.Pattern, b.Resource.Type, b.Resource.Name)
}

// QuotaEntity is what has client quotas.
type QuotaEntity struct{ User, ClientID, IP QuotaName }

// QuotaName is one part of a QuotaEntity.
type QuotaName struct {
	Present, Default bool
	Name             string
}

// Quota is a KafkaQuota with its spec.name and its values as text.
type Quota struct {
	Resource      *meta.KafkaConfig
	Name, Details string
}

// UserQuotas returns the quotas of one user as spec.quotas.
func UserQuotas(rates map[string]float64) map[string]any {
	fields := map[string]string{
		quota.ProducerByteRate: "producerMaxByteRatePerBroker", quota.ConsumerByteRate: "consumerMaxByteRatePerBroker",
		quota.RequestPercentage: "requestPercentage", quota.ControllerMutationRate: "controllerMutationRate",
	}
	spec := map[string]any{}
	for key, rate := range rates {
		spec[cmp.Or(fields[key], key)] = specRate(rate)
	}
	return spec
}

func specRate(rate float64) any {
	if rate == math.Trunc(rate) && rate < 1<<53 {
		return int64(rate) // without an exponent
	}
	return rate
}

// AddQuotas puts the quotas of a named user into its KafkaUser, and returns the others.
func (p *Plan) AddQuotas(quotas map[QuotaEntity]map[string]float64) []Quota {
	var others []Quota
	owners := slices.SortedFunc(maps.Keys(quotas), func(a, b QuotaEntity) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	for _, owner := range owners {
		if owner.User.Name != "" && owner == (QuotaEntity{User: owner.User}) {
			p.User(owner.User.Name).Spec.Quotas = UserQuotas(quotas[owner])
			continue
		}
		spec, values := map[string]any{}, map[string]string{}
		var details []string
		for _, key := range slices.Sorted(maps.Keys(quotas[owner])) {
			rate := quotas[owner][key]
			values[key] = strconv.FormatFloat(rate, 'f', -1, 64)
			details = append(details, fmt.Sprintf("%s=%q", key, values[key]))
			spec[key] = specRate(rate)
		}
		name, err := quotaName(owner)
		if err == nil {
			_, _, err = quota.ParseConfig(name, values)
		}
		if err != nil {
			p.Warn("the quotas %s are left out: %v", strings.Join(details, " "), err)
			continue
		}
		resource := meta.NewKafkaConfig(meta.KindQuota, name)
		resource.Spec.Config = spec
		others = append(others, Quota{resource, name, strings.Join(details, " ")})
	}
	return others
}

// quotaName returns the spec.name of an entity's KafkaQuota.
func quotaName(owner QuotaEntity) (name string, err error) {
	if owner.IP.Name != "" {
		if owner.IP.Name, err = quota.CanonicalIP(owner.IP.Name); err != nil {
			return "", err
		}
	}
	var entity quota.Entity
	for into, part := range map[*quota.Name]QuotaName{&entity.User: owner.User, &entity.ClientID: owner.ClientID, &entity.IP: owner.IP} {
		if part.Present && !part.Default && part.Name == "" {
			return "", errors.New("their user or client id is empty")
		}
		if part.Present {
			*into = quota.Named(part.Name)
		}
	}
	return entity.String(), nil
}
