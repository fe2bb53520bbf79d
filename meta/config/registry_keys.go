package config

import "strings"

const registryPrefix = "schema.registry."

// registryKeys name the schema registry with which the console decodes messages.
var registryKeys = []Key{
	{Name: registryPrefix + "url", Type: String, Default: "", OwnKey: true,
		check: check{func(parsed any) bool { return !strings.Contains(parsed.(string), "@") }, "URLs without a login, separated by commas"},
		Doc:   "Confluent-compatible schema registry with which the console decodes Avro, Protobuf and JSON Schema."},
	{Name: registryPrefix + "basic.auth.user.info", Type: Password, Default: "", OwnKey: true, Doc: "Login to the schema registry, as name:password."},
	{Name: registryPrefix + "bearer.auth.token", Type: Password, Default: "", OwnKey: true, Doc: "Token for the schema registry, in place of a password."},
	{Name: registryPrefix + "ssl.truststore.location", Type: String, Default: "", OwnKey: true,
		Doc: "File with the authorities that sign the schema registry's certificate. If empty, those of the system are trusted."},
	{Name: registryPrefix + "ssl.truststore.type", Type: String, Default: "", OwnKey: true, Doc: "As ssl.truststore.type, for the schema registry."},
	{Name: registryPrefix + "ssl.truststore.password", Type: Password, Default: "", OwnKey: true, Doc: "As ssl.truststore.password, for the schema registry."},
	{Name: registryPrefix + "ssl.keystore.location", Type: String, Default: "", OwnKey: true, Doc: "File with the client certificate and key for the schema registry."},
	{Name: registryPrefix + "ssl.keystore.type", Type: String, Default: "", OwnKey: true, Doc: "As ssl.keystore.type, for the schema registry."},
	{Name: registryPrefix + "ssl.keystore.password", Type: Password, Default: "", OwnKey: true, Doc: "As ssl.keystore.password, for the schema registry."},
	{Name: registryPrefix + "ssl.key.password", Type: Password, Default: "", OwnKey: true, Doc: "As ssl.key.password, for the schema registry."},
}

// SchemaRegistry returns the schema.registry.* keys that are set.
func (b *Broker) SchemaRegistry() map[string]string {
	values := map[string]string{}
	for i := range registryKeys {
		if value, set := b.get(registryKeys[i].Name); set {
			values[registryKeys[i].Name] = value
		}
	}
	return values
}
