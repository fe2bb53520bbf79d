package limits

import "time"

// Bounds of the SCRAM keys that the operator keeps in Secrets.
const (
	// KeySecrets is the number of Secrets that hold a cluster's SCRAM keys.
	//
	// The broker's Role lists their names, and a hash of a user's uid picks one, so it cannot change.
	KeySecrets = 8
	// UsersPerKeySecret is the most users whose keys one of these Secrets holds.
	//
	// A user takes at most 523 bytes, and Kubernetes limits a Secret to 1 MiB.
	UsersPerKeySecret = 2000
	// SecretRequestTimeout is the longest that the operator waits for one request about a Secret.
	SecretRequestTimeout = 10 * time.Second
)
