package group

import (
	"slices"
	"strings"

	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// typeClassic is the group type in ListGroups v5.
const typeClassic = "classic"

// describeNamesUnknownGroup: from v6 on an unknown group is an error (KIP-1043);
// before, it is a dead group without one.
const describeNamesUnknownGroup = 6

// DescribeGroup shows one group. Authorised operations are left to the handler.
func (m *Machine) DescribeGroup(t *coord.Turn, id string, version int16, done func(*kmsg.DescribeGroupsResponseGroup)) {
	r := kmsg.NewDescribeGroupsResponseGroup()
	r.Group = id
	if g, ok := lookup[*classicGroup](m, id); ok {
		r.State, r.ProtocolType = g.state.String(), g.protocolType
		if g.state == stateStable {
			r.Protocol = g.protocol
		}
		for _, mem := range g.ordered() {
			r.Members = append(r.Members, g.describeMember(mem))
		}
	} else {
		r.State = stateDead.String()
		if version >= describeNamesUnknownGroup {
			r.ErrorCode, r.ErrorMessage = codeGroupIDNotFound, m.notOfType(id, typeClassic)
		}
	}
	reply(t, done, &r, func(code int16) *kmsg.DescribeGroupsResponseGroup {
		failed := kmsg.NewDescribeGroupsResponseGroup()
		failed.Group, failed.ErrorCode = id, code
		return &failed
	})
}

// notOfType is the message of a describe request for which lookup has failed.
func (m *Machine) notOfType(id, groupType string) *string {
	if m.groups[id] == nil {
		return kmsg.StringPtr("Group " + id + " not found.")
	}
	return kmsg.StringPtr("Group " + id + " is not a " + groupType + " group.")
}

// describeMember shows the metadata while there is a chosen protocol, in Stable,
// and the assignment that the member was told last, also while the group prepares
// another. Neither is ever null.
func (g *classicGroup) describeMember(mem *member) kmsg.DescribeGroupsResponseGroupMember {
	r := kmsg.DescribeGroupsResponseGroupMember{
		MemberID: mem.id, InstanceID: mem.instance(), ClientID: mem.client.ID, ClientHost: mem.client.Host,
		ProtocolMetadata: []byte{}, MemberAssignment: mem.assignment,
	}
	if g.state == stateStable {
		r.ProtocolMetadata = mem.metadata(g.protocol)
	}
	return r
}

// ListGroups lists the shard's groups in no order; empty filters let everything through. The
// filters compare without case, as Kafka does.
func (m *Machine) ListGroups(t *coord.Turn, states, types []string, done func([]kmsg.ListGroupsResponseGroup, error)) {
	var list []kmsg.ListGroupsResponseGroup
	wantsState, wantsType := newFilter(states), newFilter(types)
	if len(states)+len(types) == 0 {
		list = slices.Grow(list, len(m.groups))
	}
	for id, g := range m.groups {
		if s := g.membership.summary(); wantsType(s.groupType) && wantsState(s.state) {
			list = append(list, kmsg.ListGroupsResponseGroup{Group: id, ProtocolType: s.protocolType, GroupState: s.state, GroupType: s.groupType})
		}
	}
	if !t.Admit(list) {
		done(nil, coord.ErrOverloaded)
		return
	}
	t.Reply(func(err error) { done(list, err) })
}

// newFilter searches the list once for each value, not once for each group: it may be long.
func newFilter(filter []string) func(value string) bool {
	if len(filter) == 0 {
		return func(string) bool { return true }
	}
	decided := map[string]bool{}
	return func(value string) bool {
		wanted, ok := decided[value]
		if !ok {
			wanted = passes(filter, value)
			decided[value] = wanted
		}
		return wanted
	}
}

func passes(filter []string, value string) bool {
	if value == "NotReady" {
		value = "not_ready" // the only spelling that Kafka's filter matches
	}
	return slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, value) })
}
