//go:build faults

package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/faults/history"
)

// drain stops the writers, waits until the pipeline and the share groups have consumed everything, and stops the readers.
func (l *load) drain() {
	l.stopWriting()
	l.writers.Wait()
	l.await("the pipeline has reached the end of its source", func() error {
		if err := l.recordOffsets(l.admin, -1, pipelineGroup); err != nil {
			return err
		}
		for _, partition := range partitionsOf(ledger) {
			end, _, err := listOffset(l.ctx, l.admin, partition, latest)
			if err != nil {
				return err
			}
			fetches := l.history.PipelineOffsets[pipelineOffset(partition.Index)]
			if committed := fetches[len(fetches)-1].Offset; committed < end {
				return fmt.Errorf("%v ends at %d, and %d is committed", partition, end, committed)
			}
		}
		return nil
	})
	l.drainQueues()
	l.stopReading()
	l.readers.Wait()
}

// verdict reads all logs and offsets from the cluster, and checks the history. The clients must have stopped.
func (l *load) verdict() *history.Report {
	for _, group := range groups {
		l.await("the offset of "+group+" is read", func() error { return l.recordOffsets(l.admin, -1, group) })
	}
	for partition, log := range l.history.Logs {
		l.await(partition.String()+" is read to its end", func() error { return l.readLog(partition, log) })
	}
	l.must(context.Cause(l.ctx))
	report := l.history.Check()
	l.say("checked: %d acknowledged and %d unanswered writes, %d consumed records, %d offset commits and fetches, %d announced leaders, %d records through the pipeline",
		report.Acked, report.Unknown, report.Consumed, report.OffsetOps, report.Leaders, report.Copied)
	l.say("checked for linearizability: %d operations; removed by compaction: %d records, by retention: %d", report.Linearized, report.Compacted, report.Expired)
	l.say("checked in the share groups: %+v", report.Queue)
	return report
}

// readLog reads the committed records of a partition. It fails while a transaction is open.
func (l *load) readLog(partition history.Partition, log *history.Log) (err error) {
	if log.Start, _, err = listOffset(l.ctx, l.admin, partition, earliest); err != nil {
		return err
	}
	if log.End, _, err = listOffset(l.ctx, l.admin, partition, latest); err != nil {
		return err
	}
	leader, err := l.leaderOf(partition)
	if err != nil {
		return err
	}
	log.Final = nil
	for offset := log.Start; offset < log.End; {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition.Index, offset, 4<<20
		request := kmsg.NewPtrFetchRequest()
		request.IsolationLevel, request.SessionEpoch = 1, -1
		request.Topics = []kmsg.FetchRequestTopic{{Topic: partition.Topic, TopicID: l.topicIDs[partition.Topic], Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
		response, err := request.RequestWith(l.ctx, l.admin.Broker(int(leader)))
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			return err
		}
		options := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: partition.Topic, Partition: partition.Index}
		fetched, next := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return fmt.Errorf("at offset %d: %w", offset, fetched.Err)
		}
		if next == offset {
			return fmt.Errorf("nothing at offset %d; the last stable offset is %d and the end is %d", offset, fetched.LastStableOffset, log.End)
		}
		for _, record := range fetched.Records {
			if record.Offset < log.End {
				log.Final = append(log.Final, recordOf(record))
			}
		}
		offset = next
	}
	log.ReadAt = l.now()
	return nil
}

func (l *load) leaderOf(partition history.Partition) (int32, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &partition.Topic}}
	response, err := request.RequestWith(l.ctx, l.admin)
	if err != nil {
		return 0, err
	}
	for _, answer := range response.Topics[0].Partitions {
		if answer.Partition == partition.Index && answer.Leader >= 0 {
			return answer.Leader, nil
		}
	}
	return 0, errors.New("it has no leader")
}

// summarize returns the number of violations of each kind, and the first few as text.
func summarize(report *history.Report) (counts map[history.Kind]int, text string) {
	counts = map[history.Kind]int{}
	for _, violation := range report.Violations {
		if counts[violation.Kind]++; counts[violation.Kind] <= 3 {
			text += fmt.Sprintf("%s: %s\n", violation.Kind, violation.Text)
		}
	}
	return counts, text
}

// saveHistory writes the history and its violations next to the logs.
func (l *load) saveHistory(report *history.Report) {
	logs := map[string]*history.Log{}
	for partition, log := range l.history.Logs {
		logs[partition.String()] = log
	}
	encoded, err := json.Marshal(map[string]any{"Violations": report.Violations, "Logs": logs, "Offsets": l.history.Offsets, "PipelineOffsets": l.history.PipelineOffsets, "Queues": l.history.Queues})
	l.must(err)
	l.must(os.WriteFile(filepath.Join(l.logs, "history.json"), encoded, 0o644))
}
