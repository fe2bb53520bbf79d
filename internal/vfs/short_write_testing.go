package vfs

import "fmt"

// ShortWrite is an error that a hook returns to let a write store its first Len bytes and then fail with Err.
type ShortWrite struct {
	Len int
	Err error
}

func (e *ShortWrite) Error() string { return fmt.Sprintf("after %d bytes: %v", e.Len, e.Err) }
func (e *ShortWrite) Unwrap() error { return e.Err }
