package limits

// Metrics that clients push. The keys telemetry.max.bytes, metrics.client.max.instances and
// metrics.client.max.series set the other bounds.
const (
	// TelemetryInstanceSeries keeps one client from using up metrics.client.max.series. A Java
	// consumer has about 150 series, and about 10 more for each partition.
	TelemetryInstanceSeries = 2_000
	// TelemetryLabelBytes bounds a label of a client's series, and holds every topic name.
	TelemetryLabelBytes = 256
	// TelemetryAttributes bounds the attributes of one data point. Kafka Streams sends up to 5.
	TelemetryAttributes = 16
	// TelemetryExpiryMs is the shortest time for which a silent instance is kept, as in Kafka. It is
	// also how long the last values of a closed client stay for a scrape.
	TelemetryExpiryMs = 60_000
	// TelemetrySweepMs spaces the searches for expired instances between scrapes.
	TelemetrySweepMs = 10_000
	// TelemetryMatchRounds bounds the matching of one expression against one client, in units of
	// RegexUninterruptedSteps. Beyond it the expression does not match.
	TelemetryMatchRounds = 2
	// TelemetryWorkers is 1, so that clients' metrics take one core at most. TelemetryQueue holds
	// the first requests of a fleet of clients that starts at once.
	TelemetryWorkers = 1
	TelemetryQueue   = 1_024
)
