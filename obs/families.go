package obs

// Kind is the type of a family in Prometheus' text format.
type Kind string

// Kinds of families.
const (
	KindCounter   Kind = "counter"
	KindGauge     Kind = "gauge"
	KindHistogram Kind = "histogram"
)

// Family is what all series of one name share. docs/reference/metrics.md is written from this table.
type Family struct {
	Name   string
	Kind   Kind
	Labels []string
	Help   string
	Kafka  string // the MBean and, after a blank, the attribute that says the same of Apache Kafka; empty: it has none
}

// Families are all that a Registry knows, in the order in which they are documented. A series of another name is a bug.
var Families = []Family{
	{"kaas_build_info", KindGauge, []string{"version", "go"}, "Always 1.", ""},
	{"kaas_ready", KindGauge, nil, "1 while /readyz reports ready, otherwise 0.", ""},

	{"kaas_requests_total", KindCounter, []string{"api"}, "Requests that were answered.", "kafka.network:type=RequestMetrics,name=RequestsPerSec"},
	{"kaas_request_bytes_total", KindCounter, []string{"api"}, "Bytes of requests that were answered.", "kafka.network:type=RequestMetrics,name=RequestBytes"},
	{"kaas_request_seconds", KindHistogram, []string{"api"}, "Time from the arrival of a request to its response. It includes the wait for records in Fetch, and the wait for the commit in Produce with acks=all.", "kafka.network:type=RequestMetrics,name=TotalTimeMs"},
	{"kaas_requests_refused_total", KindCounter, []string{"reason"}, "Requests that were rejected, by reason.", "kafka.network:type=RequestMetrics,name=ErrorsPerSec"},
	{"kaas_request_errors_total", KindCounter, []string{"api", "code", "error"}, "Error codes in responses, by number and name. Each partition or other entry with an error counts once. A series appears with its first error.", "kafka.network:type=RequestMetrics,name=ErrorsPerSec"},
	{"kaas_authorization_denied_total", KindCounter, []string{"operation", "resource_type"}, "Authorization checks that were denied. The log has the principal and the resource. Counted only when ACLs are enforced.", ""},
	{"kaas_requests_in_flight", KindGauge, nil, "Requests that were read and whose response has not been sent.", ""},
	{"kaas_pool_requests", KindGauge, []string{"pool"}, "Requests that are running or queued in a worker pool: admin (topics, ACLs, configuration), data (requests that may wait for a disk) or telemetry (clients' metrics).", ""},
	{"kaas_pool_workers", KindGauge, []string{"pool"}, "Workers in a pool. Requests beyond this number are queued.", ""},
	{"kaas_throttled_total", KindCounter, []string{"quota"}, "Responses that throttled a client because of a client quota.", ""},
	{"kaas_throttled_seconds_total", KindCounter, []string{"quota"}, "Total throttle time in responses.", "kafka.server:type=Produce throttle-time"},

	{"kaas_client_metric_value", KindGauge, []string{"name", "client_id", "client_instance_id", "topic", "partition", "node_id", "attributes"}, "A gauge that a client pushed for a client metrics subscription.", ""},
	{"kaas_client_metric_total", KindCounter, []string{"name", "client_id", "client_instance_id", "topic", "partition", "node_id", "attributes"}, "A counter of a client, summed over its pushes to this broker.", ""},
	{"kaas_client_info", KindGauge, []string{"client_id", "client_instance_id", "software_name", "software_version", "client_rack", "group_id", "group_instance_id", "group_member_id", "transactional_id"}, "Always 1. Describes a client instance that has pushed values.", ""},
	{"kaas_client_instances", KindGauge, nil, "Client instances that have asked for their subscriptions or pushed, and have not expired.", "kafka.server:type=client-metrics instance-count"},
	{"kaas_client_series", KindGauge, nil, "Series of clients' metrics, which metrics.client.max.series bounds.", ""},
	{"kaas_client_points_dropped_total", KindCounter, []string{"reason"}, "Data points of accepted pushes that are not shown, by reason.", ""},

	{"kaas_connections", KindGauge, nil, "Open connections on the Kafka listeners.", "kafka.server:type=socket-server-metrics connection-count"},
	{"kaas_connections_accepted_total", KindCounter, nil, "Connections that were accepted.", "kafka.server:type=socket-server-metrics connection-creation-total"},
	{"kaas_connections_refused_total", KindCounter, nil, "Connections closed at once because of max.connections.per.ip.", ""},
	{"kaas_connections_delayed_total", KindCounter, nil, "Connections that had to wait for others to close because of max.connections.", ""},
	{"kaas_connections_rate_delayed_total", KindCounter, nil, "Connections that had to wait because of max.connection.creation.rate.", ""},
	{"kaas_connections_rate_refused_total", KindCounter, nil, "Connections closed because of the connection_creation_rate quota of their address.", ""},
	{"kaas_tls_handshakes_failed_total", KindCounter, nil, "TLS handshakes on the Kafka listeners that failed, timed out or gave way to a new connection.", ""},
	{"kaas_received_bytes_total", KindCounter, nil, "Bytes received from clients.", "kafka.server:type=socket-server-metrics incoming-byte-total"},
	{"kaas_sent_bytes_total", KindCounter, nil, "Bytes sent to clients.", "kafka.server:type=socket-server-metrics outgoing-byte-total"},
	{"kaas_outbound_bytes", KindGauge, nil, "Bytes of completed responses that wait to be sent.", ""},
	{"kaas_network_wakes_total", KindCounter, nil, "Times that another goroutine woke a network event loop.", ""},

	{"kaas_resources", KindGauge, []string{"kind", "ready"}, "Resources by their Ready condition: True, False (the spec was rejected and the previous one stays in effect) or Unknown (not reconciled yet).", ""},
	{"kaas_resource_files_unreadable", KindGauge, nil, "Resource files that cannot be read. Their last valid content stays in effect, and the log names them.", ""},
	{"kaas_kubernetes_requests_total", KindCounter, []string{"verb", "resource"}, "Requests sent to the Kubernetes API server in cluster mode, including those that failed.", ""},
	{"kaas_controller_active", KindGauge, nil, "1 while this broker is the controller in cluster mode, otherwise 0.", "kafka.controller:type=KafkaController,name=ActiveControllerCount"},
	{"kaas_controller_brokers", KindGauge, []string{"phase"}, "Brokers that are starting, running, stopping or stopped. Only the controller reports it.", "kafka.controller:type=KafkaController,name=ActiveBrokerCount"},
	{"kaas_controller_offline_partitions", KindGauge, nil, "Partitions without a leader. Only the controller reports it.", "kafka.controller:type=KafkaController,name=OfflinePartitionsCount"},
	{"kaas_controller_moving_partitions", KindGauge, nil, "Partitions that are on their way to another broker. Only the controller reports it.", "kafka.server:type=ReplicaManager,name=ReassigningPartitions"},
	{"kaas_controller_failovers_total", KindCounter, nil, "Brokers that this controller declared dead because their Lease expired.", "kafka.controller:type=KafkaController,name=TimedOutBrokerHeartbeatCount"},
	{"kaas_controller_detection_seconds", KindHistogram, nil, "Time from the last renewal of a broker's Lease until this controller declared the broker dead.", ""},
	{"kaas_controller_moves_total", KindCounter, []string{"reason"}, "Partitions that this controller sent to another broker, for failover or balance.", ""},
	{"kaas_operator_leader", KindGauge, nil, "1 while this operator holds the Lease, otherwise 0. Only the operator reports it.", ""},
	{"kaas_operator_events_total", KindCounter, []string{"result"}, "Kubernetes Events that were written, dropped because there were too many, or failed. Only the operator reports it.", ""},

	{"kaas_topics", KindGauge, nil, "Topics with data on this broker, including internal topics.", "kafka.controller:type=KafkaController,name=GlobalTopicCount"},
	{"kaas_topic_partitions", KindGauge, []string{"topic"}, "Partitions of a topic. Only the first 1,000 topics by name have per-topic series.", ""},
	{"kaas_topic_records_total", KindCounter, []string{"topic"}, "Sum of the log end offsets of a topic. Its rate is records per second.", "kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec"},
	{"kaas_topic_received_records_total", KindCounter, []string{"topic"}, "Records that producers appended to a topic on this broker. It does not jump when partitions move between brokers.", "kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec"},
	{"kaas_topic_received_bytes_total", KindCounter, []string{"topic"}, "Bytes of the batches that producers appended to a topic on this broker, as they are stored.", "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec"},
	{"kaas_topic_sent_bytes_total", KindCounter, []string{"topic"}, "Bytes of a topic's batches in this broker's fetch responses.", "kafka.server:type=BrokerTopicMetrics,name=BytesOutPerSec"},
	{"kaas_topic_size_bytes", KindGauge, []string{"topic"}, "Bytes of a topic's segments.", "kafka.log:type=Log,name=Size"},

	{"kaas_topics_cleanup_paused", KindGauge, nil, "Topics without retention and compaction because their configuration or the topic defaults are not known. The log has the reason.", ""},
	{"kaas_trash_topics", KindGauge, nil, "Topics in the trash.", ""},
	{"kaas_trash_bytes", KindGauge, nil, "Bytes of the segments of topics in the trash.", ""},
	{"kaas_partitions_unclaimed", KindGauge, nil, "Partitions in the log directories that no topic resource claims. They are not served, expired or compacted.", ""},
	{"kaas_partitions", KindGauge, nil, "Partitions on this broker, including offline ones.", "kafka.server:type=ReplicaManager,name=PartitionCount"},
	{"kaas_partitions_offline", KindGauge, nil, "Partitions that are not served: a disk failed, or they could not be recovered. /readyz names them.", "kafka.server:type=ReplicaManager,name=OfflineReplicaCount"},
	{"kaas_partitions_stalled", KindGauge, nil, "Partitions whose disk does not respond.", ""},
	{"kaas_partitions_moving", KindGauge, nil, "Partitions that are being moved to another log directory.", ""},
	{"kaas_partitions_reopened_total", KindCounter, nil, "Partitions that were reopened after a disk failure.", ""},
	{"kaas_incarnation", KindGauge, nil, "Cluster mode: the number of this broker's directory below incarnations/. It rises when the broker has been declared dead.", ""},
	{"kaas_partitions_failing", KindGauge, nil, "Cluster mode: partitions that are offline because this broker cannot open them or take them over. The log says why.", ""},
	{"kaas_takeover_partitions_total", KindCounter, nil, "Cluster mode: partitions that this broker has taken over from dead brokers.", ""},
	{"kaas_takeover_copied_bytes_total", KindCounter, nil, "Cluster mode: bytes that takeovers have copied. All other records are hard-linked.", ""},
	{"kaas_takeover_seconds", KindHistogram, nil, "Cluster mode: time to take over one batch of partitions.", ""},
	{"kaas_move_partitions_total", KindCounter, nil, "Cluster mode: partitions that this broker has handed to other brokers.", ""},
	{"kaas_move_seconds", KindHistogram, nil, "Cluster mode: time from stopping a batch of partitions to giving them to their new leaders.", ""},
	{"kaas_log_dir_partitions", KindGauge, []string{"dir"}, "Partitions in a log directory.", ""},
	{"kaas_log_dir_missing", KindGauge, []string{"dir"}, "1 if a log directory that may hold partitions is missing, otherwise 0.", "kafka.log:type=LogManager,name=LogDirectoryOffline"},
	{"kaas_log_dir_size_bytes", KindGauge, []string{"dir"}, "Bytes of the segments in a log directory.", ""},
	{"kaas_log_dir_volume_bytes", KindGauge, []string{"dir"}, "Size of the volume that holds a log directory. With --dev the only directory is named memory, and this is the machine's memory.", ""},
	{"kaas_log_dir_usable_bytes", KindGauge, []string{"dir"}, "Free bytes that the broker can use on the volume of a log directory.", ""},

	{"kaas_commit_round_seconds", KindHistogram, nil, "Duration of group commit rounds. A round writes and syncs a log directory's journal once for all partitions with new records.", "kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs"},
	{"kaas_commit_round_partitions_total", KindCounter, nil, "Partitions committed in group commit rounds. Divided by the number of rounds, it gives the partitions per sync.", ""},
	{"kaas_commit_files_seconds", KindHistogram, nil, "Duration of commits that sync a partition's own files, because the data is too large for the journal or there is no journal.", "kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs"},
	{"kaas_commit_journal_bytes_total", KindCounter, nil, "Bytes written to the commit journals of log directories, padding included.", ""},
	{"kaas_commit_journal_turns_total", KindCounter, nil, "Times that half of a commit journal filled up, after which the logs with records in it were synced.", ""},
	{"kaas_fence_reads_total", KindCounter, nil, "Reads of this broker's fence by its log store in cluster mode: one for each commit round, and four a second when idle.", ""},
	{"kaas_log_recoded_batches_total", KindCounter, nil, "Batches that were recompressed because their codec differs from the topic's compression.type.", ""},
	{"kaas_log_window_asks_total", KindCounter, nil, "Zero-length writes that check whether a volume is frozen before small batches are copied into mapped memory. One check briefly covers the whole volume.", ""},
	{"kaas_cleaner_rounds_total", KindCounter, nil, "Completed compactions of a log.", ""},
	{"kaas_cleaner_read_bytes_total", KindCounter, nil, "Bytes of batches that compaction read. Batches that are new since the last compaction are read twice.", ""},
	{"kaas_cleaner_written_bytes_total", KindCounter, nil, "Bytes of batches that compactions kept and wrote.", ""},
	{"kaas_cleaner_uncleanable_partitions", KindGauge, []string{"dir"}, "Partitions in a log directory that are not compacted until the next restart, because their log cannot be read. The broker's log names them.", "kafka.log:type=LogCleanerManager,name=uncleanable-partitions-count"},
	{"kaas_scrub_damaged_segments", KindGauge, nil, "Closed segments in which the background scrub has found damage and that are still in use. The broker's log names file and offset.", ""},
	{"kaas_scrub_read_bytes_total", KindCounter, nil, "Bytes of closed segments that the background scrub has verified.", ""},
	{"kaas_scrub_passes_total", KindCounter, nil, "Completed passes of the background scrub over a log directory.", ""},
	{"kaas_recovery_read_bytes_total", KindCounter, nil, "Log bytes that recovery read at startup or after a disk failure.", ""},
	{"kaas_recovery_cut_bytes_total", KindCounter, nil, "Bytes that recovery truncated from the ends of logs: torn writes that were never acknowledged as durable.", ""},
	{"kaas_recovery_set_aside_bytes_total", KindCounter, nil, "Bytes that recovery moved into *.damaged files.", ""},
	{"kaas_recovery_gaps_total", KindCounter, nil, "Ranges of offsets that recovery found missing from a log: damaged batches or missing segments.", ""},
	{"kaas_recovery_missing_partitions_total", KindCounter, nil, "Partitions whose directory was missing and that were created again, empty.", ""},

	{"kaas_backup_active", KindGauge, nil, "With a bucket: 1 on the broker that uploads the backup, which is the standalone broker or the controller, otherwise 0. Only that broker reports the age and the state of the backup.", ""},
	{"kaas_backup_age_seconds", KindGauge, nil, "With a bucket: age of the newest cut, which is what a loss of the volume would cost. While neither the bucket nor the volume tells of a cut, the time since this broker began to upload.", ""},
	{"kaas_backup_last_cut_timestamp_seconds", KindGauge, nil, "With a bucket: Unix time of the newest cut, or 0 while none is known.", ""},
	{"kaas_backup_interval_seconds", KindGauge, nil, "With a bucket: object.storage.interval.ms.", ""},
	{"kaas_backup_failing", KindGauge, nil, "With a bucket: 1 if the last round failed, otherwise 0. The log has the cause.", ""},
	{"kaas_backup_refused", KindGauge, nil, "With a bucket: 1 if this volume must not write to the prefix, because another cluster, a newer copy or a restore has it.", ""},
	{"kaas_backup_stale_partitions", KindGauge, nil, "With a bucket: partitions that cannot be read, and keep their last good state in the backup. The log names them.", ""},
	{"kaas_backup_size_bytes", KindGauge, nil, "With a bucket: bytes of the records in the newest cut.", ""},
	{"kaas_backup_pending_bytes", KindGauge, nil, "With a bucket: bytes that the first upload of the volume still has to send.", ""},
	{"kaas_backup_rounds_total", KindCounter, nil, "With a bucket: rounds of the backup.", ""},
	{"kaas_backup_failed_rounds_total", KindCounter, nil, "With a bucket: rounds of the backup that failed.", ""},
	{"kaas_backup_requests_total", KindCounter, []string{"operation"}, "With a bucket: the backup's calls to the bucket: put, get, list or delete. Retries and further pages of a listing are not counted.", ""},
	{"kaas_backup_failed_requests_total", KindCounter, nil, "With a bucket: such calls that failed after their retries.", ""},
	{"kaas_backup_uploaded_bytes_total", KindCounter, nil, "With a bucket: bytes that the backup has uploaded.", ""},

	{"kaas_topic_remote_bytes", KindGauge, []string{"topic"}, "With a bucket: bytes of a topic's segments that are only in the bucket.", ""},
	{"kaas_topic_tiered_bytes", KindGauge, []string{"topic"}, "With a bucket: bytes of a tiered topic's sealed segments in the bucket, evicted or not.", "kafka.server:type=BrokerTopicMetrics,name=RemoteLogSizeBytes"},
	{"kaas_topic_tiering_lag_bytes", KindGauge, []string{"topic"}, "With a bucket: bytes of a tiered topic's sealed segments that cannot be evicted, because they are not known to be in the bucket.", "kafka.server:type=BrokerTopicMetrics,name=RemoteCopyLagBytes"},
	{"kaas_remote_segments", KindGauge, nil, "With a bucket: segments that are only in the bucket.", ""},
	{"kaas_remote_lost_partitions", KindGauge, nil, "With a bucket: partitions whose list of remote segments is lost and has not been rebuilt from the bucket yet.", ""},
	{"kaas_evicted_segments_total", KindCounter, nil, "With a bucket: segments that local retention has removed from the volume.", ""},
	{"kaas_evicted_bytes_total", KindCounter, nil, "With a bucket: bytes of those segments.", ""},
	{"kaas_remote_cache_size_bytes", KindGauge, nil, "With a bucket: bytes of the cached blocks of remote segments, including running downloads.", ""},
	{"kaas_remote_cache_blocks", KindGauge, nil, "With a bucket: cached blocks, each of which is an open file.", ""},
	{"kaas_remote_cache_queued_downloads", KindGauge, nil, "With a bucket: downloads that wait for room in the cache or for a worker. If it stays above 0, raise object.storage.cache.bytes.", "org.apache.kafka.storage.internals.log:type=RemoteStorageThreadPool,name=RemoteLogReaderTaskQueueSize"},
	{"kaas_remote_cache_misses_total", KindCounter, nil, "With a bucket: blocks that a reader needed and that were neither cached nor being prefetched.", ""},
	{"kaas_remote_requests_total", KindCounter, nil, "With a bucket: downloads of blocks and block tables.", "kafka.server:type=BrokerTopicMetrics,name=RemoteFetchRequestsPerSec"},
	{"kaas_remote_failed_requests_total", KindCounter, nil, "With a bucket: such downloads that failed. The log has the cause.", "kafka.server:type=BrokerTopicMetrics,name=RemoteFetchErrorsPerSec"},
	{"kaas_remote_downloaded_bytes_total", KindCounter, nil, "With a bucket: bytes that were downloaded into the cache.", "kafka.server:type=BrokerTopicMetrics,name=RemoteFetchBytesPerSec"},
	{"kaas_remote_read_bytes_total", KindCounter, nil, "With a bucket: bytes that were read from the cache. A fetch that was parked may read its bytes twice.", ""},

	{"kaas_coordinator_shards", KindGauge, []string{"coordinator"}, "Partitions of the internal topics for which this broker is the coordinator.", ""},
	{"kaas_coordinator_load_seconds", KindHistogram, []string{"coordinator"}, "Time to load one partition of an internal topic into its coordinator.", "kafka.server:type=group-coordinator-metrics partition-load-time-max"},
	{"kaas_coordinator_loaded_records_total", KindCounter, nil, "Records that coordinators loaded from the internal topics.", ""},
	{"kaas_share_state_damaged_total", KindCounter, nil, "Records and share partitions that a load of __share_group_state could not read. Their groups may get accepted records again; the log names them.", ""},
	{"kaas_groups", KindGauge, []string{"protocol", "state"}, "Groups that this broker coordinates.", "kafka.server:type=group-coordinator-metrics group-count"},
	{"kaas_group_members", KindGauge, []string{"protocol"}, "Members of the groups that this broker coordinates.", ""},
	{"kaas_group_offsets", KindGauge, nil, "Committed offsets held, one per group and partition.", "kafka.coordinator.group:type=GroupMetadataManager,name=NumOffsets"},
	{"kaas_group_offset_commits_total", KindCounter, nil, "Offsets that were committed, including those in transactions.", "kafka.server:type=group-coordinator-metrics offset-commit-count"},
	{"kaas_group_offset_expirations_total", KindCounter, nil, "Offsets that expired.", "kafka.server:type=group-coordinator-metrics offset-expiration-count"},
	{"kaas_group_rebalances_total", KindCounter, []string{"protocol"}, "New generations of classic groups and new target assignments of consumer, share and streams groups.", "kafka.server:type=group-coordinator-metrics consumer-group-rebalance-count"},
	{"kaas_group_members_dropped_total", KindCounter, nil, "Members that were removed from their group after a timeout.", ""},
	{"kaas_group_requests_refused_total", KindCounter, []string{"limit"}, "Requests that were refused because of group.coordinator.max.groups or group.coordinator.max.members.", ""},
	{"kaas_group_lag_offsets", KindGauge, []string{"group", "topic"}, "High watermark minus committed offset, summed over the partitions of a topic. The group's coordinator reports it, with or without members.", ""},
	{"kaas_group_lag_seconds", KindGauge, []string{"group", "topic"}, "Age of the first unread record, in the partition of a topic where it is oldest. It is 0 if all records are read. Transaction markers and aborted records do not count.", ""},
	{"kaas_group_partition_lag_offsets", KindGauge, []string{"group", "topic", "partition"}, "High watermark minus committed offset in one partition.", ""},
	{"kaas_group_partition_lag_seconds", KindGauge, []string{"group", "topic", "partition"}, "Age of the first unread record in one partition, by the largest timestamp of its batch.", ""},
	{"kaas_group_lag_omitted", KindGauge, []string{"level"}, "Series of lag per topic or per partition that are left out because of metrics.lag.max.series. They have the smallest lag.", ""},
	{"kaas_group_lag_unknown_partitions", KindGauge, nil, "Committed offsets whose lag is not known because the partition is offline or its leader did not answer. The sums per topic lack them.", ""},
	{"kaas_transactions", KindGauge, []string{"state"}, "Transactional ids by the state of their transaction.", ""},
	{"kaas_transactions_ended_total", KindCounter, []string{"result"}, "Transactions that were committed or aborted, including those that timed out.", ""},
	{"kaas_transactions_timed_out_total", KindCounter, nil, "Transactions that were aborted because they timed out.", ""},
}
