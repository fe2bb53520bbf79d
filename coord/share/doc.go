// Package share is the durable state of share groups: for each group and partition, the start
// offset and what has happened to the records after it.
//
// Store is the interface that the group coordinator and the leaders of partitions use. Machine is
// the share coordinator, which keeps the state in __share_group_state, and Client is the Store that
// reaches it. Memory is a Store for tests. docs/dev/formats/share-state.md has the records.
package share
