package config

import (
	"fmt"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// protocols are Kafka's SecurityProtocol names.
var protocols = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

type endpoint struct {
	name, host string
	port       int32
}

// hostShape is the hosts that Kafka takes. It keeps out placeholders that nothing expanded, such
// as $HOST or _{HOSTNAME_COMMAND}.
var hostShape = regexp.MustCompile(`^[0-9a-zA-Z%._:-]*$`)

func (e endpoint) String() string {
	return e.name + "://" + net.JoinHostPort(e.host, strconv.Itoa(int(e.port)))
}

func isWildcard(host string) bool { return host == "" || host == "0.0.0.0" || host == "::" }

// parseEndpoint reads NAME://host:port. Brackets around an IPv6 host are
// taken off.
func parseEndpoint(text string) (endpoint, bool) {
	name, address, ok := strings.Cut(text, "://")
	if !ok || name == "" {
		return endpoint{}, false
	}
	if host, port, _ := cutMapEntry(address); strings.Contains(host, ":") && net.ParseIP(host) != nil {
		address = net.JoinHostPort(host, port) // Kafka needs no brackets
	}
	host, portText, err := net.SplitHostPort(address)
	if err != nil || !hostShape.MatchString(host) {
		return endpoint{}, false
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return endpoint{}, false
	}
	return endpoint{strings.ToUpper(name), host, int32(port)}, true
}

const endpointForm = "NAME://host:port, separated by commas, where host is a name, an IP address or empty"

func parseEndpoints(key, value string) ([]endpoint, error) {
	var out []endpoint
	for _, text := range distinct(splitList(value)) {
		e, ok := parseEndpoint(text)
		if !ok {
			return nil, &ValueError{Key: key, Value: value, Allowed: endpointForm}
		}
		out = append(out, e)
	}
	return out, nil
}

// fillListeners joins the four listener keys. It returns the listeners that
// were left out because a KRaft controller would own them, as text for the
// line about settings without effect.
func (b *Broker) fillListeners() (dropped []string, err error) {
	value, _ := b.value(BrokerKey("listeners"))
	endpoints, err := parseEndpoints("listeners", value)
	if err != nil {
		return nil, err
	}
	protocolOf, err := b.protocolMap()
	if err != nil {
		return nil, err
	}
	b.protocolOf = protocolOf
	controllers := b.controllerNames()
	for _, e := range endpoints {
		if slices.Contains(controllers, e.name) {
			dropped = append(dropped, "listener "+e.name)
			continue
		}
		if strings.HasPrefix(e.host, "0") && strings.Trim(e.host, "0.") == "" {
			e.host = "0.0.0.0" // Java also reads 0 and 0.0 as that address
		}
		if err := b.addListener(e, protocolOf, value); err != nil {
			return nil, err
		}
	}
	if len(b.Listeners) == 0 {
		return nil, &ValueError{Key: "listeners", Value: value, Allowed: "at least one listener that is not a controller's"}
	}
	if err := b.fillAdvertised(controllers); err != nil {
		return nil, err
	}
	return dropped, b.addNodeIDToPorts()
}

func (b *Broker) addListener(e endpoint, protocolOf map[string]string, value string) error {
	protocol, ok := protocolOf[e.name]
	if !ok {
		return &ValueError{Key: "listeners", Value: value,
			Allowed: "names of listener.security.protocol.map", Why: "it has no security protocol for " + e.name}
	}
	for _, other := range b.Listeners {
		if other.Name == e.name {
			return &ValueError{Key: "listeners", Value: value, Allowed: "each listener name once", Why: e.name + " occurs twice"}
		}
		if e.port != 0 && other.Port == e.port && (other.Host == e.host || other.Host == "" || e.host == "") {
			return &ValueError{Key: "listeners", Value: value, Allowed: "each address once",
				Why: fmt.Sprintf("%s and %s share port %d", other.Name, e.name, e.port)}
		}
	}
	b.Listeners = append(b.Listeners, Listener{Name: e.name, Protocol: protocol, Host: e.host, Port: e.port})
	return nil
}

// controllerNames are the listeners of a KRaft controller. A file with
// process.roles but without the names means Kafka's usual one.
func (b *Broker) controllerNames() []string {
	value, _ := b.value(BrokerKey("controller.listener.names"))
	names := splitList(strings.ToUpper(value))
	if len(names) == 0 {
		names = []string{"CONTROLLER"}
	}
	return names
}

func (b *Broker) protocolMap() (map[string]string, error) {
	const key = "listener.security.protocol.map"
	value, _ := b.value(BrokerKey(key))
	out := make(map[string]string)
	for _, pair := range splitMap(strings.ToUpper(value)) {
		name, protocol, ok := cutMapEntry(pair)
		// A colon in a name is a forgotten comma, which could leave a listener without its protocol.
		if !ok || name == "" || strings.Contains(name, ":") || !slices.Contains(protocols, protocol) {
			return nil, &ValueError{Key: key, Value: value,
				Allowed: "NAME:PROTOCOL, separated by commas, with the protocols PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL"}
		}
		if other, twice := out[name]; twice && other != protocol {
			return nil, &ValueError{Key: key, Value: value, Allowed: "one protocol for each name", Why: name + " has both " + other + " and " + protocol}
		}
		out[name] = protocol
	}
	return out, nil
}

func (b *Broker) fillAdvertised(controllers []string) error {
	const key = "advertised.listeners"
	for i := range b.Listeners {
		// A client checks the certificate against the advertised host, so it needs the name.
		if l := &b.Listeners[i]; l.Encrypts() && l.Host != "" && net.ParseIP(l.Host) == nil {
			l.AdvertisedHost = l.Host
		}
	}
	value, ok := b.value(BrokerKey(key))
	if !ok || value == "" {
		return nil
	}
	endpoints, err := parseEndpoints(key, value)
	if err != nil {
		return err
	}
	for _, e := range endpoints {
		if slices.Contains(controllers, e.name) {
			continue
		}
		i := slices.IndexFunc(b.Listeners, func(l Listener) bool { return l.Name == e.name })
		if i < 0 {
			return &ValueError{Key: key, Value: value, Allowed: "names of listeners", Why: e.name + " is none"}
		}
		if e.host == "0.0.0.0" || e.host == "::" {
			return &ValueError{Key: key, Value: value, Allowed: "addresses that clients can reach", Why: "clients cannot connect to " + e.host}
		}
		b.Listeners[i].AdvertisedHost, b.Listeners[i].AdvertisedPort = e.host, e.port
	}
	return nil
}

func (b *Broker) addNodeIDToPorts() error {
	const key = "advertised.port.per.node"
	value, _ := b.value(BrokerKey(key))
	for _, name := range slices.Compact(slices.Sorted(slices.Values(splitList(strings.ToUpper(value))))) {
		i := slices.IndexFunc(b.Listeners, func(l Listener) bool { return l.Name == name })
		if i < 0 || b.Listeners[i].AdvertisedPort == 0 {
			return &ValueError{Key: key, Value: value, Allowed: "names of listeners with a port in advertised.listeners", Why: name + " has none"}
		}
		port := int64(b.Listeners[i].AdvertisedPort) + int64(b.NodeID)
		if port > math.MaxUint16 {
			return &ValueError{Key: key, Value: value, Allowed: "listeners whose port plus node.id is at most 65535", Why: fmt.Sprintf("%s would advertise %d", name, port)}
		}
		b.Listeners[i].AdvertisedPort = int32(port)
	}
	return nil
}

// validHTTPAddress takes "" and host:port.
func validHTTPAddress(parsed any) bool {
	address := parsed.(string)
	if address == "" {
		return true
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil
}
