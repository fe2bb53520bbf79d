// Package remotelog describes the segments of a partition that are in the bucket and no longer on the
// volume, and keeps their list in the partition's directory. It knows no bucket: a segment's Locator
// is opaque here. docs/dev/formats/remote.md has the format.
//
// It owns no goroutines and no locks.
package remotelog
