package config

import (
	"strings"
	"sync"
)

const whyNoQuorum = "kaas has no KRaft quorum"

// inertGroup is a set of broker keys of Kafka that change nothing, for one reason.
// They are accepted at any value, unless a safeguard says otherwise (safeguards.go).
type inertGroup struct {
	why  string
	keys string // separated by white space
}

// inertGroups hold, together with brokerKeys, every broker key of Kafka 4.4
// and those of Kafka 3 that old files still carry.
var inertGroups = []inertGroup{
	{why: whyNoQuorum, keys: `
		controller.performance.always.log.threshold.ms
		controller.performance.sample.period.ms controller.quorum.append.linger.ms controller.quorum.auto.join.enable
		controller.quorum.bootstrap.servers controller.quorum.election.backoff.max.ms
		controller.quorum.election.timeout.ms controller.quorum.fetch.max.bytes
		controller.quorum.fetch.snapshot.max.bytes controller.quorum.fetch.timeout.ms
		controller.quorum.request.timeout.ms controller.quorum.retry.backoff.ms controller.quorum.voters
		controller.socket.timeout.ms early.start.listeners initial.broker.registration.timeout.ms
		internal.metadata.delete.delay.millis internal.metadata.log.segment.bytes
		internal.metadata.max.batch.size.in.bytes metadata.log.dir metadata.log.max.record.bytes.between.snapshots
		metadata.log.max.snapshot.interval.ms metadata.log.segment.bytes metadata.log.segment.ms
		metadata.max.idle.interval.ms metadata.max.retention.bytes metadata.max.retention.ms process.roles
		sasl.mechanism.controller.protocol server.max.startup.time.ms unstable.feature.versions.enable`},
	{why: "kaas keeps one copy of a partition, and its brokers do not use the Kafka protocol among themselves", keys: `
		alter.log.dirs.replication.quota.window.num alter.log.dirs.replication.quota.window.size.seconds
		controlled.shutdown.enable follower.fetch.last.tiered.offset.enable
		group.coordinator.append.linger.ms inter.broker.listener.name leader.imbalance.check.interval.seconds
		num.replica.alter.log.dirs.threads num.replica.fetchers replica.fetch.backoff.ms replica.fetch.max.bytes
		replica.fetch.min.bytes replica.fetch.response.max.bytes replica.fetch.wait.max.ms
		replica.high.watermark.checkpoint.interval.ms replica.lag.time.max.ms replica.selector.class
		replica.socket.receive.buffer.bytes replica.socket.timeout.ms replication.quota.window.num
		replication.quota.window.size.seconds request.timeout.ms sasl.mechanism.inter.broker.protocol
		security.inter.broker.protocol share.coordinator.append.linger.ms share.coordinator.state.topic.min.isr
		share.coordinator.state.topic.replication.factor socket.connection.setup.timeout.max.ms
		socket.connection.setup.timeout.ms unclean.leader.election.interval.ms`},
	{why: "tiering is built in, without plug-ins or a metadata topic; see the object.storage keys", keys: `
		remote.log.index.file.cache.total.size.bytes
		remote.log.index.file.cache.ttl.ms remote.log.manager.copier.thread.pool.size
		remote.log.manager.copy.max.bytes.per.second remote.log.manager.copy.quota.window.num
		remote.log.manager.copy.quota.window.size.seconds remote.log.manager.expiration.thread.pool.size
		remote.log.manager.fetch.max.bytes.per.second remote.log.manager.fetch.quota.window.num
		remote.log.manager.fetch.quota.window.size.seconds remote.log.manager.follower.thread.pool.size
		remote.log.manager.task.interval.ms remote.log.manager.task.retry.backoff.max.ms
		remote.log.manager.task.retry.backoff.ms remote.log.manager.task.retry.jitter
		remote.log.manager.thread.pool.size remote.log.metadata.custom.metadata.max.bytes
		remote.log.metadata.manager.class.name remote.log.metadata.manager.class.path
		remote.log.metadata.manager.impl.prefix remote.log.metadata.manager.listener.name
		remote.log.reader.max.pending.tasks remote.log.reader.threads remote.log.storage.manager.class.name
		remote.log.storage.manager.class.path remote.log.storage.manager.impl.prefix`},
	{why: whyPlansAtOnce, keys: `
		group.share.assignor.offload.enable group.streams.assignor.offload.enable`},
	{why: "Java plug-ins cannot run in kaas; share state and dead-letter topics are built in, and topology descriptions are not stored", keys: `
		group.share.dlq.manager.class.name group.share.persister.class.name
		group.streams.topology.description.plugin.class`},
	{why: "share state is written uncompressed", keys: `
		share.coordinator.state.topic.compression.codec`},
	{why: "delegation tokens and GSSAPI are not built", keys: `
		delegation.token.expiry.check.interval.ms delegation.token.expiry.time.ms delegation.token.max.lifetime.ms
		delegation.token.secret.key sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin
		sasl.kerberos.principal.to.local.rules sasl.kerberos.service.name sasl.kerberos.ticket.renew.jitter
		sasl.kerberos.ticket.renew.window.factor`},
	{why: whyNoPeers, keys: `
		sasl.client.callback.handler.class sasl.login.callback.handler.class sasl.login.class
		sasl.login.connect.timeout.ms sasl.login.read.timeout.ms sasl.login.refresh.buffer.seconds
		sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor sasl.login.refresh.window.jitter
		sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms sasl.oauthbearer.assertion.algorithm
		sasl.oauthbearer.assertion.claim.aud sasl.oauthbearer.assertion.claim.exp.seconds
		sasl.oauthbearer.assertion.claim.iss sasl.oauthbearer.assertion.claim.jti.include
		sasl.oauthbearer.assertion.claim.nbf.seconds sasl.oauthbearer.assertion.claim.sub
		sasl.oauthbearer.assertion.file sasl.oauthbearer.assertion.private.key.file
		sasl.oauthbearer.assertion.private.key.passphrase sasl.oauthbearer.assertion.template.file
		sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.client.credentials.client.secret
		sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.scope sasl.oauthbearer.token.endpoint.url
		ssl.allow.dn.changes ssl.allow.san.changes`},
	{why: whyGoTLS, keys: `
		security.providers`},
	{why: "a request that adds a partition waits for the previous transaction to end instead of retrying", keys: `
		add.partitions.to.txn.retry.backoff.max.ms add.partitions.to.txn.retry.backoff.ms`},
	{why: "all coordinators load their logs with a fixed read size", keys: `
		share.coordinator.load.buffer.size transaction.state.log.load.buffer.size`},
	{why: "prepared transactions (KIP-939) are not built", keys: `
		transaction.two.phase.commit.enable`},
	{why: "quotas are counted over one second, and controller_mutation_rate over 11 seconds", keys: `
		controller.quota.window.num controller.quota.window.size.seconds quota.window.num quota.window.size.seconds`},
	{why: "metrics are served at http.address", keys: `
		auto.include.jmx.reporter kafka.metrics.polling.interval.secs kafka.metrics.reporters metric.reporters
		metrics.num.samples metrics.recording.level metrics.sample.window.ms`},
	{why: "nothing in kaas corresponds to it", keys: `
		cordoned.log.dirs delete.records.purgatory.purge.interval.requests
		fetch.purgatory.purge.interval.requests group.coordinator.background.threads
		group.coordinator.cached.buffer.max.bytes group.coordinator.rebalance.protocols group.coordinator.threads
		log.dir.failure.timeout.ms offsets.load.buffer.size
		producer.purgatory.purge.interval.requests share.coordinator.cached.buffer.max.bytes
		share.coordinator.threads share.fetch.purgatory.purge.interval.requests`},
	{why: "Kafka 4 has removed it as well", keys: `
		broker.id.generation.enable delegation.token.master.key group.coordinator.new.enable
		inter.broker.protocol.version log.message.downconversion.enable log.message.format.version
		offsets.commit.required.acks password.encoder.cipher.algorithm
		password.encoder.iterations password.encoder.key.length password.encoder.keyfactory.algorithm
		password.encoder.old.secret password.encoder.secret quota.consumer.default quota.producer.default
		reserved.broker.max.id zookeeper.clientCnxnSocket zookeeper.connect zookeeper.connection.timeout.ms
		zookeeper.max.in.flight.requests zookeeper.metadata.migration.enable zookeeper.session.timeout.ms
		zookeeper.set.acl zookeeper.ssl.cipher.suites zookeeper.ssl.client.enable zookeeper.ssl.crl.enable
		zookeeper.ssl.enabled.protocols zookeeper.ssl.endpoint.identification.algorithm
		zookeeper.ssl.keystore.location zookeeper.ssl.keystore.password zookeeper.ssl.keystore.type
		zookeeper.ssl.ocsp.enable zookeeper.ssl.protocol zookeeper.ssl.truststore.location
		zookeeper.ssl.truststore.password zookeeper.ssl.truststore.type zookeeper.sync.time.ms`},
}

var inertIndex = sync.OnceValue(func() map[string]string {
	index := make(map[string]string, 384)
	for _, group := range inertGroups {
		for key := range strings.FieldsSeq(group.keys) {
			index[key] = group.why
		}
	}
	return index
})

// InertKey says why a broker key of Kafka without a row in [BrokerKeys] has no
// effect; ok is false for a key that Kafka does not have. Keys below
// listener.name.<listener>. and listener.name.<listener>.<mechanism>. count as
// the key that they narrow.
func InertKey(name string) (why string, ok bool) {
	if why, ok := inertIndex()[name]; ok {
		return why, true
	}
	if strings.HasPrefix(name, "confluent.") {
		return "it belongs to Confluent Platform", true
	}
	rest, narrowed := strings.CutPrefix(name, "listener.name.")
	for narrowed {
		if _, rest, narrowed = strings.Cut(rest, "."); !narrowed {
			break
		}
		if why, ok := inertIndex()[rest]; ok {
			return why, true
		}
		if key := BrokerKey(rest); key != nil {
			if perListener(rest) {
				return "no listener uses it", true
			}
			return "this key cannot be set for a single listener", true
		}
	}
	return "", false
}

// InertGroup is a set of keys that have no effect for one reason.
type InertGroup struct {
	Why  string
	Keys []string
}

// InertKeys lists the keys for which [InertKey] is true, by reason.
func InertKeys() []InertGroup {
	groups := make([]InertGroup, 0, len(inertGroups))
	for _, g := range inertGroups {
		groups = append(groups, InertGroup{g.why, strings.Fields(g.keys)})
	}
	return groups
}
