package config

import (
	"fmt"
	"maps"
	"os"
	"slices"

	"kaas/meta/jaas"
)

// unescapedKeys exist only in the files of librdkafka, where a backslash is an ordinary character.
var unescapedKeys = []string{
	"sasl.username", "sasl.password", "sasl.oauthbearer.client.secret", "ssl.ca.location", "ssl.key.location", "ssl.certificate.location",
}

// ReadClientKeys reads the properties file of a Kafka client and resolves the references to its
// config providers. Other programs read the file too, so a reference that cannot be resolved is an
// error only in a key that the caller uses. Errors never quote a value.
func ReadClientKeys(path string, uses func(key string) bool) (map[string]string, error) {
	properties, err := readProperties(path)
	if err != nil {
		return nil, err
	}
	in := newInput(os.Environ())
	for _, p := range properties {
		in.set(p.key, p.value, path)
	}
	in.resolveReferences()
	for _, key := range slices.Sorted(maps.Keys(in.unresolved)) {
		if uses(key) {
			return nil, in.unresolved[key]
		}
	}
	return in.values, nil
}

// ClientJAAS returns the login module of the section KafkaClient in the JAAS file that KAFKA_OPTS
// names. Kafka's tools use it when there is no sasl.jaas.config. It is "" without such a file.
func ClientJAAS() (string, error) {
	file := jaas.FileInOptions(os.Getenv("KAFKA_OPTS"))
	if file == "" {
		return "", nil
	}
	sections, err := readJAASFile(file)
	if err != nil {
		return "", fmt.Errorf("the JAAS file in KAFKA_OPTS: %w", err)
	}
	entries := sections["KafkaClient"]
	if len(entries) != 1 {
		return "", fmt.Errorf("the JAAS file %s, named in KAFKA_OPTS, must have a section KafkaClient with one login module", file)
	}
	return entries[0], nil
}
