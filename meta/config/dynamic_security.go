package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// The dynamic layers never hold a password, because they come from resources that are journaled,
// cached and readable by many. They hold ${secret:<key>}, where <key> is a key of the Secret that
// PasswordSecretName names. SetPasswords supplies what the references stand for.

var (
	passwordReference = lazyRegexp(`^\$\{secret:([\w.-]{1,253})\}$`)
	providerReference = regexp.MustCompile(`\$\{[^}:]*:[^}]*\}`)
)

// PasswordSecretName is the name of the Secret with the passwords of the dynamic configuration.
func (b *Broker) PasswordSecretName() string { return b.KubernetesCluster() + "-broker-passwords" }

// PasswordReference returns the value that stands for a key of that Secret.
func PasswordReference(secretKey string) string { return "${secret:" + secretKey + "}" }

// ReferencedPassword returns the key of the Secret that a value stands for.
func ReferencedPassword(value string) (secretKey string, ok bool) {
	match := passwordReference().FindStringSubmatch(strings.TrimSpace(value))
	if match == nil {
		return "", false
	}
	return match[1], true
}

// HasProviderReference says whether a value has the form ${provider:…} anywhere.
func HasProviderReference(value string) bool { return providerReference.MatchString(value) }

// AnyBrokerKey is [BrokerKey] that also knows the keys of a single listener, in Kafka's spelling.
func AnyBrokerKey(name string) *Key {
	if o, ok := parseOverride(name); ok {
		return o.key()
	}
	return BrokerKey(name)
}

// parseOverride reads Kafka's spelling of a setting of any listener, served or not.
func parseOverride(name string) (override, bool) {
	rest, ok := strings.CutPrefix(name, listenerPrefix)
	if !ok {
		return override{}, false
	}
	for i := 1; i < len(rest); i++ {
		key := rest[i+1:]
		if rest[i] != '.' || BrokerKey(key) == nil || !perListener(key) {
			continue
		}
		o := override{listener: strings.ToUpper(rest[:i]), row: BrokerKey(key)}
		for _, mechanism := range mechanisms {
			if listener, ok := strings.CutSuffix(o.listener, "."+mechanism); ok && perMechanism(key) && key != mechanismsKey {
				o.listener, o.mechanism = listener, mechanism
			}
		}
		return o, o.name() == name
	}
	return override{}, false
}

// baseKey is a name without the prefix of a listener.
func baseKey(name string) string {
	if o, ok := parseOverride(name); ok {
		return o.row.Name
	}
	return name
}

// IsListenerKey says whether a broker key is about TLS or SASL, or has the prefix of a listener.
func IsListenerKey(name string) bool {
	return isTLSOrSASLKey(name) || strings.HasPrefix(name, listenerPrefix)
}

// InForce returns the value of a key that is no password; for the key of a listener, the value
// that the listener has. Null is "".
func (b *Broker) InForce(name string) string {
	if k := AnyBrokerKey(name); k == nil || k.Sensitive() {
		return ""
	}
	if o, ok := parseOverride(name); ok {
		return b.ForListener(o.listener).ForMechanism(o.mechanism).Get(o.row.Name)
	}
	return b.inForce(name)
}

// checkPlacement applies Kafka's rules for where the TLS and SASL keys may be set at run time.
func checkPlacement(layer Layer, values map[string]string) error {
	var withoutListener, withoutBroker []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if strings.HasPrefix(name, "ssl.keystore.") || strings.HasPrefix(name, "ssl.truststore.") || name == "ssl.key.password" || name == jaasKey {
			withoutListener = append(withoutListener, name)
		}
		if layer == ForCluster && isTLSOrSASLKey(baseKey(name)) {
			withoutBroker = append(withoutBroker, name)
		}
	}
	switch {
	case len(withoutListener) > 0:
		return fmt.Errorf("these security configs can be dynamically updated only per-listener using the listener prefix: [%s]", strings.Join(withoutListener, ", "))
	case len(withoutBroker) > 0:
		return fmt.Errorf("cannot update these configs at default cluster level, broker id must be specified: [%s]", strings.Join(withoutBroker, ", "))
	}
	return nil
}

// checkDynamicPassword refuses anything but a reference as the dynamic value of a password key.
func (k *Key) checkDynamicPassword(value string) error {
	if _, ok := ReferencedPassword(value); ok {
		return nil
	}
	return &ValueError{Key: k.Name, Value: hidden, Allowed: PasswordReference("KEY"),
		Why: "a resource holds no password; put it under KEY into the Secret <kubernetes.cluster.name, or kaas>-broker-passwords, or set it with kafka-configs"}
}

// SetPasswords replaces the contents of the Secret as this configuration knows them. The map must
// not be changed afterwards.
func (b *Broker) SetPasswords(passwords map[string]string) { b.dynamic.passwords.Store(&passwords) }

// Passwords returns what SetPasswords was given last. The map must not be changed.
func (b *Broker) Passwords() map[string]string {
	if b.dynamic != nil {
		if passwords := b.dynamic.passwords.Load(); passwords != nil {
			return *passwords
		}
	}
	return nil
}

// PasswordReferences returns the keys of the Secret that dynamic values refer to, by broker key.
func PasswordReferences(values map[string]string) map[string]string {
	references := map[string]string{}
	for name, value := range values {
		if k := AnyBrokerKey(name); k != nil && k.Sensitive() {
			if secretKey, ok := ReferencedPassword(value); ok {
				references[name] = secretKey
			}
		}
	}
	return references
}

// CheckPasswords returns an error if a dynamic value refers to a password that is not known.
func (b *Broker) CheckPasswords() error {
	references := PasswordReferences(b.layers().broker)
	for _, name := range slices.Sorted(maps.Keys(references)) {
		if _, ok := b.Passwords()[references[name]]; !ok {
			return fmt.Errorf("%s refers to the key %s, which the Secret %s does not have; add it there, or remove the setting from the KafkaBrokerConfig",
				name, references[name], b.PasswordSecretName())
		}
	}
	return nil
}

// WithDynamic returns the configuration as it would be with these values in the layer of this
// broker, which have passed CheckDynamic. It returns an error if the listeners would not use one
// of the TLS and SASL keys, or could not make the checks that they ask for. b does not change.
func (b *Broker) WithDynamic(values, passwords map[string]string) (*Broker, error) {
	next := *b
	next.dynamic = &dynamicState{}
	next.SetPasswords(passwords)
	if err := next.SetDynamic(b.layers().cluster, values); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		o, _ := parseOverride(name)
		served := o.listener == "" || slices.ContainsFunc(b.Listeners, func(l Listener) bool { return l.Name == o.listener })
		if !served || isTLSOrSASLKey(baseKey(name)) && !b.uses(o.listener, baseKey(name)) {
			return nil, fmt.Errorf("%s would have no effect: no listener uses it", name)
		}
	}
	if err := next.CheckPasswords(); err != nil {
		return nil, err
	}
	for _, l := range b.Listeners {
		if l.Authenticates() {
			if err := checkMechanisms(&l, next.ForListener(l.Name)); err != nil {
				return nil, err
			}
		}
	}
	return &next, nil
}

// listenerKeysSet returns the rows of the keys that are set with the prefix of a listener.
func listenerKeysSet(layers ...map[string]string) map[string]*Key {
	keys := map[string]*Key{}
	for _, values := range layers {
		for name := range values {
			if o, ok := parseOverride(name); ok {
				keys[name] = o.key()
			}
		}
	}
	return keys
}
