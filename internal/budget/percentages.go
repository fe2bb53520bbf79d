package budget

// The percentages of the archiver's share.
const (
	ArchiveRounds = 10 // read buffers of a round
	ArchiveJobs   = 10 // read buffers of the uploads beside the rounds
	ArchivePacks  = 10 // copies of batches that wait for their upload
	ArchiveCut    = 40 // the list of what the bucket has
	TieredReads   = 30 // downloads, block tables and the indexes of cached blocks
)

// The percentages of mirroring's share.
const (
	MirrorFetches = 80
	MirrorGroups  = 20
)

// The percentages of the console's share.
const (
	ConsolePages   = 10
	ConsoleForms   = 5
	ConsoleScans   = 15
	ConsoleHistory = 15
	Schemas        = 10
	ClientMetrics  = 25
	LagHeaders     = 20
)

// PeerQueues is the percentage of the responses' share that may wait to be sent to other brokers.
const PeerQueues = 50
