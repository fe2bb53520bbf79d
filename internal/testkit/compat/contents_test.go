//go:build compat

package compat

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

// contents returns what clients can see of the broker's data, as sorted lines.
func (b *instance) contents() []string {
	lines := slices.Concat(b.topicLines(), b.groupLines(), b.userLines())
	slices.Sort(lines)
	return lines
}

func (b *instance) topicLines() (lines []string) {
	metadata := value(b.admin.Metadata(b.ctx))(b.t)
	lines = append(lines, "cluster "+metadata.Cluster)
	for name, topic := range metadata.Topics {
		testutil.Must(b.t, topic.Err)
		lines = append(lines, fmt.Sprintf("topic %s id %s partitions %d", name, topic.ID, len(topic.Partitions)))
		if topic.IsInternal {
			continue
		}
		for _, config := range value(b.admin.DescribeTopicConfigs(b.ctx, name))(b.t)[0].Configs {
			if config.Source == kmsg.ConfigSourceDynamicTopicConfig || config.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
				// Up to 90e5285 a double is described as it was typed: 0 for 0.0.
				lines = append(lines, fmt.Sprintf("topic %s config %s=%s", name, config.Key, strings.TrimSuffix(config.MaybeValue(), ".0")))
			}
		}
		value(b.admin.ListStartOffsets(b.ctx, name))(b.t).Each(func(start kadm.ListedOffset) {
			testutil.Must(b.t, start.Err)
			lines = append(lines, fmt.Sprintf("partition %s-%d starts at %d", name, start.Partition, start.Offset))
		})
		for _, r := range b.records(name, kgo.ReadUncommitted()) {
			sum := crc32.ChecksumIEEE(fmt.Append(nil, r.Key, r.Value == nil, r.Value, r.Headers, r.Timestamp.UnixMilli()))
			lines = append(lines, fmt.Sprintf("record %s-%d %04d %08x", name, r.Partition, r.Offset, sum))
		}
	}
	return lines
}

// records reads a topic up to its log end offsets. It leaves out transaction markers.
func (b *instance) records(topic string, isolation kgo.IsolationLevel) (records []*kgo.Record) {
	b.t.Helper()
	ends := map[int32]int64{}
	value(b.admin.ListEndOffsets(b.ctx, topic))(b.t).Each(func(end kadm.ListedOffset) {
		testutil.Must(b.t, end.Err)
		if end.Offset > 0 {
			ends[end.Partition] = end.Offset
		}
	})
	consumer := b.client(kgo.ConsumeTopics(topic), kgo.KeepControlRecords(), kgo.FetchIsolationLevel(isolation))
	defer consumer.Close()
	for len(ends) > 0 {
		fetches := consumer.PollFetches(b.ctx)
		testutil.Must(b.t, fetches.Err())
		for _, r := range fetches.Records() {
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		}
	}
	return records
}

func (b *instance) groupLines() (lines []string) {
	for _, group := range value(b.admin.ListGroups(b.ctx))(b.t).Groups() {
		switch group {
		case shareGroup:
			lines = append(lines, b.shareGroupLines()...)
			continue // it has no committed offsets
		case streamsGroup:
			lines = append(lines, b.streamsGroupLines()...)
		}
		value(b.admin.FetchOffsets(b.ctx, group))(b.t).Each(func(o kadm.OffsetResponse) {
			testutil.Must(b.t, o.Err)
			lines = append(lines, fmt.Sprintf("group %s committed %s-%d %d %q", group, o.Topic, o.Partition, o.At, o.Metadata))
		})
	}
	for id, transaction := range value(b.admin.DescribeTransactions(b.ctx, transactionalID))(b.t) {
		testutil.Must(b.t, transaction.Err)
		lines = append(lines, fmt.Sprintf("transaction %s producer %d", id, transaction.ProducerID))
	}
	return lines
}

func (b *instance) userLines() (lines []string) {
	everything := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow().AllowHosts().Deny().DenyHosts()
	for _, result := range value(b.admin.DescribeACLs(b.ctx, everything))(b.t) {
		testutil.Must(b.t, result.Err)
		for _, acl := range result.Described {
			lines = append(lines, fmt.Sprintf("acl %v", acl))
		}
	}
	for name, user := range value(b.admin.DescribeUserSCRAMs(b.ctx))(b.t) {
		lines = append(lines, fmt.Sprintf("user %s %v", name, user.CredInfos))
	}
	for _, quota := range value(b.admin.DescribeClientQuotas(b.ctx, false, nil))(b.t) {
		for _, limit := range quota.Values {
			lines = append(lines, fmt.Sprintf("quota %s %s", quota.Entity, limit))
		}
	}
	return lines
}
