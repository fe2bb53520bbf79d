package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestKeysOfTheBuiltInRegistry(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{
		"schema.registry.listeners=":                                       "[]",
		"schema.registry.listeners=HTTP://0.0.0.0:8081, https://[::1]:0":   "[http://0.0.0.0:8081 https://[::1]:0]",
		"schema.registry.listeners=:8081":                                  "http://host:port",
		"schema.registry.listeners=http://localhost":                       "http://host:port",
		"schema.registry.listeners=PLAINTEXT://:8081":                      "http://host:port",
		"schema.registry.advertised.url=https://registry.example.test/one": "[]",
		"schema.registry.advertised.url=localhost:8081":                    "URL without a login",
		"schema.registry.advertised.url=http://ann:secret@localhost:8081":  "URL without a login",
		"schema.registry.tls.listener.name=PLAINTEXT":                      "a listener with SSL or SASL_SSL",
	} {
		b, _, err := LoadBroker(nil, nil, []string{setting})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(b.RegistryListeners())
		}
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: got %s, want %s", setting, got, want)
		}
	}
}

// The console would otherwise take them for the settings of an outside registry.
func TestBuiltInRegistryIsNoOutsideRegistry(t *testing.T) {
	t.Parallel()
	b, warnings, err := LoadBroker(nil, []string{"KAFKA_SCHEMA_REGISTRY_LISTENERS=http://:8081"}, nil)
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	if len(b.RegistryListeners()) != 1 || len(b.SchemaRegistry()) > 0 {
		t.Errorf("the addresses are %v, and the console has %v", b.RegistryListeners(), b.SchemaRegistry())
	}
}
