// Package grouplog reads and writes the records of consumer (KIP-848), share (KIP-932) and streams
// (KIP-1071) groups in __consumer_offsets, byte for byte as Kafka 4.4 does. All values have version
// 0 and Kafka's flexible encoding. docs/dev/formats describes them. Package kmsg has the records of
// classic groups and of offsets.
//
// It also reads and writes the subscriptions and assignments that classic consumers exchange.
//
// Bytes from a log are not trusted. Every length is checked against what is left before memory is
// allocated for it, and unknown tagged fields are skipped. Decoded values share no memory with the
// bytes.
package grouplog
