package history

import "time"

// Ack is how a share consumer has answered a delivery.
type Ack int8

// The values other than NoAck are those of the protocol.
const (
	NoAck Ack = iota
	Accept
	Release
	Reject
)

// Outcome is what a consumer knows of its acknowledgement.
type Outcome int8

// An acknowledgement with an Unknown outcome may take effect at any later time. A Refused one never does.
const (
	Unknown Outcome = iota
	Confirmed
	Refused
)

// Delivery is one record that a share consumer has acquired.
type Delivery struct {
	Consumer  string
	Partition int32
	Offset    int64
	// ID is empty if the response has acquired an offset without its record.
	ID    string
	Count int32
	// Asked is not later than the start of the fetch.
	Asked time.Duration

	Ack     Ack
	Outcome Outcome
	// Answered is not earlier than the response to the acknowledgement.
	Answered time.Duration
}

func (d Delivery) completes() bool { return d.Ack == Accept || d.Ack == Reject }

// QueueCounts are the numbers of deliveries checked. Accepted, Released and Rejected count confirmations.
type QueueCounts struct{ Deliveries, Repeated, Accepted, Released, Rejected, Abandoned int }

// CheckQueue checks the deliveries of a share group that has consumed the logs of a topic from their start to
// their end, and whose records stayed below the delivery limit.
//
// Two confirmations for one record are no violation: as in Kafka, an acknowledgement below the start offset
// succeeds, even if its lock had expired.
func (r *Report) CheckQueue(group string, deliveries []Delivery, final map[int32][]Record) {
	// A restore frees offsets for other records, so a record is known by its ID too.
	type record struct {
		partition int32
		offset    int64
		id        string
	}
	byRecord := map[record][]Delivery{}
	for _, d := range deliveries {
		key := record{d.Partition, d.Offset, d.ID}
		byRecord[key] = append(byRecord[key], d)
		r.Queue.count(d)
	}
	for partition, records := range final {
		for _, kept := range records {
			key := record{partition, kept.Offset, kept.ID}
			r.checkDeliveries(Partition{group, partition}, kept, byRecord[key])
			delete(byRecord, key)
		}
	}
	for key, unknown := range byRecord {
		r.add(Vanished, Partition{group, key.partition}, "%+v is not in the final log", unknown[0])
	}
}

func (r *Report) checkDeliveries(where Partition, record Record, deliveries []Delivery) {
	var first *Delivery // the completion that was confirmed first
	mayBeComplete := false
	for i, d := range deliveries {
		mayBeComplete = mayBeComplete || d.completes() && d.Outcome != Refused
		if d.completes() && d.Outcome == Confirmed && (first == nil || d.Answered < first.Answered) {
			first = &deliveries[i]
		}
	}
	if !mayBeComplete {
		r.add(Undelivered, where, "nobody has accepted or rejected %s at offset %d; its deliveries: %+v", record.ID, record.Offset, deliveries)
	}
	for _, d := range deliveries {
		if first != nil && d.Asked > first.Answered {
			r.add(Redelivered, where, "%+v came after %+v", d, *first)
		}
	}
}

func (c *QueueCounts) count(d Delivery) {
	c.Deliveries++
	if d.Count > 1 {
		c.Repeated++
	}
	switch {
	case d.Ack == NoAck:
		c.Abandoned++
	case d.Outcome != Confirmed:
	case d.Ack == Accept:
		c.Accepted++
	case d.Ack == Release:
		c.Released++
	case d.Ack == Reject:
		c.Rejected++
	}
}

func (r *Report) checkQueues(h *History) {
	final := map[int32][]Record{}
	for partition, log := range h.Logs {
		if partition.Topic == h.Source {
			final[partition.Index] = log.Final
		}
	}
	for group, deliveries := range h.Queues {
		r.CheckQueue(group, deliveries, final)
	}
}
