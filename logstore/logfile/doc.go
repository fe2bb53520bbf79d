// Package logfile reads the batches of a .log file, whose format is in docs/dev/formats/log.md. It
// has three readers:
//
//   - [HeaderWalk] and [EachHeader] read only batch headers, from a map or a descriptor, and can
//     refuse to wait for the disk. Fetch uses them to find an offset.
//   - [Scanner] reads batches in order, and stops at the first bad one.
//   - [Walker] verifies each checksum in constant memory, and finds the intact batches after damage.
//     Recovery, the scrub and kaas doctor use it.
//
// [ValidPrefix] checks batches that are in memory, and [UsedEnd] finds the offsets that damaged bytes
// may have used.
//
// [Resident] and [SizeMarks] tell whether bytes are in the page cache, and [Load] brings them there.
//
// Nothing here changes a file. A reader belongs to one goroutine, and does not close its file.
package logfile
