// Package auth knows the users and decides who may do what.
//
// It has Kafka's operations and resource types, the [Authorizer] that every request handler asks,
// the KafkaUser resource as Go values ([ParseUser]), the SCRAM keys that are derived from passwords
// ([KeyRecord]), the [Directory] of all users in force, and Kafka's StandardAuthorizer over it.
// docs/dev/admin.md says how they fit.
//
// A handler translates a denial into the error code of its own API. Logins, TLS, quotas and the
// audit log are in the packages below this one.
//
// Goroutines: a started Directory has one, which ends with Close. An Authorizer is
// called from event loops: it answers from memory, never blocks and allocates
// nothing.
//
// Lock order: Directory.mu and connections.mu, each held for memory operations, nothing under it.
package auth
