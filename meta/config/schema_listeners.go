package config

import (
	"net/url"
	"slices"
	"strings"
)

// RegistryListenersKey has the addresses of the built-in schema registry.
const RegistryListenersKey = "schema.registry.listeners"

const schemaTLSListenerKey = registryPrefix + "tls.listener.name"

// RegistryListeners returns the addresses of the built-in schema registry, each as http://host:port
// or https://host:port. Without any, the registry is off.
func (b *Broker) RegistryListeners() []string {
	return strings.FieldsFunc(b.InForce(RegistryListenersKey), func(r rune) bool { return r == ',' })
}

// SetRegistryListeners replaces the addresses in a configuration that nobody reads yet. Clients
// learn the result from DescribeConfigs.
func (b *Broker) SetRegistryListeners(addresses []string) {
	b.set[RegistryListenersKey] = strings.Join(addresses, ",")
}

// builtInRegistryKeys configure the schema registry that the broker serves.
var builtInRegistryKeys = []Key{
	{Name: RegistryListenersKey, Type: List, Default: "", OwnKey: true,
		check: check{validSchemaListeners, "http://host:port or https://host:port, separated by commas"},
		Doc:   "Addresses of the built-in schema registry, such as http://0.0.0.0:8081. Empty turns it off. The flag --schema-registry chooses port 8081, with the host and the encryption of a listener."},
	{Name: registryPrefix + "advertised.url", Type: String, Default: "", OwnKey: true,
		check: check{validAdvertisedURL, "an http:// or https:// URL without a login"},
		Doc:   "URL at which kaas commands reach the built-in schema registry, if a proxy or a mapped port stands between. If empty, they use the broker's host and the port in schema.registry.listeners."},
	{Name: schemaTLSListenerKey, Type: String, Default: "", OwnKey: true,
		Doc: "Listener whose ssl.* keys the built-in schema registry uses for https. If empty, it is the first SSL listener that asks for client certificates, or else the first with TLS. Without such a listener, the plain ssl.* keys apply."},
	{Name: registryPrefix + "anonymous.enable", Type: Boolean, Default: "false", OwnKey: true,
		Doc: "Whether the built-in schema registry serves callers without a login although a listener requires one. They are User:ANONYMOUS to the ACLs."},
}

func validSchemaListeners(parsed any) bool {
	return !slices.ContainsFunc(parsed.([]string), func(text string) bool {
		e, ok := parseEndpoint(text)
		return !ok || e.name != "HTTP" && e.name != "HTTPS"
	})
}

func validAdvertisedURL(parsed any) bool {
	text := parsed.(string)
	if text == "" {
		return true
	}
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
}

// fillSchemaListeners gives each address one spelling, which the server and clients can split.
func (b *Broker) fillSchemaListeners() error {
	if b.IsSet(RegistryListenersKey) {
		var addresses []string
		for _, text := range b.RegistryListeners() {
			if e, ok := parseEndpoint(strings.TrimSpace(text)); ok { // all but empty items were checked
				e.name = strings.ToLower(e.name)
				addresses = append(addresses, e.String())
			}
		}
		b.SetRegistryListeners(addresses)
	}
	name := b.set[schemaTLSListenerKey]
	named := func(l Listener) bool { return l.Encrypts() && strings.EqualFold(l.Name, name) }
	if name != "" && !slices.ContainsFunc(b.Listeners, named) {
		return &ValueError{Key: schemaTLSListenerKey, Value: name, Allowed: "the name of a listener with SSL or SASL_SSL"}
	}
	return nil
}

// encryptsSchemas says whether the built-in schema registry has an https address.
func (b *Broker) encryptsSchemas() bool {
	return slices.ContainsFunc(b.RegistryListeners(), func(address string) bool {
		return strings.HasPrefix(address, "https:")
	})
}
