package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/meta"
)

// DeleteAcls, key 31, v0 to v3.
//
// One update for each KafkaUser of which a filter matches something. Entries that
// match in some operations keep the others. The answer lists what was removed, by
// filter, and comes when that is in force. In dev mode: success, nothing matches.
//
//	v0     literal patterns
//	v1     pattern types (KIP-290)
//	v2     flexible
//	v3     user resource type: refused, or no match with admin.compatibility=kafka
func (a *Admin) deleteACLsAPI() codec.API {
	return codec.API{
		Key: 31, Name: "DeleteAcls", MinVersion: 0, MaxVersion: 3, Class: codec.Pool,
		Handle: codec.Decoded(a.deleteACLs), Refuse: codec.DecodedRefusal(refuseDeleteACLs),
		EstimateBytes: a.estimateBindings,
		Note:          "removes from spec.authorization.acls",
	}
}

func refuseDeleteACLs(r *codec.Request, request *kmsg.DeleteACLsRequest, errorCode int16, throttleMs int32) {
	failAllFilters(r, request, &failure{code: kerr.TypedErrorForCode(errorCode)}, throttleMs)
}

func failAllFilters(r *codec.Request, request *kmsg.DeleteACLsRequest, problem *failure, throttleMs int32) {
	response := request.ResponseKind().(*kmsg.DeleteACLsResponse)
	response.ThrottleMillis = throttleMs
	for range request.Filters {
		result := kmsg.NewDeleteACLsResponseResult()
		result.ErrorCode, result.ErrorMessage = problem.code.Code, &problem.message
		response.Results = append(response.Results, result)
	}
	r.Respond(response)
}

// removal is one ACL that a filter matched, and what became of it.
type removal struct {
	auth.Binding
	problem *failure
}

func (a *Admin) deleteACLs(r *codec.Request, request *kmsg.DeleteACLsRequest) {
	if problem := a.aclsDenied(r, auth.OperationAlter); problem != nil {
		failAllFilters(r, request, problem, 0)
		return
	}
	if len(request.Filters) > limits.ACLFiltersPerRequest {
		failAllFilters(r, request, fail(kerr.InvalidRequest, "At most %d filters are allowed in one request.", limits.ACLFiltersPerRequest), 0)
		return
	}
	response := request.ResponseKind().(*kmsg.DeleteACLsResponse)
	response.Results = make([]kmsg.DeleteACLsResponseResult, len(request.Filters))
	filters := make([]*auth.Filter, len(request.Filters))
	for i := range request.Filters {
		f := &request.Filters[i]
		response.Results[i] = kmsg.NewDeleteACLsResponseResult()
		var problem *failure
		filters[i], problem = a.filterOf(r.Version, f.ResourceType, f.ResourceName, f.ResourcePatternType, f.Principal, f.Host, f.Operation, f.PermissionType)
		if problem != nil {
			response.Results[i].ErrorCode, response.Results[i].ErrorMessage = problem.code.Code, &problem.message
		}
	}
	matches, ok := a.matchFilters(r, filters)
	if !ok {
		r.Respond(response)
		return
	}
	names := make(map[string]bool, len(matches)) // much faster to look up than a binding
	for b := range matches {
		names[b.Resource.Name] = true
	}
	removed := a.removeMatching(r, func(b *auth.Binding) bool { return names[b.Resource.Name] && matches[*b] != nil })
	for j := range removed {
		acl := matchingACL(&removed[j])
		if removed[j].problem == nil {
			a.Logger.Info("a request deleted an ACL", "of", acl.Principal, "from", acl.Host, "permission", acl.PermissionType.String(),
				"operation", acl.Operation.String(), "resourceType", acl.ResourceType.String(), "resource", acl.ResourceName, r.Caller())
		}
		if bindingTooLong(&removed[j].Binding) {
			continue
		}
		for _, i := range matches[removed[j].Binding] {
			response.Results[i].MatchingACLs = append(response.Results[i].MatchingACLs, acl)
		}
	}
	r.Respond(response)
}

// matchFilters returns, for each ACL in force that matches, the indexes of its filters. The answer
// lists an ACL once for each of them, so its memory is reserved here, before anything is deleted.
// False: there is not enough.
func (a *Admin) matchFilters(r *codec.Request, filters []*auth.Filter) (map[auth.Binding][]int32, bool) {
	matches := map[auth.Binding][]int32{}
	matchesAny := func(b *auth.Binding) bool {
		return slices.ContainsFunc(filters, func(f *auth.Filter) bool { return f != nil && f.Matches(b) })
	}
	for _, account := range a.Users.Accounts() {
		for _, b := range account.Matching(matchesAny) {
			var indexes []int32
			for i, f := range filters {
				if f != nil && f.Matches(&b) {
					indexes = append(indexes, int32(i))
				}
			}
			if !r.ReserveAnswerBytes(int64(len(indexes)) * int64(matchingACLBytes+len(b.Resource.Name)+len(b.Principal)+len(b.Host))) {
				return nil, false
			}
			matches[b] = indexes
		}
	}
	return matches, true
}

// matchingACLBytes is one ACL of an answer without its strings, in memory and encoded.
const matchingACLBytes = 160

func (a *Admin) removeMatching(r *codec.Request, matches func(*auth.Binding) bool) []removal {
	var edits []*change.Edit
	// removed has the ACLs in force that match, until an edit has found those of the resource.
	removed := map[string][]auth.Binding{}
	for _, account := range a.Users.Accounts() {
		matched := account.Matching(matches)
		if len(matched) == 0 {
			continue
		}
		removed[account.Name] = matched
		edits = append(edits, a.userEdit(account.Name, func(resource *meta.KafkaUser) (bool, error) {
			found, err := auth.RemoveBindings(resource, account.User, matches)
			if err != nil {
				return false, fail(kerr.InvalidRequest, "KafkaUser %s is not in effect: %s", resource.Metadata.Name, err)
			}
			removed[account.Name] = found
			return len(found) > 0, nil
		}))
	}
	a.write(r, edits...)
	var out []removal
	for _, edit := range edits {
		problem := a.userFailure(edit.Name, edit.Err, kerr.InvalidRequest)
		seen := map[auth.Binding]bool{} // the same ACL may be written twice
		for _, b := range removed[edit.Name] {
			if !seen[b] {
				seen[b] = true
				out = append(out, removal{b, problem})
			}
		}
	}
	return out
}

func matchingACL(r *removal) kmsg.DeleteACLsResponseResultMatchingACL {
	acl := kmsg.NewDeleteACLsResponseResultMatchingACL()
	if r.problem != nil {
		acl.ErrorCode, acl.ErrorMessage = r.problem.code.Code, &r.problem.message
	}
	acl.ResourceType, acl.ResourceName = kmsg.ACLResourceType(r.Resource.Type), r.Resource.Name
	acl.ResourcePatternType = kmsg.ACLResourcePatternType(r.Resource.Pattern)
	acl.Principal, acl.Host = r.Principal, r.Host
	acl.Operation, acl.PermissionType = kmsg.ACLOperation(r.Operation), kmsg.ACLPermissionType(r.Permission)
	return acl
}
