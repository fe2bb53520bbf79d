// Package coord is the runtime behind the group and the transaction
// coordinator: it owns the state machines of one internal topic, one machine
// per partition (a shard), and moves events in, records to the log and replies
// out. docs/dev/coordinators.md argues why it is sound.
//
// What it is not: it knows no group, no transaction and no request. The
// machines (package group) do no I/O and know no clock: time comes in with the
// [Turn], records leave by [Turn.Emit], replies by [Turn.Reply], and timers are
// events of the same turn.
//
// # Rules
//
//   - The durable part of a machine is changed by Replay only, live and at load.
//   - Emit replays at once (so the next event sees it) and the record is appended
//     at the end of the turn, together with those of all other events.
//   - A reply given to Turn.Reply leaves after everything that the machine knew
//     when it was given is committed, so no client ever sees a state that a crash
//     could take back.
//   - A reply given to [Turn.ReplyAfter] names the newest record that it depends on, and
//     waits for no later one. Heartbeats use it, so that a stalled commit of other
//     state does not hold them.
//   - A reply given to [Turn.ReplyWithin] gets an error if the log stalls. Offset commits
//     use it, because the heartbeats on their connection wait behind them.
//   - With a [LeaderCheck], all three also wait for a commit or a confirmation that began after
//     they were given.
//   - When the log fails, the machine is thrown away whole, parked replies get the
//     error, and a new machine replays the log. Nothing is undone in place.
//
// # Goroutines
//
// A [Runtime] starts one goroutine per loaded shard; it alone touches machine,
// timers and parked replies (the core type). Turn.Offload starts one for each piece of
// work, which waits for a token and reaches the mailbox alone. Submit and the commit callbacks of the log run on
// any goroutine and only reach the shard's mailbox. Reply functions run on the
// shard's goroutine, or on the submitter's when the event was refused.
// With Options.QueueAppends, a second goroutine calls the log while there is something to append.
// While such a shard sleeps, Submit runs a brief event on its caller's goroutine (borrow.go).
//
// # Locks
//
// No callback runs and nothing is appended while Runtime.mu or mailbox.mu is held.
// docs/dev/architecture.md has the lock order.
package coord
