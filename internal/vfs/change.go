package vfs

import (
	"os"
	"path/filepath"
)

// Change runs a call that creates, links or removes name in a directory that other machines use.
//
// CephFS answers such a call before it has journaled it, and keeps the directory locked until then.
// If another client asks for the directory meanwhile, every lookup in it can wait for the next tick
// of the MDS, up to 5 s. A sync makes the MDS write its journal at once, but only a descriptor that
// is open already can be synced without a lookup.
//
// After an error the change may have happened. A local volume is not synced, so callers that need
// durability sync the directory themselves.
func (v Volume) Change(name string, call func() error) error {
	if v.Local {
		return call()
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return call() // it reports what is wrong
	}
	defer dir.Close()
	if err := call(); err != nil {
		return err
	}
	return dir.Sync()
}
