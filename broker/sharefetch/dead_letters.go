package sharefetch

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/errcode"
	"kaas/broker/served"
	"kaas/cluster/assignment"
	"kaas/coord/share"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/logstore/remotelog"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/netio/peer"
)

// A record that is due for the dead-letter topic is stored as Archiving, written to that topic, and then
// stored as Archived. After a crash in between it is written again. A record that cannot be written
// stays Archiving and holds the start offset back, until a write succeeds or the group has no
// dead-letter topic any more.

const (
	// deadLetterWriters is the number of share partitions that read and write dead letters at once.
	deadLetterWriters = 4
	// The pause after a failed attempt doubles from deadLetterBackoff to deadLetterMaxBackoff.
	deadLetterBackoff    = 125 * time.Millisecond
	deadLetterMaxBackoff = 4 * time.Second
	deadLetterTimeout    = 30 * time.Second
	// A request to another broker has the topic id, the partition and the batch.
	topicIDBytes          = 16
	deadLetterHeaderBytes = topicIDBytes + 4
)

// Cluster is the way to the broker that leads a partition of a dead-letter topic.
type Cluster struct {
	Log   assignment.Log
	Self  assignment.IncarnationID
	Peers *peer.Node
}

// writeDeadLetters runs while sp.letters has any.
func (sp *sharePartition) writeDeadLetters() {
	for more := true; more; {
		sp.mu.Lock()
		letters := slices.Clone(sp.letters)
		sp.mu.Unlock()
		taken := len(letters)
		finished, rest := sp.writeDeadLetterBatch(letters)
		sp.mu.Lock()
		for _, letter := range finished {
			sp.apply(func(m *share.Partition) { m.DeadLettered(letter.First, letter.Last) })
		}
		sp.letters = append(rest, sp.letters[taken:]...)
		more = len(sp.letters) > 0 && !sp.dropped.Load() && sp.server.ctx.Err() == nil
		sp.flushAndUnlock(nil)
	}
}

// writeDeadLetterBatch writes as many letters as fit one batch. It tries until that succeeds.
func (sp *sharePartition) writeDeadLetterBatch(letters []share.DeadLetter) (finished, rest []share.DeadLetter) {
	s := sp.server
	backoff := clock.Backoff{First: deadLetterBackoff, Max: deadLetterMaxBackoff}
	for {
		settings := s.groupConfig(sp.key.Group)
		if settings.DeadLetterTopic == "" {
			return letters, nil
		}
		written, err := sp.tryDeadLetterBatch(slices.Clone(letters), &settings)
		if err == nil {
			s.counters.deadLetters.Add(countRecords(written.Letters))
			return written.Letters, written.Rest
		}
		if s.ctx.Err() == nil {
			s.counters.failedDeadLetters.Add(countRecords(letters))
			sp.warn("records stay unfinished until their dead letters can be written",
				"first_offset", letters[0].First, "records", countRecords(letters), "error", err)
		}
		if !clock.Sleep(s.ctx, backoff.Next()) || sp.dropped.Load() {
			return nil, letters // the next load finds them
		}
	}
}

func countRecords(letters []share.DeadLetter) (n int64) {
	for _, letter := range letters {
		n += letter.Last - letter.First + 1
	}
	return n
}

// tryDeadLetterBatch is one attempt of writeDeadLetterBatch.
func (sp *sharePartition) tryDeadLetterBatch(letters []share.DeadLetter, settings *config.ShareDelivery) (share.DeadLetterBatch, error) {
	s := sp.server
	select {
	case s.deadLetterSlots <- struct{}{}:
		defer func() { <-s.deadLetterSlots }()
	case <-s.ctx.Done():
		return share.DeadLetterBatch{}, s.ctx.Err()
	}
	ctx, cancel := context.WithTimeout(s.ctx, deadLetterTimeout)
	defer cancel()
	topic, err := s.deadLetterTopic(ctx, settings.DeadLetterTopic)
	if err != nil {
		return share.DeadLetterBatch{}, err
	}
	source := share.DeadLetterSource{Group: sp.key.Group, Topic: sp.partition.TopicName, Partition: sp.key.Partition}
	var readErr error
	if settings.DeadLetterCopyRecord {
		source.Read = func(offset int64) (batches []byte) {
			if readErr == nil {
				batches, readErr = copyBatches(ctx, sp.partition.Log, offset)
			}
			return batches
		}
	}
	maxBytes := min(int(topic.Config.MaxMessageBytes), limits.PeerMessageBytes-deadLetterHeaderBytes)
	encoded, err := source.Encode(letters, maxBytes, s.Clock().UnixMilli())
	if err != nil {
		return share.DeadLetterBatch{}, err
	}
	if readErr != nil {
		return share.DeadLetterBatch{}, fmt.Errorf("reading the records: %w", readErr)
	}
	index := sp.key.Partition % int32(len(topic.Partitions))
	if err := s.sendDeadLetters(ctx, topic.ID, index, encoded.Bytes); err != nil {
		return share.DeadLetterBatch{}, fmt.Errorf("topic %q: %w", topic.Name, err)
	}
	if encoded.Uncopied > 0 {
		sp.warn("dead letters lack their keys and values, which their topic has deleted",
			"records", encoded.Uncopied)
	}
	return encoded, nil
}

// copyBatches returns the batches from an offset on, or nothing if the records are deleted.
func copyBatches(ctx context.Context, log *logstore.Partition, offset int64) (batches []byte, err error) {
	err = remotelog.Await(ctx, func() error {
		slice, err := log.Reader().Read(logstore.ReadRequest{
			Offset:      offset,
			MaxBytes:    minReadBytes,
			MinOneBatch: true,
			Isolation:   logstore.ReadUncommitted,
		})
		if err != nil || slice.Len == 0 {
			return err
		}
		defer slice.Release()
		batches = make([]byte, slice.Len)
		n, err := log.Reader().CopyIntact(&slice, batches)
		batches = batches[:n]
		return err
	})
	if errors.Is(err, logstore.ErrOffsetOutOfRange) {
		return nil, nil
	}
	return batches, err
}

// deadLetterTopic checks a group's dead-letter topic, and creates it if the broker may.
func (s *Server) deadLetterTopic(ctx context.Context, name string) (*served.Topic, error) {
	if s.Config.IsSchemasTopic(name) {
		return nil, fmt.Errorf("%w; choose another errors.deadletterqueue.topic.name", meta.ErrSchemasTopic)
	}
	listed := s.Images.Load().Topic(name) != nil
	topic := s.Catalog.Topic(name)
	if listed && topic == nil {
		return nil, fmt.Errorf("topic %q: %w", name, kerr.LeaderNotAvailable)
	}
	target := share.DeadLetterTarget{
		Name:    name,
		Exists:  topic != nil,
		Enabled: topic != nil && topic.Config.DeadLetterQueueEnable,
	}
	target.Prefix, target.AutoCreate = s.Config.CurrentDeadLetterTopics()
	if err := target.Check(); err != nil || topic != nil {
		return topic, err
	}
	if err := meta.ValidateTopicName(name); err != nil {
		return nil, err
	}
	err := s.TopicCreator.EnsureTopic(ctx, name, -1, share.DeadLetterTopicConfig())
	topic = s.Catalog.Topic(name)
	if topic != nil { // somebody else may have created it, with another configuration
		target.Exists, target.Enabled = true, topic.Config.DeadLetterQueueEnable
		return topic, target.Check()
	}
	if err != nil {
		return nil, fmt.Errorf("creating the topic %q: %w", name, err)
	}
	return nil, fmt.Errorf("topic %q: %w", name, kerr.LeaderNotAvailable)
}

// sendDeadLetters returns when the partition's leader has committed the batch.
func (s *Server) sendDeadLetters(ctx context.Context, topic meta.UUID, index int32, records []byte) error {
	result := make(chan error, 1)
	if address := s.Cluster.leaderAddress(topic, index); address == "" {
		s.appendDeadLetters(topic, index, records, func(code int16) { result <- kerr.ErrorForCode(code) })
	} else {
		request := append(binary.BigEndian.AppendUint32(topic[:], uint32(index)), records...)
		s.Cluster.Peers.Send(address, peer.DeadLetters, request, func(response []byte, err error) {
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

// leaderAddress returns the address of the other broker that holds a partition, or "". c may be nil.
func (c *Cluster) leaderAddress(topic meta.UUID, index int32) string {
	if c == nil {
		return ""
	}
	state := c.Log.Current()
	placed, ok := state.Partition(topic, index)
	if !ok || placed.Holder == c.Self {
		return ""
	}
	if holder := state.Incarnations[placed.Holder]; holder != nil && holder.Live() {
		return holder.PeerAddress
	}
	return ""
}

// ServeDeadLetters is the peer.Handler for peer.DeadLetters. It appends on another goroutine, because
// that of the peer's connection also carries acknowledgements.
func (s *Server) ServeDeadLetters(request []byte, respond func([]byte, error)) {
	if len(request) < deadLetterHeaderBytes {
		respond(nil, errors.New("the request for dead letters is too short"))
		return
	}
	topic, index := meta.UUID(request), int32(binary.BigEndian.Uint32(request[topicIDBytes:]))
	go s.appendDeadLetters(topic, index, request[deadLetterHeaderBytes:], func(code int16) {
		respond(binary.BigEndian.AppendUint16(nil, uint16(code)), nil)
	})
}

// appendDeadLetters appends a batch to a partition of this broker, and calls done after its commit.
func (s *Server) appendDeadLetters(topic meta.UUID, index int32, records []byte, done func(code int16)) {
	l, code := s.Catalog.Find(served.PartitionName{ByID: true, TopicID: topic, Index: index})
	if code != nil {
		done(code.Code)
		return
	}
	p := l.Partition
	result, err := p.Log.AppendRecords(records, logstore.AppendOptions{
		Origin: logstore.OriginClient, LeaderEpoch: p.Log.LeaderEpoch(),
	})
	if err != nil {
		done(errcode.Data.Code(err))
		return
	}
	p.BytesIn.Add(int64(len(records)))
	p.RecordsIn.Add(result.LastOffset - result.BaseOffset + 1)
	p.Log.WhenCommitted(result.Waiter(func(err error) { done(errcode.Data.Code(err)) }))
}
