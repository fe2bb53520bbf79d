// Package reopen turns a partition's directory into the state of a log. Package recovery reads and
// repairs the files, and this package tells it what is known beforehand.
//
// Every way of opening a log ends with one recovery.Result, which the log adopts in one step:
//
//   - [Opener.Create] makes the directory of a new partition.
//   - [Opener.Open] recovers one at a start, or when it arrives from the trash or another broker.
//   - [Opener.Recreate] replaces one that is missing by an empty log behind the lost offsets.
//   - [Opener.InPlace] recovers a log that has gone offline, while the broker runs.
//   - [Opener.Recover] only returns the state, for a move to another log directory.
package reopen
