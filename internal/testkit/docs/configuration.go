package docs

import (
	"bytes"
	"fmt"
	"strings"

	"kaas/meta/config"
)

// Configuration returns docs/reference/configuration.md.
func Configuration() []byte {
	b := newPage("configuration.md")
	for _, section := range []struct {
		title, intro string
		keys         []*config.Key
	}{
		{"Topic keys", "Set them with `kafka-topics --config`, with `kafka-configs` or in a `KafkaTopic` resource. All topic keys of Kafka 4.4 are listed.", config.TopicKeys()},
		{"Broker keys", "Set them in `server.properties`, in `KAFKA_` variables or with `--override`. Keys marked *Dynamic* can also be changed while the broker runs, " +
			"with `kafka-configs --entity-type brokers` or in a [`KafkaBrokerConfig`](../resources.md) resource.", config.BrokerKeys()},
		{"Broker keys of earlier Kafka versions", "kaas translates these keys into those that replaced them.", config.LegacyKeys()},
		{"Group keys", "Set them with `kafka-configs --entity-type groups` or in a `KafkaGroupConfig` resource. They override the corresponding broker keys.", config.GroupKeys.Keys()},
		{"Client metrics keys", "Set them with `kafka-configs --entity-type client-metrics` or in a `KafkaClientMetrics` resource.", config.ClientMetricsKeys.Keys()},
	} {
		fmt.Fprintf(b, "\n## %s\n\n%s\n\n", section.title, section.intro)
		table(b, section.keys)
	}
	b.WriteString("\n## Broker keys without effect\n\nThese keys, and those that begin with `confluent.`, are accepted so that a configuration written for Kafka works. " +
		"The exceptions are the [settings that stop the start](#settings-that-stop-the-start). At startup, the broker logs the ones that are set in one line.\n")
	for _, group := range config.InertKeys() {
		fmt.Fprintf(b, "\n**%s**: `%s`\n", group.Why, strings.Join(group.Keys, "`, `"))
	}
	return b.Bytes()
}

func table(b *bytes.Buffer, keys []*config.Key) {
	b.WriteString("| key | type | default | valid values | description |\n|---|---|---|---|---|\n")
	for _, k := range keys {
		if k.Internal && (k.Standing != config.Honoured || !k.OwnKey) {
			continue
		}
		fmt.Fprintf(b, "| `%s` | %s | %s | %s | %s |\n", k.Name, strings.ToLower(string(k.Type)), defaultCell(k), escape(k.Allowed()), escape(meaning(k)))
	}
}

func defaultCell(k *config.Key) string {
	value := "`" + k.Default + "`"
	switch {
	case k.NullDefault:
		value = "not set"
	case k.Default == "":
		value = "empty"
	}
	if k.KafkaDefault != "" {
		value += " (Kafka: " + k.KafkaDefault + ")"
	}
	return escape(value)
}

func meaning(k *config.Key) string {
	s := k.Doc
	if k.Standing != config.Honoured {
		s += " *" + upperFirst(k.Standing.String()) + "*: " + k.Why + "."
	}
	if k.Changeable() && k.Standing == config.Honoured {
		s += " *Dynamic*."
	}
	if k.OwnKey && !k.Internal { // the internal ones are outside of Kafka's own list
		s += " Kafka does not have this key."
	}
	if len(k.Synonyms) > 0 {
		names := make([]string, len(k.Synonyms))
		for i, synonym := range k.Synonyms {
			names[i] = "`" + synonym.Name + "`"
		}
		s += " Default from: " + strings.Join(names, ", ") + "."
	}
	return s
}

func escape(s string) string { return strings.ReplaceAll(s, "|", "\\|") }

func upperFirst(s string) string { return strings.ToUpper(s[:1]) + s[1:] }
