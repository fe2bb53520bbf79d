package limits

import "time"

const (
	// S3Attempts is how often a request is sent, and S3Backoff the longest pause between two attempts.
	// Callers repeat their work, so these only have to cover a throttled request or a closed connection.
	S3Attempts = 5
	S3Backoff  = 2 * time.Second
	// S3TimeoutAttempts replaces S3Attempts after a timeout, so that a silent server is reported in time.
	S3TimeoutAttempts = 2
	// S3DialTime bounds the opening of a connection.
	S3DialTime = 5 * time.Second
	// S3StallTime ends an attempt in which no byte has moved. A limit on its whole duration would
	// keep a large segment from ever crossing a slow link.
	S3StallTime = 20 * time.Second
	// S3IdleConnections covers all uploads and downloads that run at once.
	S3IdleConnections = 64
	// S3DeleteKeys is S3's limit for one DeleteObjects request.
	S3DeleteKeys = 1000
)
