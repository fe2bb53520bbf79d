package config

import (
	"slices"
	"strings"
	"testing"
)

const saslFile = "listeners=APPS://:9092,PLAINTEXT://:9094,PLAINTEXT_HOST://:9095,CONTROLLER://:9093\n" +
	"listener.security.protocol.map=APPS:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT,CONTROLLER:SASL_SSL\n"

// stopsTheStart are the keys of Kafka that kaas does not apply and must not ignore, each with a
// value that asks for something.
var stopsTheStart = map[string]string{
	"alter.config.policy.class.name":       "com.example.Policy",
	"client.quota.callback.class":          "com.example.Quotas",
	"create.topic.policy.class.name":       "com.example.Policy",
	"offsets.topic.compression.codec":      "1",
	"principal.builder.class":              "com.example.Principals",
	"quota.consumer.default":               "1048576",
	"quota.producer.default":               "1048576",
	"sasl.oauthbearer.jwt.validator.class": "com.example.Tokens",
	"ssl.engine.factory.class":             "com.example.Engine",
	"ssl.trustmanager.algorithm":           "Spiffe",
}

// harmlessKeys are the keys of Kafka that kaas may ignore, by the reason why no protection and no
// data is lost. A name that ends with a dot stands for all keys that begin with it.
var harmlessKeys = map[string]string{
	"only a KRaft controller or ZooKeeper uses it": `controller. metadata. internal.metadata. zookeeper. password.encoder.
		broker.id.generation.enable reserved.broker.max.id
		early.start.listeners initial.broker.registration.timeout.ms process.roles sasl.mechanism.controller.protocol
		server.max.startup.time.ms unstable.feature.versions.enable log.dir.failure.timeout.ms`,
	"it is about replicas or traffic between brokers, and the volume is the only copy": `replica. replication. inter.broker. unclean.leader.
		alter.log.dirs. controlled.shutdown.enable follower.fetch.last.tiered.offset.enable
		leader.imbalance.check.interval.seconds min.insync.replicas num.replica. offsets.topic.replication.factor
		offsets.commit.required.acks transaction.state.log.min.isr transaction.state.log.replication.factor request.timeout.ms
		sasl.mechanism.inter.broker.protocol security.inter.broker.protocol socket.connection.setup. sasl.client. sasl.login.`,
	"it tunes Kafka's tiering, whose plug-in stops the start where tiering is on": `remote.log.index.
		remote.log.manager. remote.log.metadata. remote.log.reader. remote.log.storage.manager. log.remote.`,
	"it applies only with GSSAPI, which stops the start": `sasl.kerberos.`,
	"only a broker's own clients use it": `ssl.allow. ssl.endpoint.identification.algorithm sasl.oauthbearer.assertion. sasl.oauthbearer.client.
		sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.scope sasl.oauthbearer.token.endpoint.url`,
	"it selects an implementation in Java": `security.providers ssl.provider ssl.keymanager.algorithm ssl.secure.random.implementation
		group.share.dlq.manager.class.name group.share.persister.class.name group.streams.topology.description.plugin.class`,
	"the requests that it is about are refused": `delegation.token.
		transaction.two.phase.commit.enable log.message.downconversion.enable log.message.format.version`,
	"it tunes threads, buffers, timing or placement": `add.partitions.to.txn. background.threads queued.max.requests
		group.coordinator. group.consumer.assignor.offload.enable delete.records.purgatory. fetch.purgatory. producer.purgatory.
		offsets.load.buffer.size transaction.state.log.load.buffer.size quota.window. log.preallocate
		cordoned.log.dirs group.share.assignor.offload.enable group.streams.assignor.offload.enable share.coordinator. share.fetch.purgatory.
		group.streams.num.warmup.replicas`,
	"it is about metrics": `auto.include.jmx.reporter kafka.metrics. metric.reporters metrics.`,
}

func isHarmless(key string) bool {
	for _, names := range harmlessKeys {
		if slices.ContainsFunc(strings.Fields(names), func(name string) bool {
			return key == name || strings.HasSuffix(name, ".") && strings.HasPrefix(key, name)
		}) {
			return true
		}
	}
	return false
}

// Every key of Kafka is honoured, stops the start or is known to be harmless.
func TestNoKeyIsIgnoredByAccident(t *testing.T) {
	t.Parallel()
	defaults := map[string]string{}
	for _, group := range InertKeys() {
		for _, key := range group.Keys {
			defaults[key] = "(null)"
		}
	}
	for _, kafka := range kafkaKeys(t) {
		if kafka.kind == "broker" {
			defaults[kafka.name] = kafka.def
		}
	}
	start := func(setting string) ([]Warning, error) {
		_, warnings, err := LoadBroker(nil, nil, append(strings.Fields(strings.Replace(saslFile, "APPS:SASL_PLAINTEXT", "APPS:SASL_SSL", 1)), setting))
		return warnings, err
	}
	for key, kafkaDefault := range defaults {
		k := BrokerKey(key)
		asking, stops := stopsTheStart[key]
		switch {
		case k != nil && k.Standing == Honoured:
			if stops {
				t.Errorf("%s is honoured; take it out of stopsTheStart", key)
			}
		case stops == isHarmless(key):
			t.Errorf("%s is not honoured, so it must be in one of stopsTheStart and harmlessKeys", key)
		case stops:
			if _, err := start(key + "=" + asking); err == nil || !strings.Contains(err.Error(), key) {
				t.Errorf("%s=%s: %v", key, asking, err)
			}
			if _, err := start(key + "=" + strings.TrimPrefix(kafkaDefault, "(null)")); err != nil {
				t.Errorf("Kafka's default stops the start: %v", err)
			}
		default:
			value := "1"
			if k != nil && k.Type == Boolean {
				value = "true"
			}
			warnings, err := start(key + "=" + value)
			if err != nil || !slices.ContainsFunc(warnings, func(w Warning) bool { return slices.Contains(w.Keys, key) && strings.HasPrefix(w.Message, "accepted") }) {
				t.Errorf("%s must start, and be named as without effect: %v, %v", key, warnings, err)
			}
		}
	}
}

func TestSafeguardsNameKeysThatExist(t *testing.T) {
	t.Parallel()
	for _, s := range safeguards() {
		if hasRow := BrokerKey(s.key) != nil; hasRow == (s.advice != "") || !hasRow && !isInert(s.key) {
			t.Errorf("%s: a key with a row needs no advice, and one without must be known and needs it", s.key)
		}
	}
}

func TestSettingsThatMustNotBeIgnored(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"log.retention.hour=8760":                      "set log.retention.hours",
		"log.retention.hourz=-1":                       "set log.retention.hours",
		"log.retension.ms=-1":                          "set log.retention.ms",
		"log.retention.days=8":                         "set log.retention.ms",
		"log.retention.mins=20000":                     "deleted earlier",
		"log.retention=30d":                            "deleted earlier",
		"log.retention.time=30":                        "deleted earlier",
		"retention.ms=-1":                              "set log.retention.ms",
		"LOG_RETENTION_HOURS=8760":                     "set log.retention.hours",
		"KAFKA_LOG_RETENTION_HOURS=8760":               "set log.retention.hours",
		`"log.retention.hours": 8760,`:                 "set log.retention.hours",
		"log.retention.hours\u00a0=8760":               `\u00a0`,
		"log.retention.hours.per.topic=a:1,b:900":      "deleted earlier",
		"log.retention.bytes=9\nlog.retention.size=10": "set log.retention.bytes",
		"offsets.retention.hours=720":                  "set offsets.retention.minutes",
		"delete.retention.ms=999999999":                "set log.cleaner.delete.retention.ms",
		"cleanup.policy=compact":                       "set log.cleanup.policy",
		"log.retention.policy=compact":                 "set log.cleanup.policy",
		"log.cleaner.enabled=false":                    "set log.cleaner.enable",
		"delete.topic.enabled=false":                   "set delete.topic.enable",
		"logs.dirs=/data":                              "set log.dirs",
		"confluent.tier.enable=true":                   "remote storage",

		"authorizer.class=" + StandardAuthorizer:        "set authorizer.class.name",
		"authoriser.class.name=" + StandardAuthorizer:   "set authorizer.class.name",
		"allow.everyone.if.no.acl.found=false":          "set authorizer.class.name",
		"acl.enabled=true":                              "set authorizer.class.name",
		"listener=SASL_PLAINTEXT://:9092":               "set listeners",
		"advertised.listener=SSL://a:9093":              "set advertised.listeners",
		"listeners.security.protocol.map=PLAINTEXT:SSL": "set listener.security.protocol.map",
		"sasl.enabled.mechanism=SCRAM-SHA-512":          "set sasl.enabled.mechanisms",
		"sasl.enabled=true":                             "nobody would have to log in",
		"security.protocol=SASL_PLAINTEXT":              "nobody would have to log in",
		"security.protocol=SSL":                         "would not be encrypted",
		"enable.tls=yes":                                "would not be encrypted",
		"max.connection=100":                            "set max.connections",
		"max.connections.creation.rate=100":             "set max.connection.creation.rate",
		"create.topics.policy=false":                    "set create.topic.policy",

		saslFile + "listener.name.apps.max.conections=10":                                  "set listener.name.apps.max.connections",
		saslFile + "listener.name.apps.scram-sha-512.sasl.server.callback.handler.class=X": "Java plug-ins",
		saslFile + "listener.name.apps.scram-sha-512.sasl.jaas.config=X required hunter2;": "Java plug-ins",
		saslFile + "listener.name.apps.max.connections.per.ip=10":                          "set max.connections.per.ip for the whole broker",
		saslFile + "sasl.server.callback.handler.class=X":                                  "Java plug-ins",
		saslFile + "sasl.jaas.config=X required hunter2;":                                  "Java plug-ins",
		"advertised.listeners=PLAINTEXT://a:9092\nlistner=PLAINTEXT://127.0.0.1:9092":      "set listeners",
		"listeners=SSL://:1\nssl.client.auht=required":                                     "set ssl.client.auth",
		"listeners=SSL://:1\nssl.client.authentication=REQUIRED":                           "set ssl.client.auth",
		"listeners=SSL://:1\nlistener.name.ssl.ssl.trustore.location=/a":                   "set listener.name.ssl.ssl.truststore.location",
		"http.auth.user=a:hunter2":                                                         "set http.auth.users",
		"http.auth.users=hunter2":                                                          "name:password",
		"audit.log.enabled=true":                                                           "set audit.log.enable",
		saslFile + "listener.name.apps.principal.builder.class=X":                          "other principals",
		saslFile + "listener.name.apps.sasl.enabled.mechanisms=GSSAPI":                     "not built",
		saslFile + "listener.name.plaintext.sasl.enabled.mechanisms=SCRAM-SHA-512":         "give it SASL_PLAINTEXT",
	} {
		_, _, err := load(t, text, nil)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "server.properties line") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
	_, _, err := load(t, "", []string{"KAFKA_CFG_LOG_RETENTION_HOURS=-1", "KAFKA_LOG_RETENTION_HOURS=1", "KAFKA_CFG_QUOTA_PRODUCER_DEFAULT=5"})
	if err == nil || !strings.Contains(err.Error(), "KAFKA_CFG_LOG_RETENTION_HOURS") || !strings.Contains(err.Error(), "KAFKA_CFG_QUOTA_PRODUCER_DEFAULT") {
		t.Errorf("both variables must be named at once: %v", err)
	}
}

func TestHarmlessSettingsStartWithAWarning(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"log.retention.hour=1", "dlq.retention.ms=-1", "log.retention.days=7", "log.retention.ms=-1\nlog.retention.days=30", "log.retention.size=1000", "retention.ms=1000",
		"log.retention.check.intervals.ms=300000", "log.cleanup.interval.mins=1", "cleanup.policy=delete", "delete.topic.enabled=true", "auto.create.topics=true",
		"log.dirs=/data\nlogs.dir=/var/log", "listener=PLAINTEXT://0.0.0.0:9092", "super.user=User:admin", "log.retention.hour=",
		"ssl.client.auth=required\nssl.keystore.filename=a.jks\nssl.key.credentials=a\ntls.type=PEM", "ssl.enabled=false", "security.protocol=PLAINTEXT",
		"zookeeper.sasl.enabled=true", "confluent.metrics.reporter.topic.retention.ms=-1", "confluent.tier.enable=false", "log4j.logger.kafka.authorizer.logger=DEBUG",
		"sasl.enabled.mechanisms=GSSAPI", "sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.server.callback.handler.class=X", "sasl.jaas.config=X required;",
		"quota.producer.default=9223372036854775807",
		saslFile + "security.protocol=SASL_PLAINTEXT",
		saslFile + "listener.name.controller.max.connections=1\nlistener.name.controller.sasl.enabled.mechanisms=PLAIN\nlistener.name.controller.ssl.client.auth=required",
		saslFile + "listener.name.apps.gssapi.sasl.server.callback.handler.class=X",
		saslFile + "listener.name.plaintext.connections.max.reauth.ms=1000",
		saslFile + "max.connections=10\nlistener.name.apps.max.connections=10\nlistener.name.apps.num.network.threads=9",
	} {
		last := text[strings.LastIndexByte(text, '\n')+1:]
		key, _, _ := strings.Cut(last, "=")
		_, warnings, err := load(t, text, nil)
		if err != nil || !slices.ContainsFunc(warnings, func(w Warning) bool { return strings.Contains(w.Message, key) }) {
			t.Errorf("%q: %v, %v", text, warnings, err)
		}
	}
}

// A line of a secret that lost its continuation backslash reads as a key.
func TestTextThatIsNoKeyIsNotLogged(t *testing.T) {
	t.Parallel()
	const line = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQC7"
	_, warnings, err := load(t, "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\n"+line+"\n", nil)
	if err != nil || len(warnings) != 2 || !strings.Contains(warnings[0].Message, "line 2") || strings.Contains(warnings[0].Message, line) {
		t.Errorf("%v, %v", warnings, err)
	}
}
