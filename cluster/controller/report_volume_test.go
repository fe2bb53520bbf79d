package controller

import (
	"testing"

	"kaas/cluster/assignment"
	"kaas/meta"
)

func TestMisspeltVolumeIsFound(t *testing.T) {
	c := assignment.NewChange(assignment.NewState("id"))
	c.Volumes = map[string]string{"fast": "1"}
	wanted := []WantedTopic{{Name: "any"}, {Name: "right", Volumes: []string{"fsat", "fast"}}, {Name: "wrong", Volumes: []string{"fsat"}}}
	for i := range wanted {
		wanted[i].ID = meta.NewUUID()
		c.PutTopic(&assignment.Topic{ID: wanted[i].ID, Phase: assignment.Active, Partitions: make([]assignment.Partition, 1)})
	}
	if got := firstWithoutVolume(wanted, summarize(c.State, wanted, "fast")); got != &wanted[2] {
		t.Errorf("found %+v", got)
	}
}
