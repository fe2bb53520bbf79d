package sharedvolume

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/meta"
)

func TestCleanUpGivesWayToTakeovers(t *testing.T) {
	for _, end := range []string{"done", "stuck", "deletion"} {
		t.Run(end, func(t *testing.T) {
			options := Options{Dirs: []string{t.TempDir()}}
			dead := start(t, openPool(t, options), 1)
			p := openPool(t, options)
			live, id := start(t, p, 2), meta.NewUUID()
			write(t, "records", dead.Dirs[0], "t-0", "0.log")
			testutil.Must(t, checkpoint.WritePartitionMetadata(vfs.OS, filepath.Join(dead.Dirs[0], "t-0"), id))
			partitions := []assignment.Partition{{Holder: live.ID, Target: 2}, {Holder: dead.ID, Target: 2}}
			change(t, p, func(c *assignment.Change) {
				c.EditIncarnation(dead.ID).Phase = assignment.Dead
				c.PutTopic(&assignment.Topic{ID: id, Name: "t", Phase: assignment.Active, Partitions: partitions})
			})
			testutil.Must(t, p.CleanUp(t.Context()))
			if !slices.Contains(list(t, dead.Dirs[0]), "t-0") || dead.Fence.Check() == nil {
				t.Fatal("during a takeover, the clean-up must seal the fence and remove nothing")
			}

			switch end {
			case "done":
				change(t, p, func(c *assignment.Change) { c.EditTopic(id).Partitions[1].Holder = live.ID })
			case "stuck":
				p.cleaning.Lock()
				p.takeovers.changed = time.Now().Add(-takeoverPatience)
				p.cleaning.Unlock()
			case "deletion":
				deleted := &assignment.Topic{ID: meta.NewUUID(), Name: "u", Phase: assignment.Deleted}
				deleted.Partitions = []assignment.Partition{{Holder: dead.ID}}
				change(t, p, func(c *assignment.Change) { c.PutTopic(deleted) })
			}
			testutil.Must(t, p.CleanUp(t.Context()))
			if left, _ := filepath.Glob(filepath.Join(dead.Dirs[0], "t-0*")); len(left) > 0 {
				t.Errorf("%v is left", left)
			}
		})
	}
}
