package limits

import "time"

// Bounds of the control plane.
const (
	// AdminMaxWaitMs is the longest that an admin request waits for its change to take effect,
	// whatever its timeout.
	//
	// Each waiting request occupies the worker pool.
	AdminMaxWaitMs = 120_000
	// PartitionsPerRequest is the maximum number of partitions that one request may create, as in
	// Kafka.
	//
	// See Kafka's ReplicationControlManager.MAX_PARTITIONS_PER_BATCH.
	PartitionsPerRequest = 10_000
	// ACLsPerRequest is the maximum number of ACLs in one CreateAcls request, as in Kafka.
	//
	// See Kafka's QuorumController.MAX_RECORDS_PER_USER_OP.
	ACLsPerRequest = 10_000
	// ACLsPerUser is the maximum number of ACL entries that admin requests may put into one KafkaUser.
	//
	// That is about a megabyte of manifest, the most that Kubernetes keeps in one resource. Each
	// change writes the whole manifest.
	ACLsPerUser = 10_000
	// ResourcesPerCall is the maximum number of resources that one call of kaas diff or kaas apply
	// may name. The commands split larger sets.
	ResourcesPerCall = 10_000
	// ResourceCallBytes is the maximum size of such a call.
	//
	// It holds several of the largest resources that Kubernetes keeps.
	ResourceCallBytes = 8 << 20
	// ResourcePageBytes is the size at which a list of resources continues on another page.
	//
	// A page with one resource may be larger.
	ResourcePageBytes = 512 << 10
)

// AdminConfigWaitMs is how long a configuration change waits to take effect. These requests have
// no timeout field.
const AdminConfigWaitMs = 5_000

// AdminOrderWait is how long after the start of an admin request the next request of its connection
// waits for the change to take effect. Kafka's clients give up after 30 s.
const AdminOrderWait = 20 * time.Second
