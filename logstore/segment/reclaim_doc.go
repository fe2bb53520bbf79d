package segment

// MERGED reclaim gives the space of deleted logs back so that producers hardly notice.
//
// To unlink a large file is one long operation of a file system, and of a disk that discards what is freed; each commit waits behind
// it. So a large file is cut from its end in steps, with rests between them while commits go on. Space comes first: nothing rests on
// a volume that is nearly full, for what has waited reclaimPatience, or after Hurry. Figures: docs/dev/storage.md.
//
// A cut destroys what an unlink would leave to others, so three things hold:
//
//   - A file is cut only when its new name is durable. Under its old one a start would take it for a torn log, and drop what follows it.
//   - A file is cut only if nobody else has it (vfs.Sole): no reader, no backup by a hard link or an open descriptor, no symbolic
//     link that it was reached by. All others are unlinked whole.
//   - No cut goes through a folio of the page cache. That would fill the rest of the folio with zeros, and what left by sendfile may
//     still lie there, in the socket of a consumer that has not read it yet. A folio that is cut off whole stays as it is for who has it.
//
// It decides nothing: what it is given has been renamed aside, and a start removes what a crash has left of it.
//
// It owns one goroutine for each log directory that has work. Queue.mu is a leaf.
