// Package layout has what all packages of the log store share: the names of the files and
// directories below log.dirs, and the [Config] of a partition.
//
// The names are Kafka's unless they are marked as ours. docs/dev/formats/directory.md lists them. The
// package builds and parses names, and does no I/O.
package layout
