package lifecycle

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/cluster/trash"
	"kaas/internal/vfs"
)

// AddToTrash puts a topic with a new id into the trash of a cluster, whose brokers may run. It gives the
// partitions a holder that is dead from the start, so that a restore takes them over as after a crash.
// moveInto then puts their directories into that holder's log directory on the home volume.
func AddToTrash(ctx context.Context, pool *sharedvolume.Pool, e *trash.Entry, moveInto func(logDir string) error) error {
	manifest, err := json.Marshal(e.Topic)
	if err != nil {
		return err
	}
	home := pool.Home()
	dir := TrashDir(home.Path)
	if len(e.Offsets) > 0 { // as after a migration, the entry's file is the source of its offsets
		if err := dir.Write(e); err != nil {
			return err
		}
	}
	// The log comes first, because clean-up removes what it does not name.
	var holder assignment.IncarnationID
	_, err = pool.Log().Update(ctx, func(c *assignment.Change) error {
		if c.Standalone != 0 {
			return fmt.Errorf("%s is being migrated to standalone mode; finish that first", home.Path)
		}
		holder = c.AddIncarnation(assignment.Incarnation{NodeID: assignment.NoNode, Phase: assignment.Dead, Volumes: []string{home.Name}}).ID
		t := &assignment.Topic{ID: e.ID(), Name: e.Name(), Phase: assignment.Trashed, Removal: &assignment.Removal{
			Version: c.Version, At: e.RemovedAt, Manifest: manifest, Keep: true, SizeBytes: map[assignment.IncarnationID]int64{holder: e.SizeBytes},
		}}
		for range e.Partitions() {
			t.Partitions = append(t.Partitions, assignment.Partition{
				Holder: holder, Created: true, Target: assignment.NoNode, Preferred: assignment.NoNode, Volume: home.Name,
			})
		}
		if shards := shardsOf(c.State); len(e.Offsets) > 0 && len(shards) > 0 {
			t.Removal.Offsets = []assignment.OffsetsFile{{Name: e.FileName(), Count: len(e.Offsets), Shards: shards}}
		}
		c.PutTopic(t)
		return nil
	})
	if err != nil {
		return err
	}
	logDir, files := home.IncarnationDir(holder), vfs.VolumeAt(dir.FS, home.Path)
	if err = files.MakeDir(filepath.Dir(logDir)); err == nil {
		err = files.MakeDir(logDir)
	}
	if err == nil {
		err = moveInto(logDir)
	}
	if err != nil {
		return fmt.Errorf("%w. The trash has an incomplete copy; remove it with kaas trash purge %s", err, e.ID())
	}
	return nil
}
