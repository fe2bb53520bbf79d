package limits

import "time"

// Consumer lag.
const (
	// LagReadWait is how long a snapshot waits for the timestamps that are read in the background.
	// Those that take longer are in a later snapshot.
	LagReadWait = 250 * time.Millisecond
	// LagPeerWait is how long a snapshot waits for other brokers. It includes their LagReadWait.
	LagPeerWait = time.Second
	// LagReads is the number of batch headers that one snapshot may ask to be read. It bounds the I/O
	// that a scrape causes, and is half of the headers that are remembered.
	LagReads = 50_000
	// LagPeerPositions is the number of positions in one request to another broker, 1.4 MB.
	LagPeerPositions = 50_000
	// LagBatchesSkipped is the number of transaction markers and aborted batches that one snapshot passes
	// over for each position, in search of the first unread record. Longer runs share another LagReads
	// headers, and the next snapshot goes on where this one stopped.
	LagBatchesSkipped = 16
)
