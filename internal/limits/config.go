package limits

import "time"

// Limits of the broker's configuration (meta/config).
const (
	// ConfigFileBytes is the largest properties file, and the largest file that a config provider
	// reads.
	//
	// Real ones have a few kilobytes, but a wrong path may name a log segment.
	ConfigFileBytes = 4 << 20

	// ConfigValueBytes is the largest configuration value after its references are replaced.
	ConfigValueBytes = 4 << 20

	// InitialResourceTimeout is how long startup waits for one topic of KAFKA_CREATE_TOPICS or one
	// user of KAFKA_CLIENT_USERS.
	InitialResourceTimeout = time.Minute
)
