package limits

// Bounds of quotas.
const (
	// QuotaThrottleMaxMs is the longest throttle time in one response. Later responses apply the
	// remainder.
	//
	// It is below the clients' request timeout (30 s), after which they would reconnect.
	QuotaThrottleMaxMs = 10_000
	// QuotaOverrides is the maximum number of users without a KafkaUser that AlterClientQuotas may
	// give a quota.
	QuotaOverrides = 100_000
	// QuotaEntities is the number of KafkaQuota resources at which AlterClientQuotas creates no more.
	// In cluster mode each change lists all of them.
	QuotaEntities = 5_000
	// QuotaNameBytes is the longest user name or client id that AlterClientQuotas accepts. It is the
	// longest client id that a request header can carry.
	QuotaNameBytes = 32_767
	// QuotaBuckets is the number of users and client ids whose usage of KafkaQuota quotas is counted
	// separately. Idle ones are evicted. If none is idle, new ones share one bucket per quota.
	QuotaBuckets = 32_768
	// QuotaMutationBurstSeconds is how many seconds of controller_mutation_rate a client can save up.
	// It is the default of Kafka's controller.quota.window.num.
	QuotaMutationBurstSeconds = 11
)
