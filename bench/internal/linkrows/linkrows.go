// Package linkrows names the results of the scenarios on a delayed link, for the scenarios and for
// their targets.
package linkrows

// The scenarios.
const (
	Consumers = "link-consumers"
	TLS       = "link-tls"
	Producers = "link-producers"
	Standby   = "link-standby"
)

// TunedKafkaSide is Apache Kafka with socket buffers that the kernel sizes.
const TunedKafkaSide = "kafka-tuned"

// TunedKaasSide is kaas with the same settings.
const TunedKaasSide = "kaas-tuned"
