package lineage

import "errors"

// ErrWrongVolume says that a volume is not the one from which its Cluster has last served.
var ErrWrongVolume = errors.New("wrong volume")

// Cluster is what the brokers' Leases remember. It is empty if no broker has run.
type Cluster struct {
	ID string
	// Unused says that the cluster had only internal topics, and that no broker runs.
	Unused bool
	// Marks has the last mark of each broker, by volume.
	Marks map[string][]Mark
}

// Witness returns what the Leases say of one volume.
func (c Cluster) Witness(volume string) Witness {
	return Witness{ClusterID: c.ID, Marks: c.Marks[volume]}
}
