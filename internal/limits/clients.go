package limits

import "time"

// Limits on what a broker knows of its clients' traffic (broker/meter).
const (
	// ClientTextBytes is how much is kept and shown of a client id, and of the name and version of its software.
	//
	// They may have 32 KiB, and each connection keeps them. Those of Kafka Streams have about 150 bytes.
	ClientTextBytes = 256

	// ClientPrincipalBytes is how much is shown of a principal. A longer one ends with its hash.
	//
	// The subject of a certificate rarely has more than 200 bytes.
	ClientPrincipalBytes = 512

	// ClientTopics is the most topics whose bytes are counted for one client. The listing marks a
	// client that uses more.
	//
	// One connection must not take the memory of all.
	ClientTopics = 2_048

	// ClientsPerPage is the most clients in one response. The caller asks for further pages.
	//
	// That is about 400 KB, and 4 MB with the longest names.
	ClientsPerPage = 1_000

	// EndedClientsKept is how long a client is listed after its last connection has ended.
	//
	// An alert and its reader need some minutes.
	EndedClientsKept = 15 * time.Minute

	// MetricsUsers is the most users with series of their own in /metrics. The others share one.
	//
	// Each has three series, and tokens can bring any number of users.
	MetricsUsers = 1_000

	// MetricsUserKept is how long a user without connections keeps its series.
	//
	// An hourly job keeps its counters.
	MetricsUserKept = 2 * time.Hour
)
