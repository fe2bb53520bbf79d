// Package lineage compares a volume with what the bucket or Kubernetes remembers of its cluster.
// It also has the note that a restore leaves on a volume.
//
// All copies of a volume have the same cluster id, so the id cannot tell the current one from a
// snapshot or a clone. Each writer therefore works in a run with a random name: a broker's process
// for Kubernetes, and an archiver's term for the bucket. It durably records on the volume how far
// its run has got, and only then tells the witness. So the current volume, and every complete copy
// of it, has reached all marks that a witness can have. A volume that lacks one was copied earlier.
package lineage

// Mark is a point in a run. Only the run's own clock sets its times, and they never go back.
type Mark struct {
	Run    string `json:"run"`
	TimeMs int64  `json:"timeMs"`
}

// Witness is what the bucket or Kubernetes remembers. It is empty if ClusterID is.
type Witness struct {
	ClusterID string
	Marks     []Mark
	// NewestMs is the latest time that the witness has been told.
	NewestMs int64
}

// Volume is what a volume remembers. It is empty if ClusterID is.
type Volume struct {
	ClusterID string
	// Reached returns how far a run has got on this volume.
	Reached func(run string) (timeMs int64, found bool, err error)
	// SupersedesMs is the time up to which the volume takes the place of runs that it has no record
	// of, because somebody has restored or converted it.
	SupersedesMs int64
	// ConfirmedMs is a time that the witness must have been told, or 0 if an older one will do.
	ConfirmedMs int64
}

// Relation is the result of Compare.
type Relation int

const (
	// Current says that the volume continues the witness's history.
	Current Relation = iota
	// EmptyVolume says that only the witness knows of a cluster.
	EmptyVolume
	// Foreign says that the two belong to different clusters.
	Foreign
	// OlderVolume says that one of the volume's own runs went on after the volume was copied.
	OlderVolume
	// Diverged says that a run began on another copy of the volume. Either may be the original.
	Diverged
	// EmptyWitness says that the witness has nothing, although the volume has told it something.
	EmptyWitness
	// OlderWitness says that the witness lacks the last thing that the volume has told it.
	OlderWitness
)

// Compare also returns the mark that an older or diverged volume lacks. The witness must have been
// read before the volume's runs, and after ConfirmedMs, since a writer may be at work.
func Compare(v Volume, w Witness) (Relation, Mark, error) {
	switch {
	case w.ClusterID == "" && v.ConfirmedMs > 0:
		return EmptyWitness, Mark{}, nil
	case w.ClusterID == "":
		return Current, Mark{}, nil
	case v.ClusterID == "":
		return EmptyVolume, Mark{}, nil
	case v.ClusterID != w.ClusterID:
		return Foreign, Mark{}, nil
	}
	relation, lacking := Current, Mark{}
	for _, mark := range w.Marks {
		reachedMs, found, err := v.Reached(mark.Run)
		switch {
		case err != nil:
			return Diverged, mark, err
		case found && reachedMs < mark.TimeMs:
			return OlderVolume, mark, nil
		case !found && (v.SupersedesMs == 0 || v.SupersedesMs < mark.TimeMs):
			relation, lacking = Diverged, mark
		}
	}
	if relation == Current && w.NewestMs < v.ConfirmedMs {
		return OlderWitness, Mark{}, nil
	}
	return relation, lacking, nil
}
