// Package rig runs the processes of a benchmark and measures them from outside: CPU time, memory,
// system calls and the counters of the device. It also prepares the machine's memory for a run,
// and has the disk loops that a broker is compared with.
//
// It knows no scenario and no target; packages bench and goals have those. The kaas binary does
// not link it.
//
// The goroutine that starts children lives as long as the process. LockedBuffer's lock is never
// held while calling out.
package rig
