package admin

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/codec"
)

// DescribeClientQuotas, key 48, v0 to v1.
//
// It returns the quotas in force: those of named users from their KafkaUsers, and those of all
// other entities from KafkaQuota resources. A strict filter excludes entities that have a part
// which the filter does not name.
//
//	v1     flexible
func (a *Admin) describeClientQuotasAPI() codec.API {
	return codec.API{
		Key: 48, Name: "DescribeClientQuotas", MinVersion: 0, MaxVersion: 1, Class: codec.Pool,
		Handle: codec.Decoded(a.describeClientQuotas), Refuse: refusing(refuseDescribeClientQuotas),
		EstimateBytes: a.estimateUsers,
		Note:          "quotas of users, client ids and IP addresses",
	}
}

const (
	quotaEntityUser     = "user"
	quotaEntityClientID = "client-id"
	quotaEntityIP       = "ip"
	quotaMatchExact     = 0
	quotaMatchDefault   = 1
	quotaMatchAnything  = 2
)

func refuseDescribeClientQuotas(_ *kmsg.DescribeClientQuotasRequest, response *kmsg.DescribeClientQuotasResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis, response.ErrorCode = throttleMs, errorCode
}

func (a *Admin) describeClientQuotas(r *codec.Request, request *kmsg.DescribeClientQuotasRequest) {
	response := request.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	if !a.allowedCluster(r, auth.OperationDescribeConfigs) {
		response.ErrorCode = kerr.ClusterAuthorizationFailed.Code // as Kafka, without a text
		r.Respond(response)
		return
	}
	problem := checkQuotaFilter(request)
	if problem != nil {
		response.ErrorCode, response.ErrorMessage = problem.code.Code, &problem.message
		r.Respond(response)
		return
	}
	response.ErrorMessage = kmsg.StringPtr("") // as Kafka
	response.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	found := a.matchingQuotas(request)
	for _, entity := range slices.SortedFunc(maps.Keys(found), compareQuotaEntities) {
		if tooLong(entity.User.Value, entity.ClientID.Value) {
			continue
		}
		entry, values := kmsg.NewDescribeClientQuotasResponseEntry(), found[entity]
		for _, entityType := range []string{quotaEntityUser, quotaEntityClientID, quotaEntityIP} {
			if name := quotaEntityPart(&entity, entityType); name.Present {
				part := kmsg.NewDescribeClientQuotasResponseEntryEntity()
				if part.Type = entityType; name.Value != "" {
					part.Name = &name.Value
				}
				entry.Entity = append(entry.Entity, part)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			value := kmsg.NewDescribeClientQuotasResponseEntryValue()
			value.Key, value.Value = key, values[key]
			entry.Values = append(entry.Values, value)
		}
		response.Entries = append(response.Entries, entry)
	}
	r.Respond(response)
}

// checkQuotaFilter makes the checks of Kafka's ClientQuotasImage.describe.
func checkQuotaFilter(request *kmsg.DescribeClientQuotasRequest) *failure {
	seen := map[string]bool{}
	for i := range request.Components {
		c := &request.Components[i]
		switch {
		case c.EntityType == "":
			return fail(kerr.InvalidRequest, "Invalid empty entity type.")
		case seen[c.EntityType]:
			return fail(kerr.InvalidRequest, "Entity type %s cannot appear more than once in the filter.", c.EntityType)
		case !slices.Contains([]string{quotaEntityUser, quotaEntityClientID, quotaEntityIP}, c.EntityType):
			return fail(kerr.UnsupportedVersion, "Unsupported entity type %s", c.EntityType)
		case c.MatchType == quotaMatchExact && c.Match == nil:
			return fail(kerr.InvalidRequest, "Request specified MATCH_TYPE_EXACT, but set match string to null.")
		case c.MatchType != quotaMatchExact && c.Match != nil:
			return fail(kerr.InvalidRequest, "Request specified a match type without a name, but set a match string.")
		case c.MatchType < quotaMatchExact || c.MatchType > quotaMatchAnything:
			return fail(kerr.InvalidRequest, "Unknown match type %d", int8(c.MatchType))
		}
		seen[c.EntityType] = true
	}
	if seen[quotaEntityIP] && len(seen) > 1 {
		return fail(kerr.InvalidRequest, "Invalid entity filter component combination, IP filter component should not be used with user or clientId filter component.")
	}
	return nil
}

// QuotasInForce returns the quotas of all entities, without asking the authorizer.
func (a *Admin) QuotasInForce() map[quota.Entity]map[string]float64 {
	return a.matchingQuotas(&kmsg.DescribeClientQuotasRequest{})
}

func (a *Admin) matchingQuotas(request *kmsg.DescribeClientQuotasRequest) map[quota.Entity]map[string]float64 {
	if a.Quotas == nil {
		return nil
	}
	found := map[quota.Entity]map[string]float64{}
	for entity, values := range a.Quotas.Entities() {
		if entity, ok := matchQuotaEntity(request, entity); ok {
			found[entity] = values
		}
	}
	users := a.Quotas.Overridden()
	for _, account := range a.Users.Accounts() {
		if len(account.QuotasInForce()) > 0 {
			users = append(users, account.Name)
		}
	}
	for _, user := range users {
		if entity, ok := matchQuotaEntity(request, quota.Entity{User: quota.Named(user)}); ok {
			found[entity] = a.Quotas.Effective(user)
		}
	}
	maps.DeleteFunc(found, func(_ quota.Entity, values map[string]float64) bool { return len(values) == 0 })
	return found
}

// matchQuotaEntity applies a checked filter. An address comes back in the filter's spelling, under
// which the client looks for it in the response.
func matchQuotaEntity(request *kmsg.DescribeClientQuotasRequest, entity quota.Entity) (quota.Entity, bool) {
	unmatched := entity
	for _, c := range request.Components {
		name := quotaEntityPart(&entity, c.EntityType)
		if c.EntityType == quotaEntityIP && c.MatchType == quotaMatchExact {
			if ip, err := quota.CanonicalIP(*c.Match); err == nil && ip == name.Value {
				name.Value = *c.Match
			}
		}
		switch {
		case !name.Present,
			c.MatchType == quotaMatchDefault && name.Value != "",
			c.MatchType == quotaMatchExact && (name.Value == "" || name.Value != *c.Match):
			return entity, false
		}
		*quotaEntityPart(&unmatched, c.EntityType) = quota.Name{}
	}
	return entity, !request.Strict || unmatched == quota.Entity{}
}

func compareQuotaEntities(a, b quota.Entity) int { return cmp.Compare(a.String(), b.String()) }
