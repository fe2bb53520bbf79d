package limits

const (
	// CoordLoadBatchBytes is what decompressing one batch of a coordinator's log may make. A batch is at most
	// max.message.bytes (1 MiB by default); compressed, group metadata of 10,000 members reaches some tens of MiB.
	CoordLoadBatchBytes = 256 << 20
)
