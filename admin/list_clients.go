package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/broker/traffic"
	"kaas/codec"
)

// listClients serves extension.ListClients. Without Describe on the cluster, a caller sees only the
// clients of its own principal.
func (a *Admin) listClients(r *codec.Request, question []byte) (any, *failure) {
	var query traffic.Query
	if refusal := decodeStrictly(question, &query); refusal != nil {
		return nil, refusal
	}
	if query.Topic != "" && !a.allowed(r, auth.OperationDescribe, auth.ResourceTopic, query.Topic) {
		return nil, fail(kerr.TopicAuthorizationFailed, "listing the clients of the topic %.249q needs Describe on it", query.Topic)
	}
	if a.Clients == nil {
		return nil, fail(kerr.UnsupportedVersion, "this process does not count its clients")
	}
	return a.Clients(query, traffic.Viewer{
		Principal: r.Session.Principal,
		All:       a.visible(r, auth.OperationDescribe, auth.ResourceCluster, auth.ClusterName),
	}), nil
}
