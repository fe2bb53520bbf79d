package vfs

import (
	"errors"
	"runtime/debug"
)

// ErrMappedRead reports SIGBUS in a read of a mapped file.
var ErrMappedRead = errors.New("a page of the mapped file cannot be read: the file was truncated, or the disk fails")

// ReadMapped calls read and returns ErrMappedRead if it faults on mapped memory. Without it such a fault ends the process, so
// all Go code that reads a mapped file runs inside it. read is abandoned at the fault: it must not take locks or references.
func ReadMapped(read func()) (err error) {
	before := debug.SetPanicOnFault(true)
	returned := false
	defer func() {
		debug.SetPanicOnFault(before)
		if returned {
			return
		}
		cause := recover()
		if _, isFault := cause.(interface{ Addr() uintptr }); isFault { // see debug.SetPanicOnFault
			err = ErrMappedRead
		} else if cause != nil {
			panic(cause)
		}
	}()
	read()
	returned = true
	return nil
}
