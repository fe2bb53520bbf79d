package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/meta/jaas"
)

// StandardAuthorizer is the class name of Kafka's authorizer, whose decisions
// kaas makes itself.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// zooKeeperAuthorizers are the predecessors of StandardAuthorizer, which decide as it does.
var zooKeeperAuthorizers = []string{"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"}

const mechanismsKey = "sasl.enabled.mechanisms"

// mechanisms that can be enabled.
var mechanisms = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"}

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
func (l *Listener) Authenticates() bool { return strings.HasPrefix(l.Protocol, "SASL_") }

// Encrypts says whether the listener is served with TLS.
func (l *Listener) Encrypts() bool { return strings.HasSuffix(l.Protocol, "SSL") }

// Encrypts says whether a listener does.
func (b *Broker) Encrypts() bool {
	return slices.ContainsFunc(b.Listeners, func(l Listener) bool { return l.Encrypts() })
}

// Authenticates says whether a listener does.
func (b *Broker) Authenticates() bool {
	return slices.ContainsFunc(b.Listeners, func(l Listener) bool { return l.Authenticates() })
}

// EnablesMechanism says whether a SASL listener has the mechanism at this moment.
func (b *Broker) EnablesMechanism(name string) bool {
	return slices.ContainsFunc(b.Listeners, func(l Listener) bool {
		return l.Authenticates() && slices.Contains(b.ForListener(l.Name).List(mechanismsKey), name)
	})
}

// isTLSOrSASLKey says whether a key with a row matters only to listeners with TLS or SASL.
func isTLSOrSASLKey(name string) bool {
	return strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.") && name != "sasl.server.max.receive.size"
}

// uses says whether the listener reads a key with a row.
func (l *Listener) uses(key string) bool {
	switch {
	case strings.HasPrefix(key, "ssl."):
		return l.Encrypts()
	case perMechanism(key):
		return l.Authenticates()
	}
	return true
}

// uses says whether a listener, or any if the name is "", reads a key with a row.
func (b *Broker) uses(listener, key string) bool {
	if b.HTTPTLSEnable && strings.HasPrefix(key, "ssl.") && (listener == "" || strings.EqualFold(listener, HTTPListener)) {
		return true
	}
	if listener == "" && strings.HasPrefix(key, "ssl.") && b.encryptsSchemas() {
		return true
	}
	return slices.ContainsFunc(b.Listeners, func(l Listener) bool { return (listener == "" || l.Name == listener) && l.uses(key) })
}

// takeListenerKeys checks and stores the TLS and SASL keys, and the keys with the prefix of a
// listener. A bad value is an error only if a listener would read it.
func (b *Broker) takeListenerKeys(in *input) error {
	spelling := map[string]string{}
	// A listener's key has several spellings. Of those too, what comes later wins.
	for _, name := range slices.SortedFunc(maps.Keys(in.values), func(x, y string) int { return in.order[x] - in.order[y] }) {
		k, value := BrokerKey(name), in.values[name]
		o, isOverride := b.overrideOf(name)
		switch {
		case isOverride && b.uses(o.listener, o.row.Name):
			k, in.applied[name] = o.key(), true
		case k == nil || !isTLSOrSASLKey(name):
			continue
		}
		if err := cmp.Or(in.unresolved[name], k.Validate(value)); err != nil {
			if k.Standing == NoEffect || !isOverride && (name == mechanismsKey || !b.uses("", name)) {
				continue // fillMechanisms knows whether a listener needs the broker's mechanisms
			}
			in.alias(k.Name, name)
			return err
		}
		if other, twice := spelling[k.Name]; twice && in.values[other] != value && strings.HasPrefix(in.origins[other], "KAFKA_") && strings.HasPrefix(in.origins[name], "KAFKA_") {
			return fmt.Errorf("configuration %s and %s set the same key to different values; remove one of them", in.describe(other), in.describe(name))
		}
		b.set[k.Name], spelling[k.Name] = value, name
	}
	for name, written := range spelling {
		in.alias(name, written)
	}
	return nil
}

// fillMechanisms checks the SASL mechanisms of every listener that authenticates. They come from
// listener.name.<listener>.sasl.enabled.mechanisms, else from sasl.enabled.mechanisms.
func (b *Broker) fillMechanisms(in *input) error {
	row := BrokerKey(mechanismsKey)
	global, ok := in.values[mechanismsKey]
	if !ok {
		global = row.Default
	}
	globalErr := cmp.Or(in.unresolved[mechanismsKey], row.Validate(global))
	var enabled []string
	for _, l := range b.Listeners {
		if !l.Authenticates() {
			continue
		}
		c := b.ForListener(l.Name)
		if !c.Overrides(mechanismsKey) && globalErr != nil {
			return globalErr
		}
		if err := checkMechanisms(&l, c); err != nil {
			return err
		}
		for _, mechanism := range c.List(mechanismsKey) {
			if !slices.Contains(enabled, mechanism) {
				enabled = append(enabled, mechanism)
			}
		}
	}
	if b.Authenticates() {
		b.SaslEnabledMechanisms = enabled
		return nil
	}
	// Who enables mechanisms expects logins somewhere. The defaults of Kafka and kaas ask for nothing.
	if !b.controllerAuthenticates() && global != row.KafkaDefault && global != row.Default && global != "" {
		return cmp.Or(in.unresolved[mechanismsKey], error(&ValueError{Key: mechanismsKey, Value: global, Allowed: "not to set it",
			Why: "no listener has SASL_PLAINTEXT or SASL_SSL, so nobody would have to log in; remove the key if that is meant"}))
	}
	return nil
}

// callbackHandlers are Kafka's classes whose work kaas does, by mechanism.
var callbackHandlers = map[string][]string{
	"PLAIN":         {securityPackage + "plain.internals.PlainServerCallbackHandler"},
	"SCRAM-SHA-256": {securityPackage + "scram.internals.ScramServerCallbackHandler"},
	"SCRAM-SHA-512": {securityPackage + "scram.internals.ScramServerCallbackHandler"},
	"OAUTHBEARER": {securityPackage + "oauthbearer.OAuthBearerValidatorCallbackHandler",
		securityPackage + "oauthbearer.secured.OAuthBearerValidatorCallbackHandler"},
}

// checkMechanisms refuses the settings of a SASL listener that ask for checks which kaas cannot make.
func checkMechanisms(l *Listener, c ListenerConfig) error {
	if len(c.List(mechanismsKey)) == 0 {
		return &ValueError{Key: c.KeyName(mechanismsKey), Allowed: "at least one mechanism, because a listener has " + l.Protocol}
	}
	for _, mechanism := range c.List(mechanismsKey) {
		m := c.ForMechanism(mechanism)
		if class := m.Get(callbackHandlerKey); class != "" && !slices.Contains(callbackHandlers[mechanism], class) {
			return &ValueError{Key: m.KeyName(callbackHandlerKey), Value: class, Allowed: "nothing or " + callbackHandlers[mechanism][0],
				Why: "Java plug-ins cannot run in kaas, so " + mechanism + " logins would not be checked by this class"}
		}
		if text := m.Get(jaasKey); text != "" && otherLoginModule(text) {
			return &ValueError{Key: m.KeyName(jaasKey), Value: hidden, Allowed: "one of Kafka's own login modules",
				Why: "Java plug-ins cannot run in kaas, so logins would not be checked by this login module"}
		}
		if mechanism == "OAUTHBEARER" && m.Get(jwksKey) == "" {
			return &ValueError{Key: m.KeyName(jwksKey), Allowed: "the URL of a JSON Web Key Set",
				Why: "the listener " + l.Name + " has OAUTHBEARER, and kaas accepts no unsecured JWTs"}
		}
	}
	return nil
}

// otherLoginModule says whether a JAAS configuration names a plug-in. The modules of ZooKeeper and
// Kerberos hold the broker's credentials as a client, and check no login.
func otherLoginModule(text string) bool {
	text = unquote(text)
	if entry, err := jaas.Parse(text); err == nil {
		text = entry.Module // a comment may come first
	}
	return !slices.ContainsFunc([]string{securityPackage, "org.apache.zookeeper.", "com.sun.security.auth.module.Krb5LoginModule"},
		func(prefix string) bool { return strings.HasPrefix(text, prefix) })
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

// clientAuthWarnings names the SASL_SSL listeners to which ssl.client.auth does not apply.
func (b *Broker) clientAuthWarnings() (warnings []Warning) {
	for _, l := range b.Listeners {
		if c := b.ForListener(l.Name); l.Encrypts() && l.Authenticates() && !c.Overrides(clientAuthKey) && !strings.EqualFold(c.Get(clientAuthKey), "none") {
			warnings = append(warnings, Warning{[]string{clientAuthKey}, fmt.Sprintf("as in Kafka, %s does not apply to the SASL_SSL listener %s; set %s to ask its clients for certificates",
				clientAuthKey, l.Name, override{listener: l.Name, row: BrokerKey(clientAuthKey)}.name())})
		}
	}
	return warnings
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
