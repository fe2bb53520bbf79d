package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// A setting can be ignored for four reasons: kaas does not have the feature, the key is misspelt,
// it applies to one listener only, or another variable wins over it. Usually that is a warning.
// It is an error if the setting asks for more protection, or for keeping more data, than the
// broker would have without it. The safeguards below decide this by comparing the value that was
// asked for with the one in force. A value that cannot be compared counts as asking for more.

// safeguard is a key whose value protects the broker or its data.
type safeguard struct {
	key string
	// loss says what happens if the setting is ignored.
	loss string
	// asksMore says whether want, which is not empty, gives more than b has.
	asksMore func(b *Broker, key, want string) bool
	// advice is set for keys that kaas does not implement: what to do instead.
	advice string
}

const (
	lossRecords     = "records would be deleted earlier than it asks for"
	lossLogins      = "clients would be let in with less authentication or encryption than it asks for"
	lossACLs        = "clients would be allowed more than it asks for"
	lossPrincipals  = "ACLs would be applied to other principals"
	lossTrust       = "other client certificates would be trusted than it asks for"
	lossTokens      = "other tokens would be accepted than it asks for"
	lossLimit       = "the limit that it asks for would not be enforced"
	lossPolicy      = "requests that it should deny would pass"
	lossDirectory   = "data would be written to the default directory, which may not be on a persistent volume"
	lossBackup      = "the backup would not be made as it asks for"
	lossProducers   = "producers would be forgotten earlier than it asks for"
	lossTiering     = "segments would not be copied to remote storage"
	adviceRemove    = "remove it to run without that feature"
	adviceUserQuota = "set a default quota with kafka-configs or in a KafkaQuota resource, and remove it"
)

var safeguards = sync.OnceValue(func() []safeguard {
	return []safeguard{
		{key: "log.retention.ms", loss: lossRecords, asksMore: longerRetention},
		{key: "log.retention.minutes", loss: lossRecords, asksMore: longerRetention},
		{key: "log.retention.hours", loss: lossRecords, asksMore: longerRetention},
		{key: "log.retention.bytes", loss: lossRecords, asksMore: higher},
		{key: "log.cleanup.policy", loss: lossRecords, asksMore: differs},
		{key: "log.cleaner.enable", loss: lossRecords, asksMore: switchesOff},
		{key: "log.cleaner.delete.retention.ms", loss: lossRecords, asksMore: higher},
		{key: "log.cleaner.min.compaction.lag.ms", loss: lossRecords, asksMore: higher},
		{key: bucketKey, loss: lossBackup, asksMore: func(b *Broker, _, want string) bool { return want != b.ObjectStorageURL }},
		{key: "object.storage.interval.ms", loss: lossBackup, asksMore: lower},
		{key: "object.storage.restore.window.ms", loss: lossBackup, asksMore: higher},
		{key: "topic.trash.retention.ms", loss: lossRecords, asksMore: higher},
		{key: "delete.topic.enable", loss: "topics could be deleted", asksMore: switchesOff},
		{key: "offsets.retention.minutes", loss: "committed offsets would be deleted earlier than it asks for", asksMore: higher},
		{key: "producer.id.expiration.ms", loss: lossProducers, asksMore: higher},
		{key: "transactional.id.expiration.ms", loss: lossProducers, asksMore: higher},
		{key: "log.flush.interval.messages", loss: "records would be acknowledged before they are on disk", asksMore: lower},
		{key: "log.dirs", loss: lossDirectory, asksMore: namesDirectory},
		{key: "log.dir", loss: lossDirectory, asksMore: namesDirectory},
		{key: "remote.log.storage.system.enable", loss: lossTiering, asksMore: differs},

		{key: listenersKey, loss: "the broker would be reachable more widely, or with less protection, than it asks for", asksMore: saferListeners},
		{key: advertisedKey, loss: lossLogins, asksMore: saferListeners},
		{key: "listener.security.protocol.map", loss: lossLogins, asksMore: saferProtocols},
		{key: mechanismsKey, loss: lossLogins, asksMore: func(b *Broker, key, want string) bool { return !b.Authenticates() || differs(b, key, want) }},
		{key: clientAuthKey, loss: lossLogins, asksMore: func(b *Broker, key, want string) bool {
			return !strings.EqualFold(want, "none") && differsOnListener(b, key, want)
		}},
		{key: "ssl.enabled.protocols", loss: lossLogins, asksMore: differsOnListener},
		{key: "ssl.cipher.suites", loss: lossLogins, asksMore: differsOnListener},
		{key: "ssl.truststore.location", loss: lossTrust, asksMore: differsOnListener},
		{key: "ssl.truststore.certificates", loss: lossTrust, asksMore: differsOnListener},
		{key: "ssl.principal.mapping.rules", loss: lossPrincipals, asksMore: differsOnListener},
		{key: callbackHandlerKey, loss: "logins would not be checked by this class", asksMore: func(b *Broker, _, want string) bool {
			return b.Authenticates() && !strings.HasPrefix(want, securityPackage)
		}},
		{key: "sasl.oauthbearer.expected.issuer", loss: lossTokens, asksMore: withTokens(differsOnListener)},
		{key: "sasl.oauthbearer.expected.audience", loss: lossTokens, asksMore: withTokens(differsOnListener)},
		{key: "sasl.oauthbearer.clock.skew.seconds", loss: lossTokens, asksMore: withTokens(differsOnListener)},
		{key: "sasl.oauthbearer.sub.claim.name", loss: lossPrincipals, asksMore: withTokens(differsOnListener)},
		{key: "http.tls.enable", loss: "http.address would be served without TLS", asksMore: switchesOnKey},
		{key: "http.auth.users", loss: "http.address would be served without a login", asksMore: func(b *Broker, _, _ string) bool { return b.HTTPAuthUsers == "" }},
		{key: "audit.log.enable", loss: "no audit lines would be logged", asksMore: switchesOnKey},
		{key: "connections.max.reauth.ms", loss: lossLimit, asksMore: withLogins(lower)},
		{key: "connection.failed.authentication.delay.ms", loss: lossLimit, asksMore: withLogins(higher)},
		{key: "sasl.server.max.receive.size", loss: lossLimit, asksMore: withLogins(lower)},
		{key: "authorizer.class.name", loss: lossACLs, asksMore: func(b *Broker, _, want string) bool { return !b.EnforcesACLs() || !authorizerBuilt(want) }},
		{key: "allow.everyone.if.no.acl.found", loss: lossACLs, asksMore: func(b *Broker, _, want string) bool {
			return !isYes(want) && (!b.EnforcesACLs() || b.AllowEveryoneIfNoACLFound)
		}},
		{key: "principal.builder.class", loss: lossPrincipals, asksMore: differs},
		{key: "create.topic.policy", loss: lossPolicy, asksMore: differs},
		{key: "alter.config.policy", loss: lossPolicy, asksMore: differs},
		{key: "delete.topic.policy", loss: lossPolicy, asksMore: differs},
		{key: "create.topic.policy.class.name", loss: lossPolicy, asksMore: differs},
		{key: "alter.config.policy.class.name", loss: lossPolicy, asksMore: differs},
		{key: "delete.topic.policy.class.name", loss: lossPolicy, asksMore: differs},
		{key: "client.quota.callback.class", loss: lossLimit, asksMore: differs},
		{key: "max.connections", loss: lossLimit, asksMore: lower},
		{key: "max.connections.per.ip", loss: lossLimit, asksMore: lower},
		{key: "socket.request.max.bytes", loss: lossLimit, asksMore: lower},
		{key: "queued.max.request.bytes", loss: lossLimit, asksMore: lower},
		{key: "max.decompressed.message.bytes", loss: lossLimit, asksMore: lower},

		{key: creationRateKey, loss: lossLimit, asksMore: lower},
		{key: ipOverridesKey, loss: "the limits of these addresses would not be those that it asks for", asksMore: stricterOverrides},

		{key: "quota.producer.default", loss: lossLimit, asksMore: lower, advice: adviceUserQuota},
		{key: "quota.consumer.default", loss: lossLimit, asksMore: lower, advice: adviceUserQuota},
		{key: "confluent.tier.enable", loss: lossTiering, asksMore: switchesOn, advice: adviceRemove},
		{key: "confluent.tier.feature", loss: lossTiering, asksMore: switchesOn, advice: adviceRemove},
	}
})

func safeguardOf(key string) *safeguard {
	all := safeguards()
	if i := slices.IndexFunc(all, func(s safeguard) bool { return s.key == key }); i >= 0 {
		return &all[i]
	}
	return nil
}

// checkIgnored returns an error for every setting that must not be ignored. The errors name no
// values, since the key of a secret may be misspelt too.
func (b *Broker) checkIgnored(in *input) error {
	var errs []error
	for _, name := range in.keys() {
		if value := in.values[name]; value != "" && !in.applied[name] {
			if loss, advice := b.lossOfIgnoring(name, value); loss != "" {
				errs = append(errs, fmt.Errorf("configuration %s cannot be ignored, because %s: %s", in.describe(name), loss, advice))
			}
		}
	}
	for _, v := range in.shadowed {
		if s := safeguardOf(v.key); s != nil && v.value != "" && s.asksMore(b, v.key, v.value) {
			errs = append(errs, fmt.Errorf("%s cannot be ignored, because %s: %s sets %s to another value and wins; remove one of them", v.name, s.loss, in.origins[v.key], v.key))
		}
	}
	return errors.Join(errs...)
}

// lossOfIgnoring says what is lost if a setting has no effect, and what to do; "" if nothing is.
func (b *Broker) lossOfIgnoring(name, value string) (loss, advice string) {
	if BrokerKey(name) != nil {
		if name == "allow.everyone.if.no.acl.found" && !b.AllowEveryoneIfNoACLFound && !b.EnforcesACLs() {
			return "without an authorizer everybody may do everything", "set authorizer.class.name=" + StandardAuthorizer + ", or remove it"
		}
		return "", ""
	}
	if s := safeguardOf(name); s != nil {
		why, _ := InertKey(name)
		return s.lossOf(b, value), why + "; " + s.advice
	}
	if l := b.missesClientAuth(normalKey(name), value); l != nil {
		return lossLogins, "the key is unknown; set " + override{listener: l.Name, row: BrokerKey(clientAuthKey)}.name() + " instead, or remove it"
	}
	if strings.HasPrefix(normalKey(name), "listener.name.") {
		return b.lossOnListener(name, value)
	}
	if isInert(name) || isProviderKey(name) {
		return "", ""
	}
	if s := safeguardOf(meantKey(name, value)); s != nil {
		if want, ok := inUnitOf(s.key, name, value); !ok || s.asksMore(b, s.key, want) {
			return s.loss, "the key is unknown; " + cmp.Or(s.advice, "set "+s.key+" instead, or remove it")
		}
		return "", ""
	}
	if loss, advice := lossOfUnknownBucketKey(name); loss != "" {
		return loss, advice
	}
	if loss, advice := b.lossOfUnknownMirrorKey(name); loss != "" {
		return loss, advice
	}
	return b.lossOfUnknownSwitch(name, value)
}

// missesClientAuth returns an SSL listener that lets in clients without a certificate, although a
// key with a misspelt prefix requires one.
func (b *Broker) missesClientAuth(name, value string) *Listener {
	first, _, _ := strings.Cut(name, ".")
	if !strings.HasPrefix(first, "listener") || !strings.HasSuffix(name, ".client.auth") || !strings.EqualFold(value, "required") {
		return nil
	}
	for _, known := range slices.AppendSeq(b.controllerNames(), maps.Keys(b.protocolOf)) {
		if name == normalKey("listener.name."+known+"."+clientAuthKey) {
			return nil
		}
	}
	for i := range b.Listeners {
		if l := &b.Listeners[i]; l.Protocol == "SSL" && !strings.EqualFold(b.ForListener(l.Name).Get(clientAuthKey), "required") {
			return l
		}
	}
	return nil
}

func (s *safeguard) lossOf(b *Broker, want string) string {
	if s.asksMore(b, s.key, want) {
		return s.loss
	}
	return ""
}

// lossOnListener judges listener.name.<listener>.[<mechanism>.]<key>. The settings of a listener
// that is not served, or of a mechanism that is not enabled, are harmless.
func (b *Broker) lossOnListener(name, value string) (loss, advice string) {
	listener, key := b.listenerOf(name)
	if listener == nil {
		return "", ""
	}
	for _, mechanism := range b.SaslEnabledMechanisms {
		key = strings.TrimPrefix(key, normalKey(mechanism)+".")
	}
	s := safeguardOf(meantKey(key, ""))
	if s == nil {
		return "", ""
	}
	view := *b // the broker as the clients of this listener see it
	view.Listeners = []Listener{*listener}
	if s.key == mechanismsKey && !listener.Authenticates() {
		return lossLogins, "the listener " + listener.Name + " has the security protocol " + listener.Protocol +
			"; give it SASL_PLAINTEXT or SASL_SSL in listener.security.protocol.map, or remove the key"
	}
	if perListener(s.key) {
		return s.lossOf(&view, value), "the key is unknown; set " + override{listener: listener.Name, row: BrokerKey(s.key)}.name() + " instead, or remove it"
	}
	return s.lossOf(&view, value), cmp.Or(s.advice, "a single listener cannot have this key; set "+s.key+" for the whole broker, or remove it")
}

// lossOfUnknownSwitch judges keys that no broker has but whose meaning is plain, such as
// sasl.enabled=true, and security.protocol, which is a key of clients.
func (b *Broker) lossOfUnknownSwitch(name, value string) (loss, advice string) {
	words := strings.Split(normalKey(name), ".")
	if slices.Contains(otherPrograms, words[0]) {
		return "", ""
	}
	has := func(any ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(any, w) })
	}
	protocol := ""
	if normalKey(name) == "security.protocol" {
		protocol = strings.ToUpper(value)
	}
	on := isYes(value) && has("enable", "enabled", "use", "require", "required") && len(words) <= 3
	switch {
	case words[0] == "http" && on && has("ssl", "tls") && !isYes(b.inForce("http.tls.enable")):
		return "http.address would be served without TLS", "the key is unknown; set http.tls.enable instead, or remove it"
	case words[0] == "http" && has("auth", "authentication") && (on || has("user", "users")) && b.HTTPAuthUsers == "":
		return "http.address would be served without a login", "the key is unknown; set http.auth.users instead, or remove it"
	case (on && has("ssl", "tls") || strings.HasSuffix(protocol, "SSL")) && !b.Encrypts():
		return "connections would not be encrypted", "the key is unknown; give a listener the security protocol SSL or SASL_SSL, or remove it"
	case (on && has("sasl", "auth", "authentication", "security") || strings.HasPrefix(protocol, "SASL_")) && !b.Authenticates():
		return "nobody would have to log in", "the key is unknown; give a listener the security protocol SASL_PLAINTEXT or SASL_SSL, or remove it"
	case on && has("acl", "acls", "authorizer", "authorization") && !b.EnforcesACLs():
		return lossACLs, "the key is unknown; set authorizer.class.name=" + StandardAuthorizer + ", or remove it"
	}
	return "", ""
}

// unitWords are the words by which people name a unit in a key, in milliseconds or in bytes.
var unitWords = map[string]float64{
	"ms": 1, "millis": 1, "milliseconds": 1, "s": 1e3, "sec": 1e3, "secs": 1e3, "second": 1e3, "seconds": 1e3,
	"min": 6e4, "mins": 6e4, "minute": 6e4, "minutes": 6e4, "h": 36e5, "hr": 36e5, "hrs": 36e5, "hour": 36e5, "hours": 36e5,
	"day": 864e5, "days": 864e5, "week": 6048e5, "weeks": 6048e5,
	"byte": 1, "bytes": 1, "size": 1, "kb": 1 << 10, "mb": 1 << 20, "gb": 1 << 30,
}

func unitOf(key string) float64 { return unitWords[key[strings.LastIndexByte(key, '.')+1:]] }

// inUnitOf converts the value of the unknown key name to the unit of key, which it was meant to
// be. ok is false if the unit of name cannot be told.
func inUnitOf(key, name, value string) (converted string, ok bool) {
	name = normalKey(name)
	n, err := strconv.ParseFloat(value, 64)
	if unitOf(key) == 0 || err != nil {
		return value, true
	}
	if unitOf(name) == 0 {
		return value, suggestion(name) == key // a slip in the unit itself
	}
	return strconv.FormatFloat(n*unitOf(name)/unitOf(key), 'f', -1, 64), true
}

// inForce is the value of a key; "" for keys without a row.
func (b *Broker) inForce(key string) string {
	if k := BrokerKey(key); k != nil {
		value, _ := b.value(k)
		return value
	}
	return ""
}

// amount reads a number in which every negative value means "no limit"; NaN if it is none.
func amount(text string) float64 {
	n, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil:
		return math.NaN()
	case n < 0:
		return math.Inf(1)
	}
	return n
}

// The comparisons are negated so that NaN, a value that cannot be read, asks for more.

func higher(b *Broker, key, want string) bool {
	have := amount(b.inForce(key))
	return !math.IsInf(have, 1) && !(amount(want) <= have)
}

func longerRetention(b *Broker, key, want string) bool {
	have := b.TopicDefaults.RetentionMs
	return have >= 0 && !(amount(want)*unitOf(key) <= float64(have))
}

// lower compares limits. 0, negative numbers and Java's largest integers mean "no limit".
func lower(b *Broker, key, want string) bool {
	limit := func(text string) float64 {
		n := amount(text)
		if n == math.MaxInt32 || n >= math.MaxInt64 || n == 0 && !strings.HasPrefix(key, "max.connection") {
			return math.Inf(1)
		}
		return n
	}
	return !(limit(want) >= limit(cmp.Or(b.inForce(key), "-1")))
}

func differs(b *Broker, key, want string) bool {
	asSet := func(text string) []string { return slices.Sorted(slices.Values(splitList(strings.ToLower(text)))) }
	return !slices.Equal(asSet(want), asSet(b.inForce(key)))
}

func switchesOff(b *Broker, key, want string) bool { return !isYes(want) && isYes(b.inForce(key)) }

func switchesOn(_ *Broker, _, want string) bool { return !strings.EqualFold(want, "false") }

func switchesOnKey(b *Broker, key, want string) bool {
	return switchesOn(b, key, want) && !isYes(b.inForce(key))
}

// differsOnListener says whether a listener that uses the key has another value.
func differsOnListener(b *Broker, key, want string) bool {
	return slices.ContainsFunc(b.Listeners, func(l Listener) bool {
		return l.uses(key) && !strings.EqualFold(want, b.ForListener(l.Name).Get(key))
	})
}

// withTokens limits a comparison to brokers with OAUTHBEARER.
func withTokens(asksMore func(*Broker, string, string) bool) func(*Broker, string, string) bool {
	return func(b *Broker, key, want string) bool {
		return b.EnablesMechanism("OAUTHBEARER") && asksMore(b, key, want)
	}
}

func namesDirectory(b *Broker, _, _ string) bool { return !b.IsSet("log.dirs") && !b.IsSet("log.dir") }

// withLogins limits a comparison to brokers on which somebody logs in.
func withLogins(asksMore func(*Broker, string, string) bool) func(*Broker, string, string) bool {
	return func(b *Broker, key, want string) bool { return b.Authenticates() && asksMore(b, key, want) }
}

// saferListeners says whether want has a protected listener that is not served, or binds to one
// address where the broker listens on all.
func saferListeners(b *Broker, key, want string) bool {
	bindsAll := slices.ContainsFunc(b.Listeners, func(l Listener) bool { return isWildcard(l.Host) })
	for _, text := range splitList(want) {
		e, ok := parseEndpoint(text)
		if !ok || slices.Contains(b.controllerNames(), e.name) {
			continue
		}
		served := slices.IndexFunc(b.Listeners, func(l Listener) bool { return l.Name == e.name })
		protocol := cmp.Or(b.protocolOf[e.name], e.name)
		if served < 0 && (strings.Contains(protocol, "SASL") || strings.Contains(protocol, "SSL")) {
			return true
		}
		if key == listenersKey && !isWildcard(e.host) && (served < 0 && bindsAll || served >= 0 && isWildcard(b.Listeners[served].Host)) {
			return true
		}
	}
	return false
}

func saferProtocols(b *Broker, _, want string) bool {
	for _, pair := range splitMap(strings.ToUpper(want)) {
		name, protocol, _ := strings.Cut(strings.ReplaceAll(pair, " ", ""), ":")
		if protocol != "PLAINTEXT" && slices.ContainsFunc(b.Listeners, func(l Listener) bool { return l.Name == name && l.Protocol != protocol }) {
			return true
		}
	}
	return false
}

// stricterOverrides reads host:count, separated by commas. Overrides that only raise the limit are
// harmless, unless they are an allowlist on top of a limit of 0.
func stricterOverrides(b *Broker, _, want string) bool {
	return b.MaxConnectionsPerIP == 0 || slices.ContainsFunc(splitMap(want), func(entry string) bool {
		return !(amount(strings.TrimSpace(entry[strings.LastIndexByte(entry, ':')+1:])) >= float64(b.MaxConnectionsPerIP))
	})
}
