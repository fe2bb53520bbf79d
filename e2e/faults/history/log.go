package history

import (
	"cmp"
	"slices"
	"time"
)

// timestampSlack covers the rounding of record timestamps and a guest's clock that runs ahead.
const timestampSlack = 2 * time.Second

// logCheck checks one partition.
type logCheck struct {
	*Report
	partition Partition
	log       *Log
	final     map[string]Record // by ID
	newest    map[string]int64  // the last final offset of each key
	owners    map[int64]string  // the first ID that was seen at each offset
}

func (r *Report) checkLog(partition Partition, log *Log) {
	c := &logCheck{Report: r, partition: partition, log: log, final: map[string]Record{}, newest: map[string]int64{}, owners: map[int64]string{}}
	c.checkFinal()
	c.checkWrites()
	for consumer, records := range log.Reads {
		c.checkReads(consumer, records)
	}
}

func (c *logCheck) checkFinal() {
	log := c.log
	for i, record := range log.Final {
		if first, ok := c.final[record.ID]; ok {
			c.add(Duplicate, c.partition, "%s is at offsets %d and %d", record.ID, first.Offset, record.Offset)
		} else {
			c.final[record.ID] = record
		}
		c.newest[record.Key] = record.Offset
		c.claim(record.Offset, record.ID, "the final log")
		if i > 0 {
			c.checkSuccessor("the final log", log.Final[i-1], record)
		}
	}
	dense := log.withoutGap()
	if !log.Compacted && !log.Transactional && int64(len(log.Final)) != dense(log.End)-dense(log.Start) {
		c.add(Gap, c.partition, "%d records from offset %d up to %d", len(log.Final), log.Start, log.End)
	}
}

func (c *logCheck) checkSuccessor(who string, previous, record Record) {
	if record.Offset <= previous.Offset {
		c.add(Reordered, c.partition, "%s has offset %d after %d", who, record.Offset, previous.Offset)
	} else if record.Epoch < previous.Epoch {
		c.add(EpochFell, c.partition, "%s has epoch %d at offset %d, after epoch %d", who, record.Epoch, record.Offset, previous.Epoch)
	}
}

func (c *logCheck) claim(offset int64, id, who string) {
	if owner, ok := c.owners[offset]; !ok {
		c.owners[offset] = id
	} else if owner != id {
		c.add(OffsetReused, c.partition, "offset %d has %s, but %s has %s there", offset, owner, who, id)
	}
}

func (c *logCheck) checkWrites() {
	written := map[string]bool{}
	last := map[string]Write{} // the previous acknowledged write of each producer
	for _, write := range c.log.Writes {
		written[write.ID] = true
		if !write.Acked {
			c.Unknown++
			continue
		}
		c.Acked++
		c.claim(write.Offset, write.ID, "an acknowledgement")
		c.checkKept(write)
		if previous, ok := last[write.Producer]; ok && write.Producer != "" && write.Offset <= previous.Offset {
			c.add(Reordered, c.partition, "%s has offset %d, but the earlier %s has %d", write.ID, write.Offset, previous.ID, previous.Offset)
		}
		last[write.Producer] = write
	}
	for _, record := range c.log.Final {
		if !written[record.ID] && !c.log.Transactional {
			c.add(Unwritten, c.partition, "%q at offset %d", record.ID, record.Offset)
		}
	}
}

func (c *logCheck) checkKept(write Write) {
	log := c.log
	record, found := c.final[write.ID]
	switch {
	case found && record.Offset == write.Offset:
	case found:
		c.add(Lost, c.partition, "%s was acknowledged at offset %d at %v, but is at offset %d", write.ID, write.Offset, write.Return, record.Offset)
	case log.Compacted && c.newest[write.Key] > write.Offset:
		c.Compacted++
	case log.Retention > 0 && write.Offset < log.Start && log.ReadAt-write.Call > log.Retention-timestampSlack:
		c.Expired++
	default:
		c.add(Lost, c.partition, "%s was acknowledged at offset %d at %v, and is not in the log from %d up to %d", write.ID, write.Offset, write.Return, log.Start, log.End)
	}
}

func (c *logCheck) checkReads(consumer string, records []Record) {
	log := c.log
	offsets := map[string]int64{}
	for i, record := range records {
		c.Consumed++
		c.claim(record.Offset, record.ID, consumer)
		if i > 0 {
			c.checkSuccessor(consumer, records[i-1], record)
		}
		// Compaction and retention can remove a duplicate before the final log is read.
		if first, ok := offsets[record.ID]; ok && first != record.Offset {
			c.add(Duplicate, c.partition, "%s read %s at offsets %d and %d", consumer, record.ID, first, record.Offset)
		}
		offsets[record.ID] = record.Offset
		removable := log.Compacted && c.newest[record.Key] > record.Offset || log.Retention > 0 && record.Offset < log.Start
		if kept, ok := c.final[record.ID]; ok && kept != record || !ok && !removable {
			c.add(Vanished, c.partition, "%s read %+v, which is not in the final log", consumer, record)
		}
	}
	if len(records) == 0 {
		return
	}
	// What is in the log at the end was there when the consumer passed its offset.
	end := slices.MaxFunc(records, func(a, b Record) int { return cmp.Compare(a.Offset, b.Offset) }).Offset
	for _, record := range log.Final {
		if _, ok := offsets[record.ID]; !ok && record.Offset < end {
			c.add(Skipped, c.partition, "%s did not get %s at offset %d", consumer, record.ID, record.Offset)
		}
	}
}

func (r *Report) checkLeaders(partition Partition, answers []Leader) {
	epochs, leaders := map[int32]int32{}, map[int32]int32{}
	for _, answer := range answers {
		r.Leaders++
		if previous, ok := epochs[answer.Broker]; ok && answer.Epoch < previous {
			r.add(EpochFell, partition, "broker %d announced epoch %d after %d", answer.Broker, answer.Epoch, previous)
		}
		epochs[answer.Broker] = answer.Epoch
		if other, ok := leaders[answer.Epoch]; ok && other != answer.Leader {
			r.add(TwoLeaders, partition, "brokers %d and %d were announced for epoch %d", other, answer.Leader, answer.Epoch)
		}
		leaders[answer.Epoch] = answer.Leader
	}
}

func (r *Report) checkPipeline(h *History) {
	copies := map[string][]Record{}
	for partition, log := range h.Logs {
		if partition.Topic == h.Sink {
			for _, record := range log.Final {
				copies[record.ID] = append(copies[record.ID], record)
			}
		}
	}
	for partition, log := range h.Logs {
		if partition.Topic != h.Source {
			continue
		}
		previous := int64(-1)
		for _, record := range log.Final {
			r.Copied++
			found := copies[record.ID]
			delete(copies, record.ID)
			if len(found) != 1 {
				r.add(NotExactlyOnce, partition, "%s at offset %d has %d copies: %+v", record.ID, record.Offset, len(found), found)
				continue
			}
			if found[0].Offset <= previous {
				r.add(NotExactlyOnce, partition, "the copy of %s at offset %d is before that of an earlier record", record.ID, record.Offset)
			}
			previous = found[0].Offset
		}
	}
	for id := range copies {
		r.add(NotExactlyOnce, h.Sink, "%s is not in %s", id, h.Source)
	}
}
