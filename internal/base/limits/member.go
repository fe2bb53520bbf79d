package limits

import "time"

// A broker's side of the cluster protocol.
const (
	// MoveHold is how long a Produce or Fetch request waits for a partition that is changing its
	// leader. The client then gets the new leader with the refusal, and need not back off.
	MoveHold = time.Second
	// MemberWorkers is how many partitions are created, taken over, released or adopted at a time.
	// Their syncs overlap.
	MemberWorkers = 32
	// MemberBatch bounds the partitions of one append that creates or takes over, so that the first
	// are served while the rest are still being prepared.
	MemberBatch = 256
	// After a pass over all topics or partitions, a loop lets changes gather for RestPerItem times their
	// number, which is several times the pass, and for at most MaxRest.
	RestPerItem = 10 * time.Microsecond
	MaxRest     = 100 * time.Millisecond
	// MoveBatch bounds the partitions that are stopped together for a planned move. Each of them
	// pauses until all are released and adopted.
	MoveBatch = 32
	// MoveAnnouncement is how long a holder serves on after it has set MoveTo. It is more than the poll
	// interval of the assignment, so that the successor polls faster when the pause begins.
	MoveAnnouncement = 60 * time.Millisecond
	// MoveGap lets the requests that waited for one batch of moves be answered before the next begins.
	MoveGap = 10 * time.Millisecond
	// MoveHurry is how long a successor polls faster after it last saw a move towards it.
	MoveHurry = 2 * time.Second
	// MemberErrorsLogged bounds the lines about one batch, whose partitions often fail for one reason.
	MemberErrorsLogged = 8
	// MemberRetryMin and MemberRetryMax bound the backoff after a step has failed.
	MemberRetryMin = 100 * time.Millisecond
	MemberRetryMax = 5 * time.Second
	// MemberCheckInterval is how often all partitions are compared with the assignment, not only
	// those that changed.
	MemberCheckInterval = 2 * time.Second
	// SizeReportInterval is how often a broker with peers reports the sizes of its partitions.
	SizeReportInterval = 10 * time.Second
	// FenceCheckInterval is how often the fence is read apart from commit rounds.
	FenceCheckInterval = 500 * time.Millisecond
)

// The start and the end of an incarnation.
const (
	// VolumeHangTimeout is how long a read of the fence may hang, while other brokers can use the volume, before a
	// broker ends its incarnation. They have taken over its partitions by then, and it cannot read that.
	VolumeHangTimeout = 8 * time.Second
	// RestartMinUptime keeps a broker whose incarnations end at once from restarting in a busy loop.
	RestartMinUptime = 2 * time.Second
	// JoinWait is how long a broker with peers stays unready until the controller has accepted it. A
	// rolling update would otherwise stop the next broker while this one cannot take its partitions.
	JoinWait = 15 * time.Second
	// HandOverTimeout is the part of StopTimeout in which a stopping broker moves its partitions away.
	HandOverTimeout = 12 * time.Second
	// HandOverLinger is how long it then keeps answering, so that clients are told the new leaders
	// and do not find a closed connection.
	HandOverLinger = 300 * time.Millisecond
)
