package volume

// MERGED fence decides whether a log store on a shared volume may still acknowledge and write.
//
// A successor seals the fence before it reads the store's files. So a write that was durable before
// a read of the fence began, and that read said "live", is seen by every successor. Guard provides
// such reads, and its file systems stop writing after the first read that failed.
