package share

// MERGED deadletter makes the records of a share group's dead-letter topic (KIP-1191), and has the rules
// on which topics may get them. It does no I/O of its own.
