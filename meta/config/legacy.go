package config

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

const (
	listenersKey  = "listeners"
	advertisedKey = "advertised.listeners"
	// defaultListener is the name of the listener that Kafka has without configuration.
	defaultListener        = "PLAINTEXT"
	timestampDifferenceKey = "log.message.timestamp.difference.max.ms"
)

var hostCheck = check{func(p any) bool { return hostShape.MatchString(strings.Trim(p.(string), "[]")) }, "a host name or an IP address"}

// legacyKeys are keys of earlier versions of Kafka that kaas translates into current ones.
var legacyKeys = []Key{
	{Name: "advertised.host.name", Type: String, NullDefault: true, check: hostCheck,
		Doc: "Host that clients of the listener PLAINTEXT are told, if advertised.listeners is not set."},
	{Name: "advertised.port", Type: Int, NullDefault: true, check: between(0, 65535),
		Doc: "Port that clients of the listener PLAINTEXT are told, if advertised.listeners is not set."},
	{Name: "host.name", Type: String, NullDefault: true, check: hostCheck,
		Doc: "Address to listen on, if listeners is not set. It is also the default of advertised.host.name."},
	{Name: timestampDifferenceKey, Type: Long, NullDefault: true, check: atLeast(0),
		Doc: "Sets log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms where they are not set."},
	{Name: "port", Type: Int, Default: "9092", check: between(0, 65535),
		Doc: "Port to listen on, if listeners is not set."},
}

// LegacyKeys returns the keys of earlier versions of Kafka that kaas translates, sorted by name.
func LegacyKeys() []*Key { return sorted(legacyKeys) }

func legacyKey(name string) *Key {
	if i := slices.IndexFunc(legacyKeys, func(k Key) bool { return k.Name == name }); i >= 0 {
		return &legacyKeys[i]
	}
	return nil
}

// checkLegacy validates those of the keys that are set. It is called only for keys that will
// be used: an old file may carry anything in a key that its Kafka ignored.
func (in *input) checkLegacy(names ...string) error {
	for _, name := range names {
		if !in.has(name) {
			continue
		}
		if err := cmp.Or(in.unresolved[name], legacyKey(name).Validate(in.values[name])); err != nil {
			return err
		}
	}
	return nil
}

// deriveKeys sets the keys that follow from others.
func (in *input) deriveKeys() error {
	if err := in.deriveListeners(); err != nil {
		return err
	}
	if err := in.deriveAdvertised(); err != nil {
		return err
	}
	for _, key := range []string{"log.message.timestamp.before.max.ms", "log.message.timestamp.after.max.ms"} {
		if in.has(timestampDifferenceKey) && !in.has(key) {
			if err := in.checkLegacy(timestampDifferenceKey); err != nil {
				return err
			}
			in.derive(key, in.values[timestampDifferenceKey], timestampDifferenceKey)
		}
	}
	return nil
}

// deriveListeners sets listeners, if it is not set, from advertised.listeners or from host.name
// and port. The host is loopback, unless something says that clients come from elsewhere.
func (in *input) deriveListeners() error {
	if in.has(listenersKey) {
		return nil
	}
	advertised, err := parseEndpoints(advertisedKey, in.values[advertisedKey])
	if err = cmp.Or(in.unresolved[listenersKey], in.unresolved[advertisedKey], err, in.checkLegacy("host.name", "port")); err != nil {
		return err
	}
	host := strings.Trim(in.values["host.name"], "[]")
	if in.onlyLoopback = !in.expectsRemoteClients(); in.onlyLoopback {
		host = "localhost"
	}
	// Kafka itself, and Bitnami's image, keep the default listener behind an advertised one of its
	// name, whose port is then that of a proxy or a port mapping. The images of Confluent and
	// Apache listen on the advertised port.
	otherNames := slices.ContainsFunc(advertised, func(e endpoint) bool { return e.name != defaultListener })
	byImage := in.origins[advertisedKey] == "KAFKA_ADVERTISED_LISTENERS" && !isForBitnami(in.env) && !in.has("port")
	switch {
	case otherNames || byImage && len(advertised) > 0:
		listeners := make([]string, len(advertised))
		for i, e := range advertised {
			listeners[i] = endpoint{e.name, host, e.port}.String()
		}
		in.derive(listenersKey, strings.Join(listeners, ","), advertisedKey, "host.name")
	case in.has("host.name") || in.has("port"):
		in.derive(listenersKey, endpoint{defaultListener, host, in.port("port", 9092)}.String(), "host.name", "port")
	case !in.onlyLoopback:
		if _, isEmpty := in.values[listenersKey]; !isEmpty { // an empty value is refused later
			in.set(listenersKey, defaultListener+"://:9092", "the default for clients on other hosts")
		}
	}
	return nil
}

// expectsRemoteClients says whether a broker without listeners is meant to be reached from outside.
// In a container, nothing else could reach it. The kubelet sets KUBERNETES_SERVICE_HOST in each pod.
func (in *input) expectsRemoteClients() bool {
	_, podVariable := lookup(in.env, "KUBERNETES_SERVICE_HOST", "MY_POD_NAME")
	addressKeys := []string{advertisedKey, "advertised.host.name", "advertised.port", "host.name"}
	return podVariable != "" || isImage(in.env) || slices.ContainsFunc(addressKeys, in.has)
}

// deriveAdvertised sets advertised.listeners, if it is not set, from advertised.host.name and
// advertised.port.
func (in *input) deriveAdvertised() error {
	hostKey := "advertised.host.name"
	if !in.has(hostKey) && in.applied["host.name"] {
		hostKey = "host.name"
	}
	if in.has(advertisedKey) || !in.has(hostKey) && !in.has("advertised.port") {
		return nil
	}
	listeners, err := parseEndpoints(listenersKey, cmp.Or(in.values[listenersKey], BrokerKey(listenersKey).Default))
	if err = cmp.Or(in.unresolved[listenersKey], err); err != nil {
		return err
	}
	i := slices.IndexFunc(listeners, func(e endpoint) bool { return e.name == defaultListener })
	if i < 0 {
		return nil
	}
	if err := in.checkLegacy(hostKey, "advertised.port"); err != nil {
		return err
	}
	host := strings.Trim(in.values[hostKey], "[]")
	if isWildcard(host) {
		host = ""
	}
	in.derive(advertisedKey, endpoint{defaultListener, host, in.port("advertised.port", listeners[i].port)}.String(), hostKey, "advertised.port")
	return nil
}

// port is the value of a key that checkLegacy has passed, or fallback if it is not set.
func (in *input) port(key string, fallback int32) int32 {
	if n, err := strconv.ParseInt(in.values[key], 10, 32); err == nil {
		return int32(n)
	}
	return fallback
}
