package meta

import "sync/atomic"

// ACLGap says which restrictions may be missing, because their manifests do not fit into memory.
type ACLGap int32

const (
	// ACLGapNone means that all ACLs that restrict somebody are loaded.
	ACLGapNone ACLGap = iota
	// ACLGapNewUsers means that the ACLs of some principals without a user in force are missing.
	ACLGapNewUsers
	// ACLGapUnknown means that a denial or a revocation for any principal may be missing.
	ACLGapUnknown
)

// ACLGapSignal tells the authorizer that the resource store has not loaded all ACLs.
type ACLGapSignal struct {
	gap     atomic.Int32
	changed atomic.Pointer[func()]
}

// Load returns the current gap.
func (s *ACLGapSignal) Load() ACLGap { return ACLGap(s.gap.Load()) }

// Store sets the gap. The store must already list the users that have closed the previous one.
func (s *ACLGapSignal) Store(gap ACLGap) {
	if ACLGap(s.gap.Swap(int32(gap))) == gap {
		return
	}
	if changed := s.changed.Load(); changed != nil {
		(*changed)()
	}
}

// OnChange sets the function that Store calls. It must not block.
func (s *ACLGapSignal) OnChange(changed func()) { s.changed.Store(&changed) }
