package limits

import "time"

// Bounds of the continuous backup in internal/server.
const (
	// EmptyVolumeCheckTimeout is how long the first start on a volume waits to learn whether its bucket
	// is in use. It is enough for one request with a new connection and new credentials. If the answer
	// comes later, it takes the broker's readiness away instead of stopping the start.
	EmptyVolumeCheckTimeout = time.Second
	// LastCutTimeout is the part of StopTimeout in which a stopping broker uploads its last cut.
	LastCutTimeout = 3 * time.Second
	// BackupGrace and BackupGraceRounds add up to the age from which a backup is reported as behind.
	// They cover a failover of the controller and a round with retries.
	BackupGrace       = time.Minute
	BackupGraceRounds = 3
	// BackupMessageBytes bounds the cause of a failure in a broker's Lease and in the KafkaCluster.
	BackupMessageBytes = 1000
)
