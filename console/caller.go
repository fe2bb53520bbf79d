package console

import (
	"net/http"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/broker/lag"
)

// Caller is who asks for a page. Samples and the answers of other brokers are shared between
// callers, so every page filters them with the methods in this file.
type Caller struct {
	Principal, Host string
	// LoggedIn says that a password or a certificate was checked.
	LoggedIn bool
	// SeesAll says that the broker has no ACLs, and that a listener would admit the caller.
	SeesAll bool
}

// viewer is a caller with the authorizer that decides for it.
type viewer struct {
	Caller
	authorizer auth.Authorizer
}

func (v viewer) may(op auth.Operation, resource auth.ResourceType, name string) bool {
	describes := op == auth.OperationDescribe || op == auth.OperationDescribeConfigs
	return v.SeesAll && describes || v.authorizer.Authorize(v.Principal, v.Host, op, resource, name)
}

func (v viewer) seesTopic(name string) bool {
	return v.may(auth.OperationDescribe, auth.ResourceTopic, name)
}

func (v viewer) seesTopicConfig(name string) bool {
	return v.seesTopic(name) && v.may(auth.OperationDescribeConfigs, auth.ResourceTopic, name)
}

func (v viewer) seesCluster() bool {
	return v.may(auth.OperationDescribe, auth.ResourceCluster, auth.ClusterName)
}

func (v viewer) seesDenial(d denial) bool {
	return (d.Principal == v.Principal || v.seesCluster()) && v.may(auth.OperationDescribe, d.Resource, d.Name)
}

func (v viewer) seesProblem(p problem) bool {
	if p.topic != "" {
		return v.seesTopicConfig(p.topic) // the message may quote the configuration
	}
	return v.seesCluster() && v.may(auth.OperationDescribeConfigs, auth.ResourceCluster, auth.ClusterName)
}

// cause hides the text of a failure, which may name topics, files and addresses.
func (v viewer) cause(text any) any {
	if v.seesCluster() {
		return text
	}
	return "the cause needs Describe on the cluster"
}

// denies refuses the page if the caller lacks a permission. Call it before looking for the
// resource, so that the page does not tell whether that exists.
func (p *page) denies(op auth.Operation, resource auth.ResourceType, name string) bool {
	if p.may(op, resource, name) {
		return false
	}
	auth.Denied(p.authorizer, "Console", p.Principal, p.Host, op, resource, name)
	permission := map[auth.Operation]string{
		auth.OperationDescribe: "Describe", auth.OperationDescribeConfigs: "DescribeConfigs", auth.OperationRead: "Read", auth.OperationWrite: "Write", auth.OperationCreate: "Create",
	}[op]
	p.status = http.StatusForbidden
	p.notice("%s_AUTHORIZATION_FAILED: %s has no %s permission on this %s from %s.", resource, p.Principal, permission, strings.ToLower(resource.String()), p.Host)
	return true
}

// only returns a copy of rows without those that the caller does not see.
func only[R any](rows []R, sees func(R) bool) []R {
	return slices.DeleteFunc(slices.Clone(rows), func(r R) bool { return !sees(r) })
}

func (v viewer) visibleGroups(groups []groupRow) []groupRow {
	groups = only(groups, func(g groupRow) bool { return v.may(auth.OperationDescribe, auth.ResourceGroup, g.ID) })
	for i, g := range groups {
		groups[i] = v.visibleLag(g)
	}
	return groups
}

// visibleLag sums a group's lag again, over the topics that the caller sees.
func (v viewer) visibleLag(g groupRow) groupRow {
	switch {
	case v.SeesAll:
	case g.Topics == nil:
		g.Lag, g.LagSeconds = lag.Unknown, lag.Unknown
	default:
		g.lagSum = lagSum{}
		for _, t := range g.Topics {
			if v.seesTopic(t.Topic) {
				g.lagSum = g.plus(t.lagSum)
			}
		}
	}
	return g
}

func (v viewer) visibleMembers(members []Member) []Member {
	members = slices.Clone(members)
	for i, m := range members {
		members[i].Assigned = v.visiblePartitions(m.Assigned)
	}
	return members
}

func (v viewer) visiblePartitions(byTopic map[string][]int32) map[string][]int32 {
	visible := map[string][]int32{}
	for topic, partitions := range byTopic {
		if v.seesTopic(topic) {
			visible[topic] = partitions
		}
	}
	return visible
}

// visibleRates is the throughput of the topics that the caller sees.
func (v viewer) visibleRates(at *point) rates {
	if complete := at.otherTopics == (rates{}); v.SeesAll || !complete && v.seesCluster() {
		return at.total
	}
	return v.sumRates(at.topics).plus(at.otherTopics)
}

func (v viewer) sumRates(topics map[string]rates) (sum rates) {
	for topic, r := range topics {
		if v.seesTopic(topic) {
			sum = sum.plus(r)
		}
	}
	return sum
}
