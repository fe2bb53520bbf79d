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
	// A user takes at most 520 bytes, and Kubernetes limits a Secret to 1 MiB.
	UsersPerKeySecret = 2000
	// SecretRequestTimeout is the longest that the operator waits for one request about a Secret.
	SecretRequestTimeout = 10 * time.Second
	// KeysLoadTimeout is the longest that a starting broker waits for the keys before it uses the
	// copy on its volume.
	KeysLoadTimeout = 2 * time.Second
	// KeysSaveInterval is the shortest time between two writes of that copy.
	KeysSaveInterval = 250 * time.Millisecond
	// SecretWatchBackoffMax is the longest wait before a failed watch of Secrets is tried again.
	SecretWatchBackoffMax = 4 * time.Second
)
