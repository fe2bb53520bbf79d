package sharedvolume

import (
	"errors"
	"fmt"

	"kaas/cluster/assignment"
	"kaas/internal/vfs"
)

// Inspection is the assignment and the volumes of a cluster at one moment.
type Inspection struct {
	State *assignment.State
	// Volumes are those that were named, the home volume first.
	Volumes []Volume
}

// Inspect reads a cluster's volumes through fsys, which may refuse every write. It returns nil if
// the directories are not a cluster's.
func Inspect(fsys vfs.FS, dirs []string) (*Inspection, error) {
	o := Options{Dirs: dirs, fs: fsys}
	o.setDefaults()
	if !anyIsCluster(o) {
		return nil, nil
	}
	mounts, err := lookAtAll(o)
	if err != nil {
		return nil, err
	}
	home := mounts[0]
	if !home.isHome() || home.properties.migration != "" {
		return nil, fmt.Errorf("%s is being migrated, or is not the cluster's home volume; name all directories of log.dirs", home.Path)
	}
	log, err := assignment.Open(assignment.Options{Volume: home.files, Dir: home.join(clusterName)})
	if err != nil {
		return nil, err
	}
	in := &Inspection{State: log.Current()}
	for _, m := range mounts {
		if !m.formatted || in.State.Volumes[m.Name] != m.ID {
			return nil, errors.Join(fmt.Errorf("%s is not a volume of the cluster in %s", m.Path, home.Path), log.Close())
		}
		in.Volumes = append(in.Volumes, m.Volume)
	}
	return in, log.Close()
}

// IncarnationDir returns the log directory of an incarnation on the volume.
func (v Volume) IncarnationDir(id assignment.IncarnationID) string { return v.dir(id) }

// Exclude fails unless the process of every incarnation has stopped. On a local file system it
// keeps the nodes from starting until release is called.
func (in *Inspection) Exclude() (release func() error, err error) {
	locks := map[int32]*nodeLock{}
	release = func() (err error) {
		for _, lock := range locks {
			err = errors.Join(err, lock.release())
		}
		return err
	}
	for _, i := range in.State.Incarnations {
		if locks[i.NodeID] == nil && i.NodeID != assignment.NoNode {
			if locks[i.NodeID], err = lockNode(in.Volumes[0], i.NodeID); err != nil {
				return nil, errors.Join(fmt.Errorf("broker %d may be running: %w", i.NodeID, err), release())
			}
		}
		if i.Live() && (!i.Local || locks[i.NodeID] == nil) {
			return nil, errors.Join(fmt.Errorf("broker %d is %s according to the assignment; if it has crashed, start it and stop it", i.NodeID, i.Phase), release())
		}
	}
	return release, nil
}
