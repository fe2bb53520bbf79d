package bucket

import "testing"

func TestStatesAreStoredAsEarlierReleasesDid(t *testing.T) {
	for state, stored := range map[State]Partition{
		Current:   {},
		Uploading: {StaleSinceMs: 5, StaleReason: "its first upload has not finished"},
		Stale:     {StaleSinceMs: 5, StaleReason: "cause"},
		Diverged:  {StaleSinceMs: 5, StaleReason: "it is an older copy, or has lost records: cause"},
	} {
		if got := stored.State(); got != state {
			t.Errorf("%q is read as state %d, want %d", stored.StaleReason, got, state)
		}
		var p Partition
		p.SetState(state, 5, "cause")
		if p.StaleSinceMs != stored.StaleSinceMs || p.StaleReason != stored.StaleReason {
			t.Errorf("state %d is stored as %d, %q", state, p.StaleSinceMs, p.StaleReason)
		}
	}
}
