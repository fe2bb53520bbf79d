// Package mirrored keeps the state of a mirrored partition, and turns its source's batches into appends.
//
// A mirrored partition is a copy of a partition in another cluster, with the same batches at the
// same offsets. Its file kaas-mirror says so, and wins over the configuration.
//
// Such a partition has two leader epochs. Batches keep the source's, and the table of epochs has
// only those, so that the epochs in consumers' positions keep their meaning. LeaderEpoch is the
// serving epoch, which clients see in Metadata. They ignore a leader whose epoch is below one that
// they know, so the serving epoch stays above all of the source's. It enters the table only with
// the promotion.
//
// State is read without a lock. The caller runs one changing method of a partition at a time.
package mirrored
