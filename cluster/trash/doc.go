// Package trash has the rules for topics whose resources were removed without a DeleteTopics request:
// when they expire, how requests are answered, how a resource comes back, and what
// `kaas trash` prints. The records stay in the log store, in directories that are set aside.
//
// A Keeper applies the rules in a broker, through a Store. A Client is `kaas trash`, which reaches the
// same entries from another process through an Inbox. Each has two implementations:
//
//	        standalone                  cluster mode
//	Store   Bin, with package broker    package lifecycle
//	Inbox   Dir                         package lifecycle
//
// The formats are in docs/dev/formats/trash.md.
//
// The package has no goroutines. Bin.mu is a leaf and is never held across file I/O.
package trash
