package docs

import (
	"bytes"
	"fmt"
	"strings"

	"kaas/meta/config"
)

const generated = "<!-- Written by make generate; do not edit. -->\n\n"

// Configuration is docs/configuration.md.
func Configuration() []byte {
	var b bytes.Buffer
	b.WriteString(generated)
	b.WriteString(configurationIntro)
	b.WriteString(strings.ReplaceAll(configurationSources, "~", "`"))
	b.WriteString("## Topic keys\n\nSet them with `kafka-topics --config`, `kafka-configs` or in a `KafkaTopic` resource. All topic keys of Kafka 4.4 are here.\n\n")
	table(&b, config.TopicKeys())
	b.WriteString("\n## Broker keys\n\nSet them in `server.properties`, by `KAFKA_` variables or by `--override`. Those marked *at run time* can also be changed while the broker runs, with `kafka-configs --entity-type brokers` or in a [`KafkaBrokerConfig`](resources.md#kafkabrokerconfig) resource.\n\n")
	table(&b, config.BrokerKeys())
	b.WriteString("\n## Broker keys of earlier Kafka versions\n\nkaas translates these keys into those that replaced them.\n\n")
	table(&b, config.LegacyKeys())
	b.WriteString("\n## Keys of groups\n\nSet them with `kafka-configs --entity-type groups` or in a `KafkaGroupConfig` resource; they win over the broker's keys of the same meaning.\n\n")
	table(&b, config.GroupKeys.Keys())
	b.WriteString("\n## Keys of client metrics\n\nSet them with `kafka-configs --entity-type client-metrics` or in a `KafkaClientMetrics` resource.\n\n")
	table(&b, config.ClientMetricsKeys.Keys())
	b.WriteString("\n## Broker keys without effect\n\nThese keys, and those that begin with `confluent.`, are accepted so that a file or a container that was made for Kafka starts; the exceptions are [settings that stop the start](#settings-that-stop-the-start). The broker names those that are set in one line at its start.\n")
	for _, group := range config.InertKeys() {
		fmt.Fprintf(&b, "\n**%s**: `%s`\n", group.Why, strings.Join(group.Keys, "`, `"))
	}
	return b.Bytes()
}

const configurationIntro = `# Configuration

Names, types, defaults and units are those of Apache Kafka 4.4. What differs is said in the row.

**Where settings come from.** The [file](#properties-files) on the command line, then [environment variables](#environment-variables), then ` + "`--override`" + `; what comes later wins.

**What happens to a key.** *honoured*: it acts as in Kafka. *fixed*: it is accepted at the value that describes what kaas does, and refused otherwise. *no effect*: it is accepted and changes nothing. *later*: as no effect, until what it steers is built. *refused*: it is an error, because ignoring it would be dangerous.
An unknown broker key is a warning that names it, unless [ignoring it would be dangerous](#settings-that-stop-the-start); an unknown topic key is an error, as in Kafka. A bad value is an error that names key, value, what is allowed and where it was set: the broker exits with 1 and has touched nothing.

**http.address** (` + "`127.0.0.1:8080`" + `) serves ` + "`/healthz`, `/readyz`, `/metrics`" + `, and ` + "`/debug/pprof`" + ` when profiling.pprof.enable is set. Two brokers on one host are common: if the default address is taken, the second broker says so and runs without it. An address that was set must be free.

**flush.messages and Kafka's default.** Kafka never forces its log on the produce path by default: it trusts that replicas do not fail together. kaas keeps one copy, on its volume, so its default is 1: ` + "`acks=all`" + ` is answered, and records become visible, after the commit that covers them. One commit serves every producer that waits at that moment. Set ` + "`flush.messages`" + ` (for all topics ` + "`log.flush.interval.messages`" + `) to 9223372036854775807 to get Kafka's default: acknowledged records may then be lost when the machine fails, not when the process does.

`

// configurationSources has ~ for a backquote, which a raw string cannot hold.
const configurationSources = `## Properties files

A file is read as ~java.util.Properties~ reads it: ~=~, ~:~ or a space after the key, comments on lines of their own, continuation lines and backslash escapes.
Lines may end with LF, CRLF or CR. The encoding is UTF-8 or UTF-16, with or without a byte order mark; a line that is not valid UTF-8 is read as ISO 8859-1. A file may have up to 4 MiB.

## Environment variables

A variable is the key in upper case with ~KAFKA_~ or ~KAFKA_CFG_~ before it, ~_~ for a dot, ~__~ for ~_~ and ~___~ for ~-~. Both ~KAFKA_LOG_DIRS~ and ~KAFKA_CFG_LOG_DIRS~ are ~log.dirs~; if both are set, the first wins, as in Bitnami's image.

| variable | image | what kaas does |
|---|---|---|
| ~CLUSTER_ID~ | Apache, Confluent | Names the cluster of a new data directory. A directory of another cluster is an error. |
| ~KAFKA_KRAFT_CLUSTER_ID~, ~KAFKA_CLUSTER_ID~ | Bitnami | Names the cluster of a new data directory. An existing directory keeps its id. |
| ~KAFKA_CREATE_TOPICS~ | wurstmeister | Creates topics before the listeners open, also in dev mode: ~orders:3:1,state:1:1:compact~ is name, partitions, replicas (ignored) and cleanup policy. Topics that exist are left as they are. A topic that ~create.topic.policy~ denies stops the start. ~KAFKA_CREATE_TOPICS_SEPARATOR~ replaces the comma. |
| ~KAFKA_CLIENT_USERS~, ~KAFKA_CLIENT_PASSWORDS~, and both with ~_FILE~ | Bitnami | If a listener has ~SASL_PLAINTEXT~, creates a ~KafkaUser~ with SCRAM-SHA-512 keys for each name. Its annotation ~kaas.io/from-environment~ lets the password follow the variable at every start; a ~KafkaUser~ without it is left as it is. To remove a user, remove the name and delete its resource. There is no default user, and dev mode has no users. |
| ~ALLOW_PLAINTEXT_LISTENER~ | Bitnami | With ~no~, a ~PLAINTEXT~ listener stops the start. |
| ~KAFKA_LOGS_DIRS~, ~KAFKA_SEGMENT_BYTES~, ~KAFKA_MAX_MESSAGE_BYTES~ | Bitnami | Set ~log.dirs~, ~log.segment.bytes~ and ~message.max.bytes~. |
| ~HOSTNAME_COMMAND~, ~PORT_COMMAND~, ~BROKER_ID_COMMAND~, ~RACK_COMMAND~, ~CUSTOM_INIT_SCRIPT~ | wurstmeister | A warning: kaas runs no commands. |
| ~KAFKA_HEAP_OPTS~, ~KAFKA_OPTS~, ~KAFKA_JMX_*~, ~KAFKA_LOG4J_*~, passwords of controllers and between brokers | all | Nothing. A JAAS file in ~KAFKA_OPTS~ is not read, which is a warning if a listener has ~SASL_PLAINTEXT~. |
| ~KAFKA_SERVICE_HOST~, ~KAFKA_PORT=tcp://…~ and the like | Kubernetes | Nothing. |

The images' default data directories do not apply: set ~KAFKA_LOG_DIRS~ to the path of the volume.

## Listeners

The security protocols ~PLAINTEXT~ and ~SASL_PLAINTEXT~ are built; a listener with another one is an error. A listener that a KRaft file has for its controller is left out and named among the settings without effect.

Without ~advertised.listeners~ a client is told the address that it connected to, so a broker behind a port mapping with equal ports needs no setting at all. With ~NAME://:port~ it is told that address and this port.

If ~listeners~ is not set, the first row that applies decides:

| set | the broker listens on |
|---|---|
| ~advertised.listeners~ with a name other than ~PLAINTEXT~ | every advertised name and port, on ~host.name~ or on all addresses |
| the variable ~KAFKA_ADVERTISED_LISTENERS~, without ~port~, ~KAFKA_CFG_*~ or ~ALLOW_PLAINTEXT_LISTENER~ | the same, as in the images of Apache and Confluent |
| ~port~ or ~host.name~ | ~PLAINTEXT://host.name:port~ |
| anything else | ~PLAINTEXT://:9092~, as Kafka does |

## Config providers

Kafka's three config providers replace references in the values of the file, of variables and of ~--override~, once, at the start.

~~~properties
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.env.param.allowlist.pattern=POD_.*
advertised.listeners=PLAINTEXT://${env:POD_IP}:9092
~~~

| class | reference | value | ~config.providers.NAME.param.~ |
|---|---|---|---|
| ~EnvVarConfigProvider~ | ~${NAME:VARIABLE}~ | the variable | ~allowlist.pattern~: a regular expression (RE2) that the whole name must match |
| ~FileConfigProvider~ | ~${NAME:path:key}~ | a key of a properties file | ~allowed.paths~: absolute paths, separated by commas; symbolic links must stay inside them |
| ~DirectoryConfigProvider~ | ~${NAME:path:file}~ | the content of a file in a directory | ~allowed.paths~, likewise |

A reference that cannot be resolved is an error, where Kafka would keep it as text. So is ~${VARIABLE}~, except in a password or a policy. Keys without effect may hold such references.
Errors show the reference in place of the value. DescribeConfigs shows resolved values, as Kafka does, and never a password.

## Settings that stop the start

A setting that kaas does not apply stops the start if the broker would be less protected, or keep data for less time, than the setting asks for. The error names each such setting, where it was set and what to do.

| kind | stops the start | is a warning |
|---|---|---|
| TLS | a listener with ~SSL~ or ~SASL_SSL~ | ~ssl.*~ without such a listener; TLS on the controller's listener |
| SASL mechanisms | any but SCRAM-SHA-512 for a served listener, or when no listener has SASL | those that only the controller's listener uses; ~GSSAPI~, Kafka's default, when no listener has SASL |
| Java plug-ins | another authorizer, a policy, quota callback or principal builder; a login module or ~sasl.server.callback.handler.class~ for a SASL listener | Kafka's own login modules; plug-ins of mechanisms that are not enabled |
| ACLs | ~allow.everyone.if.no.acl.found=false~ without ~authorizer.class.name~ | ~super.users~ without it |
| limits | ~max.connection.creation.rate~, ~quota.producer.default~, ~quota.consumer.default~; ~max.connections.per.ip.overrides~ below ~max.connections.per.ip~, or when that is 0 | Kafka's defaults; overrides that only raise the limit |
| ~listener.name.NAME.*~ | a limit or a security setting that is stricter than the broker's, such as ~max.connections~ | other keys; all keys of a listener that is not served. ~sasl.enabled.mechanisms~ is honoured. |
| tiered storage | ~remote.log.storage.system.enable=true~, ~confluent.tier.enable=true~, ~confluent.tier.feature=true~ | its other keys |
| unknown keys about data | a longer retention than the one in force (~log.retention.hour=8760~, ~log.retention.days=30~, the topic key ~retention.ms=-1~), per-topic retention of Kafka 0.8, another cleanup policy, a misspelt ~log.dirs~ or ~delete.topic.enable=false~ | the same keys with a value that asks for no more than is in force |
| unknown keys about security | a misspelt listener, authorizer, policy or limit; ~security.protocol=SSL~ or ~sasl.enabled=true~, unless the broker has that protection | likewise |
| ~KAFKA_CFG_X~ beside ~KAFKA_X~ | ~KAFKA_CFG_X~ asks for more protection or longer retention | any other difference |

Replication factors and ~min.insync.replicas~ never stop the start: kaas keeps one copy of a partition, and relies on its volume.

`

func table(b *bytes.Buffer, keys []*config.Key) {
	b.WriteString("| key | type | default | takes | what it does |\n|---|---|---|---|---|\n")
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
		s += " *At run time*."
	}
	if k.OwnKey && !k.Internal { // the internal ones are outside of Kafka's own list
		s += " Kafka does not have this key."
	}
	if len(k.Synonyms) > 0 {
		names := make([]string, len(k.Synonyms))
		for i, synonym := range k.Synonyms {
			names[i] = "`" + synonym.Name + "`"
		}
		s += " If not set: " + strings.Join(names, ", ") + "."
	}
	return s
}

func escape(s string) string { return strings.ReplaceAll(s, "|", "\\|") }

func upperFirst(s string) string { return strings.ToUpper(s[:1]) + s[1:] }
