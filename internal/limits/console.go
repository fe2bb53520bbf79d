package limits

import "time"

// The web console.
const (
	// ConsoleHistory is how far plots go back. Sampling also stops this long after the last request.
	ConsoleHistory = 15 * time.Minute
	// ConsoleClients is the number of rows that one broker adds to the page of clients, so that an
	// open page stays cheap. They are the first in the page's order, and totals count all.
	ConsoleClients = 1000
)

// Browsing messages in the console.
const (
	// ConsoleBatchBytes is the largest batch, and the largest decompressed record, that is opened.
	ConsoleBatchBytes = 16 << 20
	// ConsoleValueBytes is the length at which a message's value is cut.
	ConsoleValueBytes = 16 << 10
	// ConsoleKeyBytes is the length at which a key, or a header's name or value, is cut.
	ConsoleKeyBytes = 512
	// ConsoleHeaders is the number of headers that are shown of one message.
	ConsoleHeaders = 20
)

// LagUncommittedPartitions is the number of partitions without a committed offset whose lag a broker
// computes for the console, for all of its groups together. They take about 13 MB meanwhile. A group
// whose partitions do not fit has no total.
const LagUncommittedPartitions = 100_000
