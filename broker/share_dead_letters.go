package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/internal/served"
	"kaas/internal/base/limits"
	"kaas/internal/base/pace"
	"kaas/internal/base/remotelog"
	"kaas/internal/cluster/peer"
	"kaas/internal/share/deadletter"
	"kaas/internal/share/sharepartition"
	"kaas/logstore"
	"kaas/meta"
)

const (
	// shareReadBytes is the smallest read of the log. A read is sized by the records that the last one met.
	shareReadBytes = 32 << 10
	// deadLetterAttempts is how often a batch is written before its records are given up, as in Kafka. The pause
	// begins at deadLetterBackoff and doubles, so the attempts outlast a failover. Each has deadLetterTimeout.
	deadLetterAttempts = 9
	deadLetterBackoff  = 125 * time.Millisecond
	deadLetterTimeout  = 30 * time.Second
)

// A record that is due for the dead-letter topic is stored as Archiving, written to that topic, and then
// stored as Archived. After a crash in between it is written again. As in Kafka, a record that cannot be
// written is archived all the same, or it would stop the whole partition.

// writeDeadLetters runs while s.letters has any.
func (s *sharePartition) writeDeadLetters() {
	for more := true; more; {
		s.mu.Lock()
		letters := slices.Clone(s.letters)
		s.mu.Unlock()
		taken := len(letters)
		finished, rest := s.writeSomeDeadLetters(letters)
		s.mu.Lock()
		for _, letter := range finished {
			s.apply(func(m *sharepartition.Partition) { m.DeadLettered(letter.First, letter.Last) })
		}
		s.letters = append(rest, s.letters[taken:]...)
		more = len(s.letters) > 0 && !s.dropped.Load() && s.table.ctx.Err() == nil
		s.changedAndUnlock()
	}
}

// writeSomeDeadLetters writes one batch, or gives all letters up.
func (s *sharePartition) writeSomeDeadLetters(letters []sharepartition.DeadLetter) (finished, rest []sharepartition.DeadLetter) {
	t := s.table
	backoff := pace.Backoff{First: deadLetterBackoff, Max: deadLetterBackoff << deadLetterAttempts}
	for attempt := 1; ; attempt++ {
		written, err := s.tryDeadLetters(slices.Clone(letters))
		switch {
		case err == nil:
			t.counters.deadLetters.Add(countLetters(written.Letters))
			return written.Letters, written.Rest
		case t.ctx.Err() != nil || s.dropped.Load():
			return nil, letters // the next leader writes them
		case attempt == deadLetterAttempts || !kerr.IsRetriable(err):
			t.counters.lostDeadLetters.Add(countLetters(letters))
			s.warn("records are archived without being written to the dead-letter topic", "first_offset", letters[0].First, "records", countLetters(letters), "error", err)
			return letters, nil
		}
		pace.Sleep(t.ctx, backoff.Next())
	}
}

func countLetters(letters []sharepartition.DeadLetter) (n int64) {
	for _, letter := range letters {
		n += letter.Last - letter.First + 1
	}
	return n
}

func (s *sharePartition) tryDeadLetters(letters []sharepartition.DeadLetter) (none deadletter.Batch, err error) {
	t, b := s.table, s.table.broker
	select {
	case t.deadLetterSlots <- struct{}{}:
		defer func() { <-t.deadLetterSlots }()
	case <-t.ctx.Done():
		return none, t.ctx.Err()
	}
	ctx, cancel := context.WithTimeout(t.ctx, deadLetterTimeout)
	defer cancel()
	settings := t.config(s.key.Group)
	topic, err := b.deadLetterTopic(ctx, settings.DeadLetterTopic)
	if err != nil {
		return none, err
	}
	source := deadletter.Source{Group: s.key.Group, Topic: s.state.TopicName, Partition: s.key.Partition}
	var readErr error
	if settings.DeadLetterCopyRecord {
		source.Read = func(offset int64) (batches []byte) {
			if readErr == nil {
				batches, readErr = copyBatches(ctx, s.state.Log, offset)
			}
			return batches
		}
	}
	maxBytes := min(int(topic.Config.MaxMessageBytes), limits.PeerMessageBytes-deadLettersHeaderBytes)
	encoded, err := source.Encode(letters, maxBytes, b.Clock().UnixMilli())
	switch {
	case err != nil:
		return none, err
	case readErr != nil && !errors.Is(readErr, logstore.ErrCorruptMessage):
		return none, fmt.Errorf("%w: reading the records: %w", kerr.KafkaStorageError, readErr)
	}
	if err := b.sendDeadLetters(ctx, topic.ID, s.key.Partition%int32(len(topic.Partitions)), encoded.Bytes); err != nil {
		return none, fmt.Errorf("topic %q: %w", topic.Name, err)
	}
	if encoded.Uncopied > 0 {
		s.warn("dead letters lack their keys and values, which are deleted, damaged or too large for the dead-letter topic", "records", encoded.Uncopied)
	}
	return encoded, nil
}

// copyBatches returns nothing if the records are deleted.
func copyBatches(ctx context.Context, log *logstore.Partition, offset int64) (batches []byte, err error) {
	err = remotelog.Await(ctx, func() error {
		slice, err := log.Read(offset, shareReadBytes, true, logstore.ReadUncommitted)
		if err != nil || slice.Len == 0 {
			return err
		}
		defer slice.Release()
		batches = make([]byte, slice.Len)
		n, err := log.CopyIntact(&slice, batches)
		batches = batches[:n]
		return err
	})
	if errors.Is(err, logstore.ErrOffsetOutOfRange) {
		return nil, nil
	}
	return batches, err
}

// deadLetterTopic checks a group's topic, and creates it if the broker may.
func (b *Broker) deadLetterTopic(ctx context.Context, name string) (*served.Topic, error) {
	listed, topic := b.Images.Load().Topic(name) != nil, b.catalog.Topic(name)
	if listed && topic == nil {
		return nil, fmt.Errorf("topic %q: %w", name, kerr.LeaderNotAvailable)
	}
	target := deadletter.Target{Name: name, Exists: topic != nil, Enabled: topic != nil && topic.Config.DeadLetterQueueEnable}
	target.Prefix, target.AutoCreate = b.Config.CurrentDeadLetterTopics()
	if err := target.Check(); err != nil || topic != nil {
		return topic, err
	}
	if err := meta.ValidateTopicName(name); err != nil {
		return nil, err
	}
	err := b.TopicCreator.EnsureTopic(ctx, name, -1, deadletter.TopicConfig())
	switch topic = b.catalog.Topic(name); {
	case topic != nil: // somebody else may have created it, with another configuration
		target.Exists, target.Enabled = true, topic.Config.DeadLetterQueueEnable
		return topic, target.Check()
	case err != nil:
		return nil, fmt.Errorf("%w: creating the topic %q: %w", kerr.LeaderNotAvailable, name, err)
	}
	return nil, fmt.Errorf("topic %q: %w", name, kerr.LeaderNotAvailable)
}

// deadLettersHeaderBytes is the topic id and the partition before the batch of a peer request.
const deadLettersHeaderBytes = 16 + 4

// sendDeadLetters returns when the partition's leader has committed the batch.
func (b *Broker) sendDeadLetters(ctx context.Context, topic meta.UUID, partition int32, records []byte) error {
	result := make(chan error, 1)
	if address := b.peerLeading(topic, partition); address == "" {
		b.appendDeadLetters(topic, partition, records, func(code int16) { result <- kerr.ErrorForCode(code) })
	} else {
		request := append(binary.BigEndian.AppendUint32(topic[:], uint32(partition)), records...)
		b.Cluster.Peers.Send(address, peer.DeadLetters, request, func(response []byte, err error) {
			switch {
			case err != nil:
				result <- fmt.Errorf("%w: %w", kerr.NetworkException, err)
			case len(response) < 2:
				result <- errors.New("the leader's response is too short")
			default:
				result <- kerr.ErrorForCode(int16(binary.BigEndian.Uint16(response)))
			}
		})
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return kerr.RequestTimedOut
	}
}

// peerLeading is the address of the other broker that holds a partition, or "".
func (b *Broker) peerLeading(topic meta.UUID, partition int32) string {
	if b.Cluster == nil || b.Cluster.Peers == nil {
		return ""
	}
	state := b.Cluster.Log.Current()
	placed, ok := state.Partition(topic, partition)
	if !ok || placed.Holder == b.Cluster.Self {
		return ""
	}
	if holder := state.Incarnations[placed.Holder]; holder != nil && holder.Live() {
		return holder.PeerAddress
	}
	return ""
}

// serveDeadLetters is a peer.Handler. It leaves the connection's goroutine, which also carries acknowledgements.
func (b *Broker) serveDeadLetters(request []byte, respond func([]byte, error)) {
	if len(request) < deadLettersHeaderBytes {
		respond(nil, errors.New("the request for dead letters is too short"))
		return
	}
	go b.appendDeadLetters(meta.UUID(request), int32(binary.BigEndian.Uint32(request[16:])), request[deadLettersHeaderBytes:], func(code int16) {
		respond(binary.BigEndian.AppendUint16(nil, uint16(code)), nil)
	})
}

func (b *Broker) appendDeadLetters(topic meta.UUID, partition int32, records []byte, done func(code int16)) {
	l, code := b.catalog.Find(served.PartitionName{ByID: true, TopicID: topic, Index: partition})
	if code != nil {
		done(code.Code)
		return
	}
	log := l.Partition.Log
	result, err := log.Append(records, logstore.AppendOptions{Origin: logstore.OriginClient, LeaderEpoch: log.LeaderEpoch()})
	if err != nil {
		done(errorCode(err))
		return
	}
	l.Partition.BytesIn.Add(int64(len(records)))
	l.Partition.RecordsIn.Add(result.LastOffset - result.BaseOffset + 1)
	log.WhenCommitted(result.Waiter(func(err error) { done(errorCode(err)) }))
}
