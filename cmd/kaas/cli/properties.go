package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file applies the producer's and consumer's keys of --command-config. A flag wins over a key.

// applyConsumerKeys completes the options, and returns those for franz-go.
func (c *consumer) applyConsumerKeys(ctx context.Context) ([]kgo.Opt, error) {
	s := c.session
	file, err := s.config.Consumer()
	if err != nil {
		return nil, err
	}
	s.warn(file.Warnings)
	if c.noCommit = file.NoCommit; !c.ReadCommittedGiven {
		c.ReadCommitted = c.ReadCommitted || file.ReadCommitted
	}
	if c.JoinsGroupOfFile && len(c.Partitions) == 0 {
		c.Group = cmp.Or(c.Group, file.Group)
	}
	if c.Group == "" && file.Group != "" {
		s.notice("group.id is ignored; only --group joins a group and commits its offsets")
	}
	if c.Group != "" && c.matcher != nil && !c.noCommit {
		return nil, errors.New("a search would commit the records of a group that it does not print; " +
			"leave out --group, or add -X enable.auto.commit=false")
	}
	switch {
	case c.Offset != nil || c.Time != nil:
	case file.FromStart:
		c.Offset = new(int64(0))
	case file.Back != nil:
		c.Time = new(time.UnixMilli(max(time.Now().Add(-*file.Back).UnixMilli(), 0)))
	case file.NeedsOffsets:
		err = c.requireCommitted(ctx)
	}
	if c.Group != "" {
		return append(file.Options, file.GroupOptions...), err
	}
	return file.Options, err
}

// requireCommitted fails if a partition has no committed offset to start from.
func (c *consumer) requireCommitted(ctx context.Context) error {
	const remedy = "auto.offset.reset is none; say where to start with --from-beginning, --offset or --from-time"
	if c.Group == "" {
		return errors.New("there is no group, and " + remedy)
	}
	committed, err := c.session.committed(ctx, c.Group)
	if err != nil {
		return err
	}
	starts, ends, err := c.session.placeBounds(ctx, c.Topics, false)
	if err != nil {
		return err
	}
	for _, at := range slices.SortedFunc(maps.Keys(starts), topicPartition.compare) {
		if offset, ok := committed[at.topic][at.partition]; !ok || offset < starts[at] || offset > ends[at] {
			return fmt.Errorf("group %s has no valid offset for %s, and %s", c.Group, c.nameOf(at), remedy)
		}
	}
	return nil
}

// applyProducerKeys completes the options, and returns those for franz-go.
func (s *Session) applyProducerKeys(p *producer) ([]kgo.Opt, error) {
	file, err := s.config.Producer()
	if err != nil {
		return nil, err
	}
	s.warn(file.Warnings)
	if !p.CompressionGiven {
		p.Compression = cmp.Or(file.Compression, p.Compression)
	}
	if p.MaxMessageBytes == 0 {
		p.maxBytes = min(p.maxBytes, cmp.Or(file.MaxBytes, clientBatchBytes))
	}
	if file.Partitioner != nil && p.Partition == nil {
		return append(file.Options, kgo.RecordPartitioner(file.Partitioner)), nil
	}
	return file.Options, nil
}
