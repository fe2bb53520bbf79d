// Package volume manages each log directory, an element of log.dirs, as a whole. It does not open the
// partitions in it. docs/dev/formats/directory.md describes the files.
//
//   - [Dir] has the lock, meta.properties, the checkpoints as they were at the start, and the list
//     of partitions that should be there.
//   - [Known] tracks which log directories hold partitions, and which of those are missing.
//   - [Strays] finds the partition directories that were set aside.
//   - [SettleMoves] finishes or undoes the moves between log directories that a stop interrupted.
//   - [FenceGuard] stops all writes once another broker has taken over on a shared volume.
//   - [Absences] tell a backup whether records were deleted or lost.
//
// The fields of a Dir are immutable once [OpenAll] has returned. No lock is taken under Known.mu or
// Strays.mu.
package volume
