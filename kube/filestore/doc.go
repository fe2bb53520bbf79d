// Package filestore is the ResourceStore of standalone mode: resources are YAML
// files below one directory, the same manifests that kubectl apply takes.
//
// Only the parser of manifests builds on other systems than Linux, for kaas validate.
//
// It is not the place where a resource is judged: what a spec means, and what
// status says of it, is the reconcilers' business, one floor up.
//
// # Files
//
// Store keeps one file per resource that the broker made, below its directory;
// files of any *.yaml or *.yml name, at any depth and with several documents,
// written by hand are resources too. Names that begin with a dot are skipped
// (editors, .git). A user's text is kept: a write replaces status, and the values
// of spec and metadata that an admin request changes, nothing else.
// What a hand edit may lose (uid, first seen, status with the topic
// id) is also kept in <dir>/.kaas/journal. For a read-only file that is the only
// place of its status (readonly.go).
//
// # Goroutines
//
// Open starts one goroutine that looks for edits by hand (Close ends it) and, per
// Watch, one that ends with the watch's context.
//
// # Parts
//
// Each part uses only those above it:
//
//   - package yamltext reads and edits YAML;
//   - catalog has the resources in force, and serves reads and watches;
//   - index knows the files, names and ids, and keeps the journal;
//   - disk makes drafts and new files durable;
//   - loader decides which manifests fit into memory;
//   - settler publishes the difference between the files and the catalog;
//   - scanner lists and reads the files;
//   - writer carries out batches of requests.
//
// # Locks
//
// Store.writeMu is held through file I/O by one writer or scan at a time, and guards all parts
// from the index on. Store.queueMu guards what waits to be written (see batch.go). catalog.mu is
// held for memory operations only. Readers take it alone, so they never wait for a disk.
package filestore
