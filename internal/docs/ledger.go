package docs

// Ledger is what the broker leaves out of what Apache Kafka does, on purpose, with
// what a client sees instead. It shrinks as things are built; nothing is
// missing without a line here.
var Ledger = []LeftOut{
	{
		What: "prepared transactions (KIP-939: InitProducerId v6, two-phase commit)",
		Sees: "the version is not advertised, transaction.two.phase.commit.enable has no effect",
		Why:  "Kafka does not serve them by default either",
	},
	{
		What: "share groups (76 to 79, 90 to 92), streams groups (88, 89)",
		Sees: "the keys are not advertised; FindCoordinator answers INVALID_REQUEST (42) to share keys",
		Why:  "not built yet",
	},
	{
		What: "replicas: each partition has one, the volume is the copy",
		Sees: "replicas and in-sync replicas list the leader alone; a replication factor is accepted and has no effect",
		Why:  "by design",
	},
	{
		What: "followers' Fetch: there are no followers",
		Sees: "a request with a replica id is answered NOT_LEADER_OR_FOLLOWER (6) for each partition",
		Why:  "by design; the rest of the protocol (epochs, diverging epoch) is there",
	},
	{
		What: "records that Kafka stores and consumers misread or can't read: wrong offset deltas, a wrong record length in a compressed batch; batches beyond the limits of decompression",
		Sees: "INVALID_RECORD (87), or MESSAGE_TOO_LARGE (10), with a message that says what is wrong ([records.md](records.md))",
		Why:  "one producer must not stop the consumers of a partition, nor take the broker's memory",
	},
	{
		What: "Produce v0 to v2, which are advertised for librdkafka as in Kafka",
		Sees: "UNSUPPORTED_VERSION (35) for each partition, where Kafka closes the connection; records that are null are INVALID_RECORD (87), where Kafka never answers",
		Why:  "an answer that can be read is better than none",
	},
	{
		What: "a Produce at which Kafka fails: bytes that are no batch, a codec that nobody knows, records that can't be unpacked; a partition that is named twice, once with what is no batch",
		Sees: "the partition is answered CORRUPT_MESSAGE (2), UNSUPPORTED_COMPRESSION_TYPE (76), INVALID_RECORD (87), the others are written; Kafka refuses the whole request for the first of these and answers UNKNOWN_SERVER_ERROR (-1) to the next two. Named twice, the last counts; Kafka answers with the error and writes the batch",
		Why:  "a bad batch costs its own partition only, and the answer says what is wrong with it",
	},
	{
		What: "aborted transactions in an answer of read_committed that stand behind its records",
		Sees: "only those that overlap the records are named; Kafka names those up to where its index is coarse",
		Why:  "no reader needs them, and where it is far behind there may be very many",
	},
	{
		What: "ListOffsets by the largest timestamp where the record that carries it was deleted",
		Sees: "the largest of those that are left; Kafka names the deleted one until its segment goes",
		Why:  "an offset that can be fetched",
	},
	{
		What: "ListOffsets by time in a log with a segment whose records have no timestamps",
		Sees: "the first record at or after the time; Kafka takes such a segment for as new as its file, and finds nothing behind it",
		Why:  "the record is there",
	},
	{
		What: "a Fetch with a negative bound",
		Sees: "it is taken for 0; Kafka answers UNKNOWN_SERVER_ERROR (-1) to a partition that has records",
		Why:  "a client that asks so gets an answer",
	},
	{
		What: "client telemetry (71, 72), delegation tokens (38 to 41)",
		Sees: "the keys are not advertised",
		Why:  "later",
	},
	{
		What: "KRaft quorum and inter-broker keys",
		Sees: "the keys are not advertised",
		Why:  "never: there is no quorum of brokers",
	},
}
