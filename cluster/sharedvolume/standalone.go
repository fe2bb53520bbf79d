package sharedvolume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"kaas/cluster/assignment"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// ToStandalone turns a cluster's volumes back into plain log directories of nodeID, and leaves plain
// ones alone. It refuses unless one incarnation whose process has ended holds all partitions.
func ToStandalone(ctx context.Context, dirs []string, nodeID int32, logger *slog.Logger) error {
	return toPlain(ctx, Options{Dirs: dirs, Logger: logger}, nodeID)
}

func toPlain(ctx context.Context, o Options, nodeID int32) error {
	o.setDefaults()
	m := &migration{Options: o}
	return retry(ctx, o, func() error {
		if !anyIsCluster(o) {
			return nil
		}
		seen, err := lookAtAll(o)
		if err != nil {
			return err
		}
		if !seen[0].isHome() {
			return fmt.Errorf("%s belongs to a cluster whose home volume (volume.id %s) is in none of log.dirs; mount it", seen[0].Path, seen[0].properties.homeID)
		}
		return m.locked(ctx, seen, func(ctx context.Context, mounts []mount) error { return m.toStandalone(ctx, mounts, nodeID) })
	})
}

// toStandalone can be repeated after a crash, and also takes back an unfinished toCluster.
func (m *migration) toStandalone(ctx context.Context, mounts []mount, nodeID int32) (err error) {
	home := &mounts[0]
	if !home.isHome() {
		return errLookAgain
	}
	if home.properties.migration == "" {
		home.properties.incarnation, err = m.closeCluster(ctx, mounts)
	} else {
		err = checkComplete(mounts)
	}
	if err != nil {
		return err
	}
	id := home.properties.incarnation
	m.Logger.Info("migrating log directories to the layout of standalone mode", "home", home.Path, "incarnation", id)
	if err := writeKnownDirs(mounts); err != nil {
		return err
	}
	home.properties.migration, home.properties.nodeID = toStandalone, nodeID
	if err := home.properties.replace(home.Volume); err != nil {
		return err
	}
	for _, v := range slices.Backward(mounts) { // the home volume says that the migration is over
		if err := moveLogDir(ctx, v.Volume, v.dir(id), v.Path, movesOut); err != nil {
			return err
		}
		if err := v.supersedeRuns(); err != nil {
			return err
		}
		for _, remove := range []func() error{
			func() error { return m.fs.RemoveAll(v.dir(id)) },
			func() error { return v.files.Remove(v.join(incarnationsName)) },
			func() error { return m.fs.RemoveAll(v.join(clusterName)) },
		} {
			if err := remove(); err != nil {
				return err
			}
		}
		if err := checkpoint.WriteMeta(m.fs, v.Path, checkpoint.MetaProperties{ClusterID: v.properties.clusterID, NodeID: nodeID, DirectoryID: v.ID}); err != nil {
			return err
		}
	}
	return nil
}

func movesOut(e vfs.Entry) bool {
	switch strings.TrimSuffix(e.Name, layout.TemporarySuffix) {
	case checkpoint.MetaName, layout.LockName, vfs.MarkName, layout.KnownDirsName, layout.FenceName, layout.IncomingName, layout.SizesName:
		return false
	case layout.ResourcesName, layout.TrashName: // the volume has the ones that count
		return false
	}
	return !strings.HasPrefix(e.Name, layout.FenceName+".") || e.Dir
}

// writeKnownDirs writes the list of a standalone broker's log directories.
func writeKnownDirs(mounts []mount) error {
	if len(mounts) == 1 {
		return nil
	}
	var text []byte
	for _, m := range mounts {
		path, err := filepath.Abs(m.Path)
		if err != nil {
			return err
		}
		text = fmt.Appendf(text, "%s %s\n", m.ID, path)
	}
	home := mounts[0]
	return vfs.WriteFileAtomic(home.files.FS, home.join(layout.KnownDirsName), home.Path, text)
}

const standaloneAdvice = "To use it in standalone mode, run the cluster with one broker until that one leads all partitions, " +
	"restore or purge the topics in the trash, and stop the broker with SIGTERM"

// closeCluster bars brokers from starting, and removes all incarnations but the one that it returns.
func (m *migration) closeCluster(ctx context.Context, mounts []mount) (_ assignment.IncarnationID, err error) {
	home := mounts[0].Volume
	pool, err := openHome(m.Options, home)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, pool.Close()) }()
	for _, other := range mounts[1:] {
		if other.properties.homeID != home.ID {
			return 0, fmt.Errorf("%s is not a volume of the cluster in %s; remove it from log.dirs", other.Path, home.Path)
		}
		pool.volumes = append(pool.volumes, other.Volume)
	}
	ended := map[int32]bool{}
	for _, i := range pool.log.Current().Live() {
		lock, err := lockNode(home, i.NodeID)
		if err != nil {
			return 0, err
		}
		ended[i.NodeID] = lock != nil
		defer func() { _ = lock.release() }() // the end of the process releases it too
	}
	state, err := pool.log.Update(ctx, func(c *assignment.Change) (err error) {
		if c.Standalone, err = pool.soleHolder(c.State, ended); err != nil {
			return fmt.Errorf("%s belongs to a cluster, and %w. Nothing was changed. %s", home.Path, err, standaloneAdvice)
		}
		for id := range c.Incarnations {
			c.EditIncarnation(id).Phase = assignment.Dead
		}
		if c.Standalone == 0 {
			c.Standalone = c.AddIncarnation(assignment.Incarnation{NodeID: assignment.NoNode}).ID
		}
		c.EditIncarnation(c.Standalone).Phase = assignment.Stopped
		return nil
	})
	if err == nil {
		err = pool.CleanUp(ctx)
	}
	if err == nil {
		err = makeDirs(pool.volumes[:1], state.Standalone)
	}
	if err != nil {
		return 0, err
	}
	var ids checkpoint.ProducerIDs
	if _, err := ids.Open(m.fs, home.dir(state.Standalone)); err != nil {
		return 0, err
	}
	return state.Standalone, ids.StartAbove(state.NextProducerID - 1)
}

// soleHolder returns the incarnation that has all partitions in place, or 0 if there are none.
func (p *Pool) soleHolder(state *assignment.State, ended map[int32]bool) (sole assignment.IncarnationID, err error) {
	for _, i := range state.Live() {
		if !hasEnded(i, ended[i.NodeID]) {
			return 0, fmt.Errorf("its broker %d is running or did not stop cleanly", i.NodeID)
		}
	}
	for _, topic := range state.Topics {
		for index, partition := range topic.Partitions {
			if topic.Phase == assignment.Deleted || partition.Holder == 0 {
				continue
			}
			name, holder := layout.PartitionDir(topic.Name, int32(index)), state.Incarnations[partition.Holder]
			v, mounted := p.volume(partition.Volume)
			switch {
			case state.IsDead(partition.Holder) || holder == nil:
				return 0, fmt.Errorf("%s has not been taken over from a failed broker", name)
			case cmp.Or(sole, holder.ID) != holder.ID:
				return 0, fmt.Errorf("its brokers %d and %d both hold partitions", state.Incarnations[sole].NodeID, holder.NodeID)
			case !mounted:
				return 0, fmt.Errorf("%s is on the volume %s, which is not in log.dirs", name, partition.Volume)
			}
			sole = holder.ID
			waiting, err := v.files.Exists(filepath.Join(v.dir(sole), layout.IncomingName, layout.IncomingDir(topic.ID, int32(index), partition.Epoch)))
			if err != nil {
				return 0, fmt.Errorf("its directories cannot be read: %w", err)
			}
			if waiting || partition.MoveTo != 0 {
				return 0, fmt.Errorf("%s is in the middle of a move", name)
			}
		}
	}
	return cmp.Or(sole, state.Standalone), nil
}
