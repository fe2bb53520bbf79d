package limits

// ImportMetadataBatchBytes is the largest batch of a KRaft metadata log that kaas import kafka reads.
//
// Kafka writes at most 8 MiB, so a greater length is damage.
const ImportMetadataBatchBytes = 16 << 20
