package sharedvolume

import (
	"context"
	"fmt"
)

// checkExpected makes Open wait, before it has written anything, while the volume is not that of the expected cluster.
func (m *migration) checkExpected(ctx context.Context, first mount) error {
	if m.Expected == nil || first.formatted && first.properties.clusterID == m.movesIn {
		return nil
	}
	found := "is empty"
	if first.formatted {
		found = fmt.Sprintf("belongs to cluster.id %s", first.properties.clusterID)
	}
	switch expected, unused, err := m.Expected(ctx); {
	case err != nil && first.formatted && !first.properties.plain:
		return nil // a broker must be able to restart during an outage
	case err != nil:
		return waitFor("%s %s, and it is not known yet whether this cluster has run on another volume: %w", first.Path, found, err)
	case unused && (first.properties.plain || first.properties.migration == toCluster):
		m.movesIn = first.properties.clusterID
	case expected != "" && expected != first.properties.clusterID:
		return waitFor("%s %s, but the volume of cluster.id %s is expected; mount it there, or correct log.dirs. To give up that cluster's records and go on with this volume, %s",
			first.Path, found, expected, m.StartOver)
	}
	return nil
}
