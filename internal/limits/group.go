package limits

// One group shard (group).
const (
	// GroupPendingMembers is the maximum number of members of one group that received a member id and
	// have not yet rejoined with it (KIP-394).
	//
	// Each expires after its session timeout and takes about 200 bytes, which bounds the cost of a
	// flood of first joins.
	GroupPendingMembers = 10_000
	// GroupMemberProtocols is the maximum number of protocols in one JoinGroup request. More get
	// INCONSISTENT_GROUP_PROTOCOL.
	//
	// Clients send one for each configured assignor.
	GroupMemberProtocols = 100
	// GroupMemberIDPrefixBytes is the longest client id or group instance id of a group member.
	//
	// The member id adds a hyphen and a UUID to it.
	GroupMemberIDPrefixBytes = StringBytes - 1 - 36
	// GroupNewMemberJoinMs is how long the first JoinGroup request of a member may wait, as in Kafka.
	//
	// A new member has no member id to heartbeat with. See GroupMetadataManager's
	// CLASSIC_GROUP_NEW_MEMBER_JOIN_TIMEOUT.
	GroupNewMemberJoinMs = 300_000
)

// Consumer groups (KIP-848).
const (
	// GroupRegexSize is the maximum size of a regular expression, counted in parts with its
	// repetitions expanded.
	//
	// A match takes at most that many steps of about 10 ns per character: 160 ms for the longest topic
	// name. Plain text within GroupRegexBytes never exceeds it.
	GroupRegexSize = 64 << 10
	// GroupRegexTurnSteps of matching end a turn: 50 ms at the worst, milliseconds usually.
	GroupRegexTurnSteps = 5_000_000
	// GroupRegexBytes is the longest regular expression in a subscription. StringBytes also applies to
	// one in a request.
	//
	// The coordinator shard compiles it.
	GroupRegexBytes = 64 << 10
)
