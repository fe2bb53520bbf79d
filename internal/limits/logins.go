package limits

import "time"

// Bounds of SASL logins.
const (
	// LoginTimeout is how long a connection to a SASL listener may take to log in.
	LoginTimeout = 30 * time.Second
	// PasswordMessageBytes is the largest message of PLAIN and SCRAM.
	//
	// The broker keeps it until the login ends, for a client that has proved nothing yet.
	PasswordMessageBytes = 8 << 10
	// BearerMessageBytes is the largest message of OAUTHBEARER.
	BearerMessageBytes = 64 << 10
	// PendingPasswords is the most PLAIN logins that wait for a key derivation. The connection of
	// a further one is closed, and its client tries again.
	PendingPasswords = 4096
	// PendingTokens is the same as PendingPasswords for OAUTHBEARER, on each listener.
	PendingTokens = 1024
	// JWKSBytes is the largest JSON Web Key Set.
	JWKSBytes = 1 << 20
	// JWKSTimeout is the longest that one request to a JWKS endpoint may take.
	JWKSTimeout = 10 * time.Second
	// JWKSWait is the longest that a login with an unknown key id waits for the key set.
	JWKSWait = 3 * time.Second
)
