package sharedvolume

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kaas/meta/lineage"
)

// checkExpected makes Open wait, before it has written anything, while the volumes are not those
// from which the cluster has last served.
func (m *migration) checkExpected(ctx context.Context, mounts []mount) error {
	first := mounts[0]
	if m.Expected == nil || first.formatted && first.properties.clusterID == m.movesIn {
		return nil
	}
	expected, err := m.Expected(ctx)
	switch {
	case err != nil && first.formatted && !first.properties.plain:
		return nil // a broker must be able to restart during an outage
	case err != nil:
		return waitFor("%s %s, and it is not known yet whether this cluster has run on another volume: %w",
			first.Path, describeOwner(first.properties.clusterID), err)
	case expected.Unused && (first.properties.plain || first.properties.migration == toCluster):
		m.movesIn = first.properties.clusterID
		return nil
	}
	for i, mount := range mounts {
		key := mount.ID
		if i == 0 && (mount.isHome() || mount.properties.plain) {
			key = homeKey
		}
		if i > 0 && !mount.formatted {
			continue // the assignment log knows whether it is new
		}
		err := mount.compare(mount.properties.clusterID, expected.Witness(key))
		if errors.Is(err, lineage.ErrWrongVolume) {
			return waitFor("%w. To give up the expected volume's records and go on with this one, %s",
				err, m.StartOver)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Verify makes up for the comparison that Open leaves out while Options.Expected fails.
func (p *Pool) Verify(expected lineage.Cluster) error {
	for _, v := range p.volumes {
		if err := v.compare(p.ClusterID(), expected.Witness(p.markKey(v))); err != nil {
			return err
		}
	}
	return nil
}

func (v Volume) compare(clusterID string, kubernetes lineage.Witness) error {
	supersedesMs, err := v.supersedesMs()
	if err != nil {
		return err
	}
	own := lineage.Volume{ClusterID: clusterID, Reached: v.reached, SupersedesMs: supersedesMs}
	relation, lacking, err := lineage.Compare(own, kubernetes)
	if err != nil || relation == lineage.Current {
		return err
	}
	if relation == lineage.EmptyVolume || relation == lineage.Foreign {
		return wrongVolume("%s %s, but the volume of cluster.id %s is expected; "+
			"mount it there, or correct log.dirs",
			v.Path, describeOwner(clusterID), kubernetes.ClusterID)
	}
	return wrongVolume("%s is an older copy or a clone of the volume from which this cluster "+
		"served at %s; mount that one there (the chart's storage.existingClaim), or a copy of it "+
		"that was made after all brokers had stopped",
		v.Path, time.UnixMilli(lacking.TimeMs).UTC().Format(time.RFC3339))
}

// wrongVolumeError is a lineage.ErrWrongVolume whose text begins with the volume's path.
type wrongVolumeError struct{ error }

func (wrongVolumeError) Unwrap() error { return lineage.ErrWrongVolume }

func wrongVolume(format string, args ...any) error {
	return wrongVolumeError{fmt.Errorf(format, args...)}
}

func describeOwner(clusterID string) string {
	if clusterID == "" {
		return "is empty"
	}
	return "belongs to cluster.id " + clusterID
}
