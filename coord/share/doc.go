// Package share has the state machines that deliver records to share groups (KIP-932). They do no
// I/O; broker/sharefetch runs them. The members of a group are in package group.
//
// On the leader of a partition, a Partition decides who gets which record, a SessionCache has the
// consumers' sessions, and a DeadLetterBatch carries the records that are given up.
//
// The durable state of a group in a partition is its start offset and what has happened to the
// records after it. The group coordinator and the leaders reach it through the interface Store.
// Machine is the share coordinator, which keeps the state in __share_group_state, and Client is the
// Store that calls it. MemoryStore is for tests. docs/dev/formats/share-state.md has the records.
package share
