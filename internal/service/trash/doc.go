// Package trash keeps the entries of topics whose manifests were removed: the manifest with its status, the
// committed offsets and the time of the removal. The records stay in the log store, in directories that are set
// aside. The format is in docs/dev/formats/trash.md.
//
// A Bin belongs to the broker that holds the lock of the log directory. `kaas trash` only reads entries and
// leaves request files, which the broker carries out, so it needs no lock and no network access.
//
// The package has no goroutines. Bin.mu is a leaf and is never held across file I/O.
package trash
