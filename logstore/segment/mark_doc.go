package segment

// MERGED mark is an offset together with where it stands in the files of a partition, read without a lock: log end, high
// watermark, last stable offset.
//
// It does not know what a mark means, or when it may move.
//
// It owns no goroutines. Its only synchronisation are a mark's atomics; who stores sees to it that nobody else does.
