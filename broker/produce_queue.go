package broker

import "time"

// Produce requests of one connection overlap (request_order.go), and must be appended in the order of
// their arrival, whatever their topics. The connection's codec.AppendQueue sees to that.
//
// While the queue is empty, the event loop appends. A request goes into the queue if an earlier one
// is there, or if it has to wait for one of these:
//
//   - the move of a partition to or from this broker (moving.go)
//   - the decoding of a large compressed batch, or a change of codec (produce_decode.go)
//   - the volume. A write to a frozen volume blocks until the thaw, and one to a network volume until
//     its server answers. The log returns ErrWouldBlock to an event loop when a wait is likely.
//   - the coordinator of its transaction (produce_transaction.go)
//
// Only that connection waits. A request leaves the queue when it is appended, so the requests behind
// it can join its commit.
//
// The queued frames count as the connection's backlog, at whose limit netio stops reading it.
// dataPart.decoders bounds how many queues decode at once, and logstore how many write.

const (
	// Close looks at the queues every queuesPoll. It stops waiting for them when no request has left
	// one for queuesStalled, because a volume may be frozen.
	queuesPoll    = 2 * time.Millisecond
	queuesStalled = 2 * time.Second
)

// start appends the request or queues it. It runs on the connection's event loop.
func (o *produceOperation) start(c *connection) {
	o.connection, o.lone = c, c.isLone(len(o.partitions))
	if !o.mustQueue() && c.produces.Empty() {
		if o.appendOnLoop(c) {
			o.appended()
			return
		}
		if o.onlyUnverifiedLeft() {
			o.askCoordinator() // it works while the queue's goroutine starts
		}
	}
	o.backlogBytes = int32(o.request.FrameBytes())
	c.addBacklog(o.backlogBytes)
	o.broker.data.queuedProduces.Add(1)
	c.produces.Push(o)
}

// mustQueue reports whether the request is known to wait before any append has been tried.
func (o *produceOperation) mustQueue() bool {
	// Verification takes a partition's lock, whose holder may be waiting for one of the volumes.
	return o.phase != produceAppending || o.options.Verify && o.broker.data.severalVolumes
}

// appendOnLoop appends the batches that need no wait, and reports whether those were all.
func (o *produceOperation) appendOnLoop(c *connection) bool {
	if c.inFrame {
		o.deferWakes(&c.wakes)
		o.inFrameOf = c.conn
		o.options.Pipelined = c.conn != nil && c.pipelining.next(c.conn.InFlight())
	}
	o.options.NoWait = true
	complete := o.appendBatches()
	o.inFrameOf, o.options.Pipelined, o.options.NoWait = nil, false, false
	return complete
}

// deferWakes leaves the wake of parked fetches to the end of the frames that were read together.
func (o *produceOperation) deferWakes(wakes *deferredWakes) {
	for i := range o.partitions {
		if p := &o.partitions[i]; p.batch != nil && p.state.Fetches.Len() > 0 {
			wakes.hold(p.state)
		}
	}
}

// Run implements codec.AppendEntry. It runs on the goroutine of the connection's queue.
func (o *produceOperation) Run() {
	defer o.broker.data.queuedProduces.Add(-1)
	defer o.request.Guard().Recover(o.broker.Logger)
	o.appendBlocking()
	o.appended()
}

// appendBlocking gives every partition its offsets or its error, and waits where it has to.
func (o *produceOperation) appendBlocking() {
	defer o.leaveBacklog()
	for o.phase != produceCommitting {
		switch o.phase {
		case produceAwaitingMove:
			o.moveTimedOut = !o.broker.catalog.AwaitMove(o.namesMovingPartition)
			o.prepare()
		case produceDecoding:
			if !o.broker.data.severalVolumes {
				// Read the next request meanwhile, even if this one fills the backlog by itself.
				o.leaveBacklog()
			}
			o.decodeBatches()
			o.phase = produceAppending
		case produceAppending:
			if o.appendBatches() {
				o.phase = produceCommitting
			} else {
				o.askCoordinator()
			}
		case produceVerifying:
			o.appendVerified()
			o.phase = produceCommitting
		}
	}
}

// leaveBacklog stops counting the request's frame in the backlog. It may be called again.
func (o *produceOperation) leaveBacklog() {
	connectionOf(o.request).addBacklog(-o.backlogBytes)
	o.backlogBytes = 0
}

// awaitQueues lets the queues finish before the log store closes. The shutdown of the network does not
// wait for closed connections, and a producer with acks=0 may close its own right after it has sent.
func (b *Broker) awaitQueues() {
	fewest, progressAt := b.data.queuedProduces.Load(), time.Now()
	for fewest > 0 {
		if time.Since(progressAt) > queuesStalled {
			b.Logger.Warn("the broker stops before all Produce requests are appended; is a volume frozen?",
				"requests", fewest)
			return
		}
		time.Sleep(queuesPoll)
		if left := b.data.queuedProduces.Load(); left < fewest {
			fewest, progressAt = left, time.Now()
		}
	}
}
