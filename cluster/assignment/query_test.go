package assignment

import "testing"

func TestHolderWithoutTheVolumeDoesNotLead(t *testing.T) {
	c := NewChange(NewState("id"))
	holder := c.AddIncarnation(Incarnation{Phase: Running, Volumes: []string{"home"}})
	for volume, want := range map[string]*Incarnation{"": holder, "home": holder, "fast": nil} {
		if got := c.Leader(Partition{Holder: holder.ID, Created: true, Volume: volume}); got != want {
			t.Errorf("the leader on volume %q is %v, want %v", volume, got, want)
		}
	}
}
