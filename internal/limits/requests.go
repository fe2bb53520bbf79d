package limits

// Limits on the contents of a request, checked before it is decoded (codec).
const (
	// StringBytes is the longest string in a request, also in flexible versions. A longer one closes
	// the connection, as in Kafka.
	//
	// Old versions and the keys of the coordinators' records write the length as an int16.
	StringBytes = 1<<15 - 1

	// RequestEntryBytes is the memory assumed for one list element or tagged field of a request:
	// its decoded form, its part of the answer and what the handler keeps for it.
	RequestEntryBytes = 256

	// RequestEntries is the maximum number of list elements and tagged fields in one request, at all
	// depths. A larger request closes its connection.
	//
	// It is above MaxPartitionsPerBroker, so a request can name every partition.
	RequestEntries = AnswerBytes / RequestEntryBytes

	// DataNameBytes is the longest topic name or rack id in a Produce or Fetch request. A longer one
	// closes the connection.
	//
	// It is about twice the longest valid topic name. Fetch sessions and waiting produces copy a name
	// for each partition.
	DataNameBytes = 512

	// MarkersPerRequest is the maximum number of partitions in one WriteTxnMarkers request. More get
	// INVALID_REQUEST.
	//
	// Like those of a Produce, they are appended on the event loop.
	MarkersPerRequest = ProducePartitions

	// ACLFiltersPerRequest is the maximum number of filters in one DeleteAcls request. More get
	// INVALID_REQUEST.
	//
	// Each is compared with every ACL.
	ACLFiltersPerRequest = ACLsPerRequest
)

// Limits on answers, from when they are built until the socket has taken them (codec). Produce
// and Fetch have their own limits.
const (
	// AnswerBytes is the memory for one response other than Produce and Fetch, or less in a small
	// container. A request that needs more gets INVALID_REQUEST.
	//
	// Metadata for MaxPartitionsPerBroker partitions and DescribeConfigs for 10,000 topics with
	// synonyms take about half of it or less.
	AnswerBytes = 64 << 20

	// AnswerUnreadMs is how long a client may read nothing of a large response while other requests
	// wait for memory for responses. After that, its connection is closed. A client that has been
	// seen reading gets six times as long.
	AnswerUnreadMs = 5_000
)
