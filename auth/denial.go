package auth

// Denial is a question that the authorizer answered with no, and that a request
// depended on: the request, or the part of it that names the resource, is refused.
// What is merely left out of a list is none (Kafka's Action.logIfDenied).
type Denial struct {
	Request         string // Kafka's name of its API
	Principal, Host string
	Operation       Operation
	Resource        ResourceType
	Name            string
}

// Denied tells the authorizer, and returns false: it stands behind the
// || of a question, so that an allowance costs nothing.
func Denied(a Authorizer, request, principal, host string, op Operation, resource ResourceType, name string) bool {
	a.Denied(Denial{request, principal, host, op, resource, name})
	return false
}

// OnDenial adds a listener. It must be called before the authorizer is used.
func (a *StandardAuthorizer) OnDenial(listener func(Denial)) {
	a.listeners = append(a.listeners, listener)
}

// Denied implements Authorizer.
func (a *StandardAuthorizer) Denied(d Denial) {
	for _, listener := range a.listeners {
		listener(d)
	}
}

// kafkaTypeNames are the names in Kafka's audit lines (ResourceType.TOPIC is Topic).
var kafkaTypeNames = map[ResourceType]string{
	ResourceTopic: "Topic", ResourceGroup: "Group", ResourceCluster: "Cluster", ResourceTransactionalID: "TransactionalId",
}

// Pattern is the resource as Kafka's audit line has it: Topic:LITERAL:orders.
func (d Denial) Pattern() string {
	return kafkaTypeNames[d.Resource] + ":" + PatternLiteral.String() + ":" + d.Name
}
