// Package mirrored keeps a log as the copy of a partition in another cluster, with the same batches
// at the same offsets, and promotes it to a writable one. The file kaas-mirror says that a log is
// such a copy, and wins over the configuration.
//
// A copy has two leader epochs. Batches keep the source's, and the table of epochs has only those,
// so that the epochs in consumers' positions keep their meaning. LeaderEpoch is the serving epoch,
// which clients see in Metadata. They ignore a leader whose epoch is below one that they know, so
// the serving epoch stays above all of the source's. It enters the table only with the promotion.
//
// The file is replaced in an edit, and the fence is confirmed before anything depends on the new
// content. A broker that takes the log over thus never finds records that are newer than the file.
// The caller runs one changing method of a log at a time.
package mirrored
