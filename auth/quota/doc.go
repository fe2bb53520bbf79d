// Package quota enforces client quotas (KIP-13, KIP-55, KIP-124, KIP-599): the bytes a second that
// a client may produce and consume, the share of a thread that its requests may take, and the
// partitions a second that it may create or delete. It also holds the connection rates of IP
// addresses, which netio enforces.
//
// A bucket holds up to one second's worth, or more for mutations. What a request takes beyond it is a
// debt that later requests find, so the average over time is the quota however
// large the requests are.
//
// The quotas of a user are what its resource says, an override there included
// (AlterClientQuotas). Those of a user without a resource live in memory: they end
// with the process, and when the user gets a resource. Those of all other entities come
// from KafkaQuota resources.
//
// There are no goroutines. Manager.mu and bucket.mu are held
// for memory operations only. A charge on a user without that quota takes no lock.
package quota
