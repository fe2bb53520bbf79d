package txn

// DefaultConfig returns Kafka's defaults; the ports are left to the caller.
func DefaultConfig() Config {
	return Config{ExpirationMs: 604_800_000, AbortTimedOutIntervalMs: 10_000, RemoveExpiredIntervalMs: 3_600_000}
}
