// Package sharedwrites finds the locks and atomic variables that all event loops write.
//
// Such a variable costs nothing on two cores and limits the broker on sixteen, so no benchmark on a
// small machine finds it. The script `run` compiles the broker with the packages sync and atomic of
// this directory in place of the standard ones. They tell package record of each write. The test
// then sends the same requests through two loops to two partitions, and lists what both have written.
//
// Locks inside libraries and the Go runtime are not seen.
package sharedwrites
