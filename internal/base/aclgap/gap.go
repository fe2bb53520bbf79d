// Package aclgap tells the authorizer that the resource store has not loaded all ACLs.
package aclgap

import "sync/atomic"

// Gap says which restrictions may be missing, because their manifests do not fit into memory.
type Gap int32

const (
	// None means that all ACLs that restrict somebody are loaded.
	None Gap = iota
	// NewUsers means that the ACLs of some principals without a user in force are missing.
	NewUsers
	// Unknown means that a denial or a revocation for any principal may be missing.
	Unknown
)

// Signal carries the Gap from a store to the authorizer.
type Signal struct {
	gap     atomic.Int32
	changed atomic.Pointer[func()]
}

// Load returns the current gap.
func (s *Signal) Load() Gap { return Gap(s.gap.Load()) }

// Store sets the gap. The store must already list the users that have closed the previous one.
func (s *Signal) Store(gap Gap) {
	if Gap(s.gap.Swap(int32(gap))) == gap {
		return
	}
	if changed := s.changed.Load(); changed != nil {
		(*changed)()
	}
}

// OnChange sets the function that Store calls. It must not block.
func (s *Signal) OnChange(changed func()) { s.changed.Store(&changed) }
