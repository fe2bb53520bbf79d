package clientconfig

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// securityKeys are applied. They need security.protocol.
const securityKeys = `security.protocol sasl.mechanism sasl.jaas.config sasl.username sasl.password
	sasl.login.callback.handler.class sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.token.endpoint.url
	sasl.oauthbearer.scope sasl.oauthbearer.extensions https.ca.location sasl.client.callback.handler.class
	sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.client.credentials.client.secret
	ssl.keystore.type ssl.keystore.location ssl.keystore.password ssl.keystore.key ssl.keystore.certificate.chain
	ssl.key.password ssl.key.location ssl.certificate.location
	ssl.truststore.type ssl.truststore.location ssl.truststore.password ssl.truststore.certificates
	ssl.protocol ssl.enabled.protocols ssl.cipher.suites ssl.endpoint.identification.algorithm
	ssl.trustmanager.algorithm ssl.engine.factory.class enable.ssl.certificate.verification`

// defaults ask for nothing, so they need no security.protocol.
const defaults = `sasl.mechanism=GSSAPI ssl.keystore.type=JKS ssl.truststore.type=JKS ssl.protocol=TLSv1.3
	ssl.enabled.protocols=TLSv1.2,TLSv1.3 ssl.endpoint.identification.algorithm=https ssl.trustmanager.algorithm=PKIX`

// recordKeys change which records are read or how they are written.
const recordKeys = `isolation.level group.id group.instance.id group.protocol group.remote.assignor enable.auto.commit
	auto.offset.reset partition.assignment.strategy client.rack key.deserializer value.deserializer
	acks enable.idempotence compression.type max.request.size partitioner partitioner.class partitioner.ignore.keys
	transactional.id key.serializer value.serializer interceptor.classes`

// tuningKeys change the speed, the timing or the metrics of a client, and never a result. A final
// dot stands for any rest. The keys of Kerberos and of brokers are unused in Java's clients too.
const tuningKeys = `client.dns.lookup connections.max.idle.ms default.api.timeout.ms request.timeout.ms retries retry.
	reconnect. socket. receive.buffer.bytes send.buffer.bytes metadata.max.age.ms metadata.max.idle.ms metadata.recovery.
	metadata.cluster.check.enable metric.reporters metrics. auto.include.jmx.reporter enable.metrics.push
	batch.size buffer.memory linger.ms delivery.timeout.ms max.block.ms max.in.flight.requests.per.connection
	compression.gzip.level compression.lz4.level compression.zstd.level transaction.timeout.ms
	partitioner.adaptive.partitioning.enable partitioner.availability.timeout.ms
	fetch. max.partition.fetch.bytes max.poll.records max.poll.interval.ms session.timeout.ms heartbeat.interval.ms
	auto.commit.interval.ms check.crcs exclude.internal.topics allow.auto.create.topics share.
	security.providers ssl.provider ssl.keymanager.algorithm ssl.secure.random.implementation ssl.client.auth
	sasl.kerberos. sasl.login.connect.timeout.ms sasl.login.read.timeout.ms sasl.login.retry. sasl.login.refresh.
	sasl.oauthbearer.method sasl.oauthbearer.header.urlencode sasl.oauthbearer.clock.skew.seconds sasl.oauthbearer.jwks.
	sasl.oauthbearer.scope.claim.name sasl.oauthbearer.sub.claim.name sasl.oauthbearer.expected.
	sasl.enabled.mechanisms sasl.mechanism.inter.broker.protocol
	api.version. broker.address.family broker.version.fallback debug log_level log. statistics.interval.ms topic.metadata.
	queue.buffering. queued. batch.num.messages message.timeout.ms message.send.max.retries max.in.flight compression.level
	enable.partition.eof receive.message.max.bytes
	config.providers config.providers.`

// registryKeys are those of the schema registry, which has its own TLS and login.
const registryKeys = `schema.registry. basic.auth. bearer.auth.`

// spellings are librdkafka's names of Java's keys.
var spellings = map[string]string{
	"metadata.broker.list": "bootstrap.servers", "sasl.mechanisms": "sasl.mechanism",
	"request.required.acks": "acks", "compression.codec": "compression.type", "message.max.bytes": "max.request.size",
	"ssl.ca.location": "ssl.truststore.location", "ssl.ca.pem": "ssl.truststore.certificates",
	"ssl.key.pem": "ssl.keystore.key", "ssl.certificate.pem": "ssl.keystore.certificate.chain",
	"sasl.oauthbearer.client.id":     "sasl.oauthbearer.client.credentials.client.id",
	"sasl.oauthbearer.client.secret": "sasl.oauthbearer.client.credentials.client.secret",
}

func listed(keys, key string) bool {
	for name := range strings.FieldsSeq(keys) {
		if key == name || strings.HasSuffix(name, ".") && strings.HasPrefix(key, name) {
			return true
		}
	}
	return false
}

func isUsed(key string) bool {
	return listed("bootstrap.servers client.id "+securityKeys+" "+recordKeys, key) || spellings[key] != ""
}

// checkKeys refuses unknown security settings, and those that would be left unused by default.
// It warns of other unknown keys.
func (c *Config) checkKeys() error {
	aboutSecurity := regexp.MustCompile(`(?i)(^|[._-])(ssl|tls|sasl|security)[._-]`)
	keyShape := regexp.MustCompile(`^([\w-]{1,40}\.[\w.-]{0,100}|[a-zA-Z_]{1,30})$`)
	hasProtocol := c.properties["security.protocol"] != ""
	var unknown []string
	for _, key := range slices.Sorted(maps.Keys(c.properties)) {
		value, name := c.properties[key], key
		if !keyShape.MatchString(key) {
			name = "(a malformed name)" // it may be part of a secret
		}
		switch {
		case listed(tuningKeys, key), listed(registryKeys, key), value == "" && isUsed(key):
		case listed(securityKeys, key) || listed(securityKeys, spellings[key]):
			if !hasProtocol && !listed(defaults, key+"="+strings.ReplaceAll(value, " ", "")) {
				return fmt.Errorf("%s is set, but security.protocol is not; set it to SSL, SASL_SSL or SASL_PLAINTEXT", key)
			}
		case isUsed(key):
		// A file of Kafka Connect repeats the settings for its own clients.
		case value == "", hasProtocol && listed("producer. consumer. admin. confluent. listener.name.", key):
			unknown = append(unknown, name)
		case aboutSecurity.MatchString(key) || isProtocol(value):
			return fmt.Errorf("the security setting %s is not supported; correct or remove it (docs/reference/client-files.md lists the keys)", name)
		default:
			unknown = append(unknown, name)
		}
	}
	if unknown = slices.Compact(unknown); len(unknown) > 0 {
		const shown = 10
		if len(unknown) > shown {
			unknown = append(unknown[:shown], fmt.Sprintf("and %d more", len(unknown)-shown))
		}
		c.warnf("unknown keys are ignored: %s", strings.Join(unknown, ", "))
	}
	return nil
}

// translate gives librdkafka's keys and values the names that Java has for them.
func translate(p map[string]string) error {
	if p["ssl.ca.location"] == "probe" { // the system's authorities
		delete(p, "ssl.ca.location")
	}
	if p["ssl.endpoint.identification.algorithm"] == "none" {
		p["ssl.endpoint.identification.algorithm"] = ""
	}
	for _, other := range slices.Sorted(maps.Keys(spellings)) {
		switch key := spellings[other]; {
		case p[other] == "" || p[other] == p[key]:
		case p[key] == "":
			p[key] = p[other]
		case other == "ssl.ca.location" || other == "message.max.bytes":
			// A file for both kinds of client has the authority twice, and Java's store is used.
		default:
			return fmt.Errorf("%s and %s are the same setting and differ; remove one", key, other)
		}
	}
	if p["ssl.keystore.location"] != "" { // likewise
		delete(p, "ssl.key.location")
		delete(p, "ssl.certificate.location")
	}
	return nil
}
