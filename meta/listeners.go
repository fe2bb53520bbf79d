package meta

import "strings"

// RegistryListenersKey has the registry's addresses. Without any, the registry is off.
const RegistryListenersKey = "schema.registry.listeners"

// RegistrySettings is a broker's configuration.
type RegistrySettings interface{ InForce(key string) string }

// RegistryListeners returns the addresses, each as http://host:port or https://host:port.
func RegistryListeners(s RegistrySettings) []string {
	return strings.FieldsFunc(s.InForce(RegistryListenersKey), func(r rune) bool { return r == ',' })
}

// SetRegistryListeners replaces the addresses in a configuration that nobody reads yet. Clients learn the
// result from DescribeConfigs. The package meta/config provides the function, because a method
// there would become a part of the public Go API.
var SetRegistryListeners func(s RegistrySettings, addresses []string)
