package config

import (
	"slices"
	"strings"
)

// StandardAuthorizer is the class name of Kafka's authorizer, whose decisions
// kaas makes itself.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// zooKeeperAuthorizers are the predecessors of StandardAuthorizer, which decide as it does.
var zooKeeperAuthorizers = []string{"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"}

const mechanismsKey = "sasl.enabled.mechanisms"

// saslPlaintext is the security protocol of listeners that authenticate.
const saslPlaintext = "SASL_PLAINTEXT"

// mechanisms that can be enabled.
var mechanisms = []string{"SCRAM-SHA-512"}

func mechanismsBuilt(parsed any) bool {
	for _, name := range parsed.([]string) {
		if !slices.Contains(mechanisms, name) {
			return false
		}
	}
	return true
}

func authorizerBuilt(parsed any) bool {
	name := parsed.(string)
	return name == "" || name == StandardAuthorizer || slices.Contains(zooKeeperAuthorizers, name)
}

func principalsWellFormed(parsed any) bool {
	for _, principal := range splitPrincipals(parsed.(string)) {
		if kind, name, ok := strings.Cut(principal, ":"); !ok || kind == "" || name == "" {
			return false
		}
	}
	return true
}

// splitPrincipals splits at semicolons, since names may have commas.
func splitPrincipals(value string) []string {
	var out []string
	for part := range strings.SplitSeq(value, ";") {
		if part = strings.TrimSpace(part); part != "" {
			out = append(out, part)
		}
	}
	return out
}

// SuperUserList is super.users as principals ("User:alice").
func (b *Broker) SuperUserList() []string { return splitPrincipals(b.SuperUsers) }

// EnforcesACLs says whether an authorizer is configured.
func (b *Broker) EnforcesACLs() bool { return b.AuthorizerClassName != "" }

// Authenticates says whether clients of the listener log in by SASL.
func (l *Listener) Authenticates() bool { return l.Protocol == saslPlaintext }

// Authenticates says whether a listener does.
func (b *Broker) Authenticates() bool {
	return slices.ContainsFunc(b.Listeners, func(l Listener) bool { return l.Authenticates() })
}

// fillMechanisms checks the SASL mechanisms of every listener that authenticates. They come from
// listener.name.<listener>.sasl.enabled.mechanisms, else from sasl.enabled.mechanisms.
func (b *Broker) fillMechanisms(in *input) error {
	row := BrokerKey(mechanismsKey)
	global, ok := in.values[mechanismsKey]
	if !ok {
		global = row.Default
	}
	for _, l := range b.Listeners {
		if !l.Authenticates() {
			continue
		}
		key, value := mechanismsKey, global
		for _, name := range in.keys() {
			if owner, rest := b.listenerOf(name); owner != nil && owner.Name == l.Name && rest == mechanismsKey {
				key, value, in.applied[name] = name, in.values[name], true
			}
		}
		if value == "" {
			return &ValueError{Key: key, Value: "", Allowed: "at least one mechanism, because a listener has SASL_PLAINTEXT"}
		}
		if row.Validate(value) != nil {
			return &ValueError{Key: key, Value: value, Allowed: row.Allowed()}
		}
		b.SaslEnabledMechanisms = splitList(value) // the same for all while one mechanism is built
	}
	// Who enables mechanisms expects logins somewhere. GSSAPI is Kafka's default, and asks for nothing.
	if !b.Authenticates() && !b.controllerAuthenticates() && global != row.KafkaDefault && row.Validate(global) != nil {
		return &ValueError{Key: mechanismsKey, Value: global, Allowed: row.Allowed(),
			Why: "no listener has SASL_PLAINTEXT either, so nobody would have to log in; remove the key if that is meant"}
	}
	return nil
}

func (b *Broker) controllerAuthenticates() bool {
	return slices.ContainsFunc(b.controllerNames(), func(name string) bool { return strings.HasPrefix(b.protocolOf[name], "SASL_") })
}

// listenerOf splits listener.name.<listener>.<rest>. The listener is nil if the key has another
// form or its listener is not served. A variable cannot tell "_", "-" and "." apart in the name
// of a listener, so they count as the same.
func (b *Broker) listenerOf(key string) (listener *Listener, rest string) {
	key, ok := strings.CutPrefix(normalKey(key), "listener.name.")
	if !ok {
		return nil, ""
	}
	// The longest name wins: PLAINTEXT_HOST is not PLAINTEXT, served or not.
	longest := ""
	for name := range b.protocolOf {
		if after, ok := strings.CutPrefix(key, normalKey(name)+"."); ok && len(name) > len(longest) {
			longest, rest = name, after
		}
	}
	if i := slices.IndexFunc(b.Listeners, func(l Listener) bool { return l.Name == longest }); i >= 0 {
		return &b.Listeners[i], rest
	}
	return nil, ""
}

// securityWarnings are about settings that look like protection and are none.
func (b *Broker) securityWarnings() []Warning {
	if b.EnforcesACLs() || b.SuperUsers == "" && !b.Authenticates() {
		return nil
	}
	keys := []string{"authorizer.class.name"}
	if b.SuperUsers != "" {
		keys = append(keys, "super.users")
	}
	return []Warning{{keys, "authorizer.class.name is not set: ACLs are not enforced, everybody who can connect may do everything (" + StandardAuthorizer + " enforces them)"}}
}
