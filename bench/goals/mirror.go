package goals

// The scenarios of mirroring.
const (
	MirrorCatchUp = "mirror-catch-up"
	MirrorCPU     = "mirror-cpu"
	MirrorLag     = "mirror-lag"
	MirrorMemory  = "mirror-memory"
)

// Their references.
const (
	ProduceSide      = "kaas-produce"
	MirrorMakerSide  = "mirrormaker"
	SourceSide       = "source"
	SmallBacklogSide = "small-backlog"
)

// Their figures, beside those of the headline.
const (
	LagP50           = "lag p50"
	LagP99           = "lag p99"
	MirrorPeakMemory = "peak resident memory"
)
