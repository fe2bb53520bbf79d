// Package takeover builds a copy of a partition from the log directory of a sealed incarnation. It
// links what is known to be synced and rewrites the rest. The result is an ordinary partition
// directory, which recovery opens.
//
// The previous owner may still run. It can append to its active segment, truncate that down to what it
// has synced, roll, finish a compaction, delete segments, reuse its journal and rename the directory.
// The volume may be seen through caches. docs/dev/formats/takeover.md has the procedure.
package takeover
