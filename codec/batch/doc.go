// Package batch is Kafka's RecordBatch v2 as a view over bytes: header fields, CRC32C, the patches that a broker makes in
// place, readers of the records, and a builder.
//
// It is a leaf: it knows no partition, no offset assignment and no protocol request. Fetch uses only the header view.
// Summarize validates the records of a produced batch, Scanner serves time lookups and compaction, and Rewrite encodes a
// batch again. These three stream compressed records through pooled buffers and never hold a whole record. Iterator returns
// whole records, for coordinator logs and control batches.
//
// It owns no goroutines. Large windows, blocks and encoders wait for memory that the process shares; see LimitMemory.
package batch
