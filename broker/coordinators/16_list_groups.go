package coordinators

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
)

// ListGroups (key 16), v0 to v5. Kafka: GroupCoordinatorService.listGroups.
//
//   - All groups whose coordinator is this broker, by name, to whom Cluster Describe
//     is granted; else those with Group Describe.
//   - v4: states, and a filter by them (KIP-518); v5: types, and a filter (KIP-848).
//     Filters compare without case; what nobody knows matches nothing.
//   - While a shard is loading, the reply is COORDINATOR_LOAD_IN_PROGRESS: half a list
//     would look like deleted groups.
func (c *Coordinators) listGroupsAPI() codec.API {
	return codec.API{
		Key: 16, Name: "ListGroups", MinVersion: 0, MaxVersion: 5, Class: codec.TwoPhase, Handle: codec.Decoded(c.listGroups),
		Refuse: refuseRead(func(code int16) kmsg.Response {
			response := kmsg.NewPtrListGroupsResponse()
			response.ErrorCode = code
			return response
		}),
	}
}

func (c *Coordinators) listGroups(r *codec.Request, request *kmsg.ListGroupsRequest) {
	session := *r.Session // read here, on the loop that owns it
	listShards(r, c.groups, func(m *group.Machine, t *coord.Turn, done func([]kmsg.ListGroupsResponseGroup, error)) {
		m.ListGroups(t, request.StatesFilter, request.TypesFilter, done)
	}, func(groups []kmsg.ListGroupsResponseGroup, code int16) {
		response := kmsg.NewPtrListGroupsResponse()
		response.ErrorCode, response.Groups = code, c.visibleGroups(&session, groups)
		slices.SortFunc(response.Groups, func(a, b kmsg.ListGroupsResponseGroup) int { return cmp.Compare(a.Group, b.Group) })
		r.Respond(response)
	})
}

// visibleGroups leaves out what the client may not know of.
func (c *Coordinators) visibleGroups(s *codec.Session, groups []kmsg.ListGroupsResponseGroup) []kmsg.ListGroupsResponseGroup {
	if c.authorizer.Authorize(s.Principal, s.RemoteHost, auth.OperationDescribe, auth.ResourceCluster, auth.ClusterName) {
		return groups
	}
	return slices.DeleteFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool {
		return !c.authorizer.Authorize(s.Principal, s.RemoteHost, auth.OperationDescribe, auth.ResourceGroup, g.Group)
	})
}
