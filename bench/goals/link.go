package goals

// The scenarios on a delayed link.
const (
	LinkConsumers = "link-consumers"
	LinkTLS       = "link-tls"
	LinkProducers = "link-producers"
	LinkStandby   = "link-standby"
)

// TunedKafkaSide is Apache Kafka with socket buffers that the kernel sizes.
const TunedKafkaSide = "kafka-tuned"

// TunedKaasSide is kaas with the same settings.
const TunedKaasSide = "kaas-tuned"
