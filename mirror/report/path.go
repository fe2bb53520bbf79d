package report

// PathKey is the name of the topic configuration entry that holds a Path as JSON. Like Key, it is
// returned only to a request that names it.
const PathKey = "mirror.path"

// Path says from where a cluster would copy a topic, whether or not it does so now.
type Path struct {
	// Sites are that cluster, its source, the source's source and so on, as far as each selects the
	// topic. It is empty for all topics of a cluster without a source.
	Sites []Site `json:"sites"`
}

// Site identifies a cluster.
type Site struct {
	Cluster string `json:"cluster"`
	// Volume tells apart clusters that have one id, as after a restore. It is empty if not known.
	Volume string `json:"volume,omitempty"`
}

// MayBe reports whether nothing shows that the two are different clusters.
func (s Site) MayBe(other Site) bool {
	return s.Cluster == other.Cluster && (s.Volume == other.Volume || s.Volume == "" || other.Volume == "")
}
