// Package httpstore has what the stores for S3 and Azure share: timeouts, retries, downloads that
// resume, and bounded listings. It imports no SDK.
package httpstore

import "time"

// Limits bounds the requests of a store.
type Limits struct {
	// StallTime ends an attempt in which no byte has moved. A limit on its whole duration would
	// keep a large segment from ever crossing a slow link.
	StallTime time.Duration
	// Attempts is how often a request is sent. Callers repeat their work, so this only has to cover
	// a throttled request or a closed connection.
	Attempts int
	// MemoryBytes is the broker's memory limit, or 0.
	MemoryBytes int64
}

// DefaultLimits has no memory limit.
func DefaultLimits() Limits { return Limits{StallTime: 20 * time.Second, Attempts: 5} }
