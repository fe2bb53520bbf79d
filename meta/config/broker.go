package config

// Broker is the configuration of one broker: a typed field for every key that
// kaas honours. Names are the key's words, the unit is the last word. It is
// immutable once LoadBroker has returned it, but for the layers that SetDynamic
// replaces.
type Broker struct {
	// ClusterID comes from the environment variable CLUSTER_ID, as in Kafka's
	// container image, or for a new data directory from KAFKA_KRAFT_CLUSTER_ID.
	// "" means: the one of the data directory, or a new one.
	ClusterID string
	// InitialTopics and InitialUsers are created at the start unless they exist.
	InitialTopics []InitialTopic
	InitialUsers  []InitialUser
	// Dev is the in-memory mode (--dev); no key sets it.
	Dev bool
	// Ephemeral is set by LoadEphemeral (--ephemeral): nothing is synced, and LogDirs are temporary.
	Ephemeral bool
	// LoopbackByDefault says that the listener is on localhost because no setting names an address.
	LoopbackByDefault bool
	// ListenersAbsent says that the key listeners was not given. IsSet is true if others imply it.
	ListenersAbsent bool

	image imageState

	NodeID     int32  `key:"node.id"`
	BrokerRack string `key:"broker.rack"`

	// Listeners are parsed from listeners, advertised.listeners,
	// listener.security.protocol.map and controller.listener.names.
	Listeners []Listener
	LogDirs   []string // log.dirs, else log.dir; none empty

	HTTPAddress   string `key:"http.address"` // "" is off
	HTTPTLSEnable bool   `key:"http.tls.enable"`
	HTTPAuthUsers string `key:"http.auth.users"` // see HTTPUsers

	// console
	HTTPConsoleEnable         bool     `key:"http.console.enable"`
	HTTPConsoleMessagesEnable bool     `key:"http.console.messages.enable"`
	HTTPConsoleChangesEnable  bool     `key:"http.console.changes.enable"`
	HTTPConsoleTrustLoopback  bool     `key:"http.console.trust.loopback"`
	HTTPConsoleAllowedHosts   []string `key:"http.console.allowed.hosts"`

	MetricsLagMaxSeries int32 `key:"metrics.lag.max.series"`

	// profiling
	ProfilingPyroscopeServerAddress     string   `key:"profiling.pyroscope.server.address"` // "" is off
	ProfilingPyroscopeApplicationName   string   `key:"profiling.pyroscope.application.name"`
	ProfilingPyroscopeTenantID          string   `key:"profiling.pyroscope.tenant.id"`
	ProfilingPyroscopeBasicAuthUser     string   `key:"profiling.pyroscope.basic.auth.user"`
	ProfilingPyroscopeBasicAuthPassword string   `key:"profiling.pyroscope.basic.auth.password"`
	ProfilingPyroscopeLabels            []string `key:"profiling.pyroscope.labels"` // name=value
	ProfilingPyroscopeProfileTypes      []string `key:"profiling.pyroscope.profile.types"`
	ProfilingPyroscopeUploadIntervalMs  int64    `key:"profiling.pyroscope.upload.interval.ms"`
	ProfilingMutexProfileFraction       int32    `key:"profiling.mutex.profile.fraction"`
	ProfilingBlockProfileRateNs         int32    `key:"profiling.block.profile.rate.ns"`
	ProfilingAPILabelsEnable            bool     `key:"profiling.api.labels.enable"`
	ProfilingPprofEnable                bool     `key:"profiling.pprof.enable"`

	// netio
	NumNetworkThreads         int32 `key:"num.network.threads"`         // with num.io.threads; 0: one for each CPU
	SocketSendBufferBytes     int32 `key:"socket.send.buffer.bytes"`    // -1: the system's
	SocketReceiveBufferBytes  int32 `key:"socket.receive.buffer.bytes"` // -1: the system's
	SocketRequestMaxBytes     int32 `key:"socket.request.max.bytes"`
	SocketListenBacklogSize   int32 `key:"socket.listen.backlog.size"` // 0: the system's
	SocketLocalRenoEnable     bool  `key:"socket.local.reno.enable"`
	QueuedMaxRequestBytes     int64 `key:"queued.max.request.bytes"`
	MaxConnections            int32 `key:"max.connections"`
	MaxConnectionsPerIP       int32 `key:"max.connections.per.ip"`
	ConnectionsMaxIdleMs      int64 `key:"connections.max.idle.ms"`
	UnstableAPIVersionsEnable bool  `key:"unstable.api.versions.enable"`

	MaxConnectionsPerIPOverrides string `key:"max.connections.per.ip.overrides"` // see CurrentConnectionOverrides
	MaxConnectionCreationRate    int32  `key:"max.connection.creation.rate"`

	// topics
	NumPartitions                                               int32 `key:"num.partitions"`
	DefaultReplicationFactor                                    int32 `key:"default.replication.factor"`
	AutoCreateTopicsEnable                                      bool  `key:"auto.create.topics.enable"`
	DeleteTopicEnable                                           bool  `key:"delete.topic.enable"`
	ControllerUnstableAllowInternalCoordinatorPartitionIncrease bool  `key:"controller.unstable.allow.internal.coordinator.partition.increase"`
	TopicTrashRetentionMs                                       int64 `key:"topic.trash.retention.ms"`
	// TopicDefaults is what a topic without overrides gets by file, environment and
	// overrides; CurrentTopicDefaults has what is in force.
	TopicDefaults Topic

	// fetch
	FetchMaxBytes                        int32 `key:"fetch.max.bytes"`
	MaxIncrementalFetchSessionCacheSlots int32 `key:"max.incremental.fetch.session.cache.slots"`
	MaxRequestPartitionSizeLimit         int32 `key:"max.request.partition.size.limit"`

	// log store
	NumRecoveryThreadsPerDataDir  int32   `key:"num.recovery.threads.per.data.dir"`
	LogRetentionCheckIntervalMs   int64   `key:"log.retention.check.interval.ms"`
	LogCleanerEnable              bool    `key:"log.cleaner.enable"`
	LogCleanerThreads             int32   `key:"log.cleaner.threads"`
	LogCleanerBackoffMs           int64   `key:"log.cleaner.backoff.ms"`
	LogCleanerDedupeBufferSize    int64   `key:"log.cleaner.dedupe.buffer.size"`
	LogCleanerIOMaxBytesPerSecond float64 `key:"log.cleaner.io.max.bytes.per.second"`
	LogCleanerIOBufferSize        int32   `key:"log.cleaner.io.buffer.size"`
	LogCleanerIOBufferLoadFactor  float64 `key:"log.cleaner.io.buffer.load.factor"`

	LogScrubIntervalMs          int64 `key:"log.scrub.interval.ms"`
	LogScrubIOMaxBytesPerSecond int64 `key:"log.scrub.io.max.bytes.per.second"`
	ProducerIDExpirationMs      int32 `key:"producer.id.expiration.ms"`

	ProducerIDExpirationCheckIntervalMs     int32 `key:"producer.id.expiration.check.interval.ms"`
	LogInitialTaskDelayMs                   int64 `key:"log.initial.task.delay.ms"`
	LogFlushOffsetCheckpointIntervalMs      int32 `key:"log.flush.offset.checkpoint.interval.ms"`
	LogFlushStartOffsetCheckpointIntervalMs int32 `key:"log.flush.start.offset.checkpoint.interval.ms"`
	LogMountCheckEnable                     bool  `key:"log.mount.check.enable"`

	// object storage
	ObjectStorageURL             string `key:"object.storage.url"` // "" is off
	ObjectStorageIntervalMs      int64  `key:"object.storage.interval.ms"`
	ObjectStorageRestoreWindowMs int64  `key:"object.storage.restore.window.ms"`
	ObjectStorageCacheDir        string `key:"object.storage.cache.dir"` // "" depends on the mode
	ObjectStorageCacheBytes      int64  `key:"object.storage.cache.bytes"`

	MirrorSourceConfig      string `key:"mirror.source.config"` // "" is off
	MirrorTopics            string `key:"mirror.topics"`
	MirrorTopicsExclude     string `key:"mirror.topics.exclude"`
	MirrorBesideSchemas     bool   `key:"mirror.allow.earlier.schemas"`
	MirrorGroups            string `key:"mirror.groups"`
	MirrorGroupsExclude     string `key:"mirror.groups.exclude"`
	MirrorMaxBytesPerSecond int64  `key:"mirror.max.bytes.per.second"` // 0: no limit
	MirrorSyncIntervalMs    int64  `key:"mirror.sync.interval.ms"`

	RemoteLogStorageSystemEnable      bool  `key:"remote.log.storage.system.enable"`
	RemoteFetchMaxWaitMs              int32 `key:"remote.fetch.max.wait.ms"`
	RemoteListOffsetsRequestTimeoutMs int64 `key:"remote.list.offsets.request.timeout.ms"`

	// groups
	OffsetsTopicNumPartitions       int32 `key:"offsets.topic.num.partitions"`
	OffsetsTopicSegmentBytes        int32 `key:"offsets.topic.segment.bytes"`
	OffsetsCommitTimeoutMs          int32 `key:"offsets.commit.timeout.ms"`
	OffsetMetadataMaxBytes          int32 `key:"offset.metadata.max.bytes"`
	OffsetsRetentionMinutes         int32 `key:"offsets.retention.minutes"`
	OffsetsRetentionCheckIntervalMs int64 `key:"offsets.retention.check.interval.ms"`
	GroupMinSessionTimeoutMs        int32 `key:"group.min.session.timeout.ms"`
	GroupMaxSessionTimeoutMs        int32 `key:"group.max.session.timeout.ms"`
	GroupInitialRebalanceDelayMs    int32 `key:"group.initial.rebalance.delay.ms"`
	GroupMaxSize                    int32 `key:"group.max.size"`

	GroupConsumerSessionTimeoutMs       int32    `key:"group.consumer.session.timeout.ms"`
	GroupConsumerHeartbeatIntervalMs    int32    `key:"group.consumer.heartbeat.interval.ms"`
	GroupConsumerMaxSize                int32    `key:"group.consumer.max.size"`
	GroupConsumerAssignors              []string `key:"group.consumer.assignors"`
	GroupConsumerMigrationPolicy        string   `key:"group.consumer.migration.policy"`
	GroupConsumerAssignmentIntervalMs   int32    `key:"group.consumer.assignment.interval.ms"`
	GroupConsumerRegexRefreshIntervalMs int32    `key:"group.consumer.regex.refresh.interval.ms"`
	// Bounds of what the configuration of a group may say.
	GroupConsumerMinSessionTimeoutMs     int32 `key:"group.consumer.min.session.timeout.ms"`
	GroupConsumerMaxSessionTimeoutMs     int32 `key:"group.consumer.max.session.timeout.ms"`
	GroupConsumerMinHeartbeatIntervalMs  int32 `key:"group.consumer.min.heartbeat.interval.ms"`
	GroupConsumerMaxHeartbeatIntervalMs  int32 `key:"group.consumer.max.heartbeat.interval.ms"`
	GroupConsumerMinAssignmentIntervalMs int32 `key:"group.consumer.min.assignment.interval.ms"`
	GroupConsumerMaxAssignmentIntervalMs int32 `key:"group.consumer.max.assignment.interval.ms"`

	// groups of all types
	GroupCoordinatorMaxGroups  int32 `key:"group.coordinator.max.groups"`
	GroupCoordinatorMaxMembers int32 `key:"group.coordinator.max.members"`

	// share groups
	GroupShareSessionTimeoutMs                  int32    `key:"group.share.session.timeout.ms"`
	GroupShareMinSessionTimeoutMs               int32    `key:"group.share.min.session.timeout.ms"`
	GroupShareMaxSessionTimeoutMs               int32    `key:"group.share.max.session.timeout.ms"`
	GroupShareHeartbeatIntervalMs               int32    `key:"group.share.heartbeat.interval.ms"`
	GroupShareMinHeartbeatIntervalMs            int32    `key:"group.share.min.heartbeat.interval.ms"`
	GroupShareMaxHeartbeatIntervalMs            int32    `key:"group.share.max.heartbeat.interval.ms"`
	GroupShareAssignmentIntervalMs              int32    `key:"group.share.assignment.interval.ms"`
	GroupShareMinAssignmentIntervalMs           int32    `key:"group.share.min.assignment.interval.ms"`
	GroupShareMaxAssignmentIntervalMs           int32    `key:"group.share.max.assignment.interval.ms"`
	GroupShareMaxSize                           int32    `key:"group.share.max.size"`
	GroupShareAssignors                         []string `key:"group.share.assignors"`
	GroupShareInitializeRetryIntervalMs         int32    `key:"group.share.initialize.retry.interval.ms"`
	GroupShareMaxShareSessions                  int32    `key:"group.share.max.share.sessions"`
	GroupShareRecordLockDurationMs              int32    `key:"group.share.record.lock.duration.ms"`
	GroupShareMinRecordLockDurationMs           int32    `key:"group.share.min.record.lock.duration.ms"`
	GroupShareMaxRecordLockDurationMs           int32    `key:"group.share.max.record.lock.duration.ms"`
	GroupShareDeliveryCountLimit                int32    `key:"group.share.delivery.count.limit"`
	GroupShareMinDeliveryCountLimit             int32    `key:"group.share.min.delivery.count.limit"`
	GroupShareMaxDeliveryCountLimit             int32    `key:"group.share.max.delivery.count.limit"`
	GroupSharePartitionMaxRecordLocks           int32    `key:"group.share.partition.max.record.locks"`
	GroupShareMinPartitionMaxRecordLocks        int32    `key:"group.share.min.partition.max.record.locks"`
	GroupShareMaxPartitionMaxRecordLocks        int32    `key:"group.share.max.partition.max.record.locks"`
	ErrorsDeadLetterQueueAutoCreateTopicsEnable bool     `key:"errors.deadletterqueue.auto.create.topics.enable"` // see CurrentDeadLetterTopics
	ErrorsDeadLetterQueueTopicNamePrefix        string   `key:"errors.deadletterqueue.topic.name.prefix"`         // see CurrentDeadLetterTopics

	// the share coordinator
	ShareCoordinatorStateTopicNumPartitions          int32 `key:"share.coordinator.state.topic.num.partitions"`
	ShareCoordinatorStateTopicSegmentBytes           int32 `key:"share.coordinator.state.topic.segment.bytes"`
	ShareCoordinatorSnapshotUpdateRecordsPerSnapshot int32 `key:"share.coordinator.snapshot.update.records.per.snapshot"`
	ShareCoordinatorWriteTimeoutMs                   int32 `key:"share.coordinator.write.timeout.ms"`
	ShareCoordinatorStateTopicPruneIntervalMs        int32 `key:"share.coordinator.state.topic.prune.interval.ms"`

	// streams groups
	GroupStreamsSessionTimeoutMs        int32    `key:"group.streams.session.timeout.ms"`
	GroupStreamsMinSessionTimeoutMs     int32    `key:"group.streams.min.session.timeout.ms"`
	GroupStreamsMaxSessionTimeoutMs     int32    `key:"group.streams.max.session.timeout.ms"`
	GroupStreamsHeartbeatIntervalMs     int32    `key:"group.streams.heartbeat.interval.ms"`
	GroupStreamsMinHeartbeatIntervalMs  int32    `key:"group.streams.min.heartbeat.interval.ms"`
	GroupStreamsMaxHeartbeatIntervalMs  int32    `key:"group.streams.max.heartbeat.interval.ms"`
	GroupStreamsAssignmentIntervalMs    int32    `key:"group.streams.assignment.interval.ms"`
	GroupStreamsMinAssignmentIntervalMs int32    `key:"group.streams.min.assignment.interval.ms"`
	GroupStreamsMaxAssignmentIntervalMs int32    `key:"group.streams.max.assignment.interval.ms"`
	GroupStreamsMaxSize                 int32    `key:"group.streams.max.size"`
	GroupStreamsAssignors               []string `key:"group.streams.assignors"`
	GroupStreamsInitialRebalanceDelayMs int32    `key:"group.streams.initial.rebalance.delay.ms"`
	GroupStreamsNumStandbyReplicas      int32    `key:"group.streams.num.standby.replicas"`
	GroupStreamsMaxStandbyReplicas      int32    `key:"group.streams.max.standby.replicas"`
	GroupStreamsRackAwareAssignmentTags []string `key:"group.streams.rack.aware.assignment.tags"`
	GroupStreamsTaskOffsetIntervalMs    int32    `key:"group.streams.task.offset.interval.ms"`
	GroupStreamsMinTaskOffsetIntervalMs int32    `key:"group.streams.min.task.offset.interval.ms"`
	GroupStreamsMaxWarmupReplicas       int32    `key:"group.streams.max.warmup.replicas"`
	GroupStreamsAcceptableRecoveryLag   int64    `key:"group.streams.acceptable.recovery.lag"`

	// client metrics
	TelemetryMaxBytes         int32 `key:"telemetry.max.bytes"`
	MetricsClientMaxInstances int32 `key:"metrics.client.max.instances"`
	MetricsClientMaxSeries    int32 `key:"metrics.client.max.series"`

	// transactions
	TransactionStateLogNumPartitions                     int32 `key:"transaction.state.log.num.partitions"`
	TransactionStateLogSegmentBytes                      int32 `key:"transaction.state.log.segment.bytes"`
	TransactionMaxTimeoutMs                              int32 `key:"transaction.max.timeout.ms"`
	TransactionalIDExpirationMs                          int32 `key:"transactional.id.expiration.ms"`
	TransactionAbortTimedOutTransactionCleanupIntervalMs int32 `key:"transaction.abort.timed.out.transaction.cleanup.interval.ms"`
	TransactionPartitionVerificationEnable               bool  `key:"transaction.partition.verification.enable"`
	TransactionRemoveExpiredTransactionCleanupIntervalMs int32 `key:"transaction.remove.expired.transaction.cleanup.interval.ms"`

	// security
	SaslEnabledMechanisms                 []string `key:"sasl.enabled.mechanisms"` // of all listeners at the start
	SaslServerMaxReceiveSize              int32    `key:"sasl.server.max.receive.size"`
	ConnectionsMaxReauthMs                int64    `key:"connections.max.reauth.ms"`
	ConnectionFailedAuthenticationDelayMs int32    `key:"connection.failed.authentication.delay.ms"`
	AuthorizerClassName                   string   `key:"authorizer.class.name"`
	SuperUsers                            string   `key:"super.users"` // see SuperUserList
	AllowEveryoneIfNoACLFound             bool     `key:"allow.everyone.if.no.acl.found"`

	AuditLogEnable     bool   `key:"audit.log.enable"`
	AdminCompatibility string `key:"admin.compatibility"` // see KafkaCompatibleAdmin

	// admin
	AdminWorkers           int32  `key:"admin.workers"`
	AdminQueueSize         int32  `key:"admin.queue.size"`
	AdminArgoCDEnabled     bool   `key:"admin.argocd.enabled"`
	AdminArgoCDApplication string `key:"admin.argocd.application"`
	AdminArgoCDNamespace   string `key:"admin.argocd.namespace"`
	// Values of Argo CD's annotations; none leaves the annotation out.
	AdminArgoCDSyncOptions    []string `key:"admin.argocd.sync.options"`
	AdminArgoCDCompareOptions []string `key:"admin.argocd.compare.options"`
	// CEL expressions; "" is none.
	CreateTopicPolicy string `key:"create.topic.policy"`
	AlterConfigPolicy string `key:"alter.config.policy"`
	DeleteTopicPolicy string `key:"delete.topic.policy"`

	// cluster mode
	KubernetesClusterName     string   `key:"kubernetes.cluster.name"`     // see KubernetesCluster
	KubernetesWatchNamespaces []string `key:"kubernetes.watch.namespaces"` // "*" is all

	KubernetesNamespacePrefixes []string `key:"kubernetes.namespace.prefixes"` // see PrefixesOf
	PeerAddress                 string   `key:"peer.address"`
	AutoLeaderRebalanceEnable   bool     `key:"auto.leader.rebalance.enable"`
	BrokerSessionTimeoutMs      int32    `key:"broker.session.timeout.ms"`
	BrokerHeartbeatIntervalMs   int32    `key:"broker.heartbeat.interval.ms"`

	// protocolOf is listener.security.protocol.map.
	protocolOf map[string]string
	// set holds the raw value of every known key that was set, for Describe.
	set map[string]string
	// dynamic lies over set; nil in a zero Broker, which has no dynamic configuration.
	dynamic *dynamicState
}

// Listener is one entry of listeners with its advertised counterpart.
type Listener struct {
	Name     string // Kafka's listener name, upper case
	Protocol string // PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL
	Host     string // "" binds every address
	Port     int32  // 0 takes any free port
	// AdvertisedHost "" means that a client is told the address that it
	// connected to, and AdvertisedPort 0 the port.
	AdvertisedHost string
	AdvertisedPort int32
}
