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
	// GroupMapKept: the table of a shard's groups is made smaller when it once held more than this and is three quarters empty.
	GroupMapKept = 1_024
	// GroupSweepRecords a turn: tombstones of expired offsets, deleted topics and groups are written in turns of this
	// size, so that a sweep over a million offsets neither holds the shard nor fills the memory.
	GroupSweepRecords = 5_000
	// GroupSweepGroups visited a turn.
	GroupSweepGroups = 2_000
	// GroupSweeps that wait for one another (one per retention check and per change of the image that deletes topics).
	GroupSweeps = 16
	// GroupTombstonesPerBatch when a whole group is deleted; not atomic, and need not be: the group's own tombstone
	// comes last.
	GroupTombstonesPerBatch = 1_000
	// GroupNewMemberJoinMs is how long the first JoinGroup request of a member may wait, as in Kafka.
	//
	// A new member has no member id to heartbeat with. See GroupMetadataManager's
	// CLASSIC_GROUP_NEW_MEMBER_JOIN_TIMEOUT.
	GroupNewMemberJoinMs = 300_000
	// GroupVerificationMs: the transaction coordinator's answer about a commit comes within milliseconds or, when a shard
	// refuses it, never.
	GroupVerificationMs = 60_000
)

// The broker's side of the group coordinators.
const (
	// GroupStopMs: how long a stopping broker waits for the commit of what its coordinators have appended.
	GroupStopMs = 10_000
	// GroupLoadReadBytes of the log are read at once while a shard loads.
	GroupLoadReadBytes = 1 << 20
)

// Consumer groups (KIP-848).
const (
	// GroupRegexRefreshMs: the regular expressions of a group are matched against changed topics at most this often
	// (GroupMetadataManager's batched refresh).
	GroupRegexRefreshMs = 10_000
	// GroupRegexSize is the maximum size of a regular expression, counted in parts with its
	// repetitions expanded.
	//
	// A match takes at most that many steps of about 10 ns per character: 160 ms for the longest topic
	// name. Plain text within GroupRegexBytes never exceeds it.
	GroupRegexSize = 64 << 10
	// GroupRegexTurnSteps of matching end a turn: 50 ms at the worst, milliseconds usually.
	GroupRegexTurnSteps = 5_000_000
	// GroupRegexCompileSteps is what compiling an expression counts, so that a turn compiles a few of a
	// group's expressions at most.
	GroupRegexCompileSteps = GroupRegexTurnSteps / 4
	// GroupPlanInTurn members and partitions: a larger plan is made outside the shard, and the member that asked for it has
	// its part by its next heartbeat only. 5,000 take the shard 10 to 25 ms at the worst, 11,000 up to 60.
	GroupPlanInTurn = 5_000
	// GroupRegexBytes is the longest regular expression in a subscription. StringBytes also applies to
	// one in a request.
	//
	// The coordinator shard compiles it.
	GroupRegexBytes = 64 << 10
)
