//go:build kubernetes

package chart

import (
	"strings"
	"testing"
)

const (
	schemasOn   = "schemaRegistry: {enabled: true}\n"
	withSchemas = "schemaRegistry: {enabled: true, listener: pods}\nnetworkPolicy: {enabled: true}" + secured
)

func TestSchemaRegistryFollowsAListener(t *testing.T) {
	const outside = "{name: out, port: 9094, type: nodePort, nodePort: 30094, authentication: plain, tls: {secretName: s}}"
	const withACLs = schemasOn + "authorization: {enabled: true}\n"
	for _, c := range []struct{ values, address, tlsListener string }{
		{"{}", "", ""},
		{schemasOn, "http://:8081", ""},
		{schemasOn + secured, "https://:8081", "BY_CERT"},
		{withSchemas, "https://:8081", "PODS"},
		{withACLs + "listeners: [{name: open, port: 9092}, " + outside + "]", "https://:8081", "OUT"},
		{withACLs + "listeners: [" + outside + ", {name: in, port: 9092, authentication: plain}]", "http://:8081", ""},
	} {
		broker := loadBroker(t, c.values, "192.0.2.1")
		address := strings.Join(broker.RegistryListeners(), ",")
		tlsListener := broker.ForListener("").Get("schema.registry.tls.listener.name")
		if address != c.address || tlsListener != c.tlsListener {
			t.Errorf("%s\ngives %q with the TLS of %q, want %q and %q", c.values, address, tlsListener, c.address, c.tlsListener)
		}
	}
}

func TestSchemaRegistryHasItsPorts(t *testing.T) {
	const policy = "networkPolicy: {enabled: true}\n"
	if off := template(t, policy); strings.Contains(off, "8081") {
		t.Error("a release without the registry names its port")
	}
	for _, listeners := range []string{
		"listeners: [{name: a, port: 9092}]",
		"listeners: [{name: a, port: 9092, type: nodePort, nodePort: 30092, authentication: none}]",
	} {
		text := template(t, schemasOn+policy+listeners)
		for want, count := range map[string]int{
			"{name: schema-registry, containerPort: 8081}":                          1,
			"{name: schema-registry, port: 8081, targetPort: schema-registry}":      2,
			"[{port: 8081, protocol: TCP}]\n      from:\n        - podSelector: {}": 1,
		} {
			if got := strings.Count(text, want); got != count {
				t.Errorf("%s: %q occurs %d times, want %d", listeners, want, got, count)
			}
		}
	}
	// The network policy may be all that protects a listener.
	text := template(t, schemasOn+policy+"listeners: [{name: a, port: 9092, networkPolicyPeers: [{ipBlock: {cidr: 192.0.2.0/24}}]}]")
	if !strings.Contains(text, "[{port: 8081, protocol: TCP}]\n      from:\n        - ipBlock:") {
		t.Errorf("the registry admits other peers than its listener:\n%s", text)
	}
}

func TestRefusedValuesOfTheSchemaRegistry(t *testing.T) {
	checkRefusals(t, chart, map[string]string{
		"schemaRegistry: {enabled: true, listener: other}":                `there is no listener "other"`,
		"schemaRegistry: {enable: true}":                                  "enable",
		schemasOn + "listeners: [{name: a, port: 8081}]":                  "taken by the schema registry",
		schemasOn + "config: {schema.registry.listeners: 'http://:1234'}": "config cannot set schema.registry.listeners",
	})
}
