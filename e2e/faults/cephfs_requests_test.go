//go:build faults

package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

const (
	wideTopic      = "wide"
	widePartitions = 1000
	// steady keeps rolls, retention and checkpoints out of the counts.
	steady = `log.roll.ms=3600000
log.retention.check.interval.ms=3600000
log.flush.start.offset.checkpoint.interval.ms=3600000
log.flush.offset.checkpoint.interval.ms=3600000
`
)

// TestCephFSRequests prints what the creation and the takeover of a partition cost the MDS. The
// counts include all else that the brokers do meanwhile. No other broker may be failed over.
func TestCephFSRequests(t *testing.T) {
	testutil.Nightly(t, "creates 1,000 partitions")
	if volumeKind() != "cephfs" {
		t.Skip("needs FAULTS_VOLUME=cephfs")
	}
	l := prepareCluster(t, os.Getenv("KAAS_BIN"), 1024, steady).startBrokers().connect(0)
	victim, survivors := l.brokers[0], l.brokers[1:]
	joins := func() int32 { return survivors[0].joins.Load() + survivors[1].joins.Load() }
	joined := joins()

	l.countRequests("creation", widePartitions, func() {
		_, err := kadm.NewClient(l.admin).CreateTopic(l.ctx, widePartitions, -1, nil, wideTopic)
		if !errors.Is(err, kerr.RequestTimedOut) {
			l.must(err)
		}
		l.awaitServed(l.brokers, widePartitions)
	})
	l.writeWide(0)
	kept := l.countServed(survivors)
	l.countRequests("takeover", widePartitions-kept, func() {
		killed := l.now()
		victim.end("KILL")
		l.awaitServed(survivors, kept+1)
		l.say("the first partition serves %.1f s after the kill", (l.now() - killed).Seconds())
		l.awaitServed(survivors, widePartitions)
	})
	l.countRequests("clean-up", widePartitions-kept, func() {
		l.await("the dead broker's directory is removed", func() error {
			pause(l.ctx, time.Second) // each listing is a request too
			left, err := os.ReadDir(filepath.Join(l.dir, "export/data/incarnations"))
			if err == nil && len(left) != len(survivors) {
				err = fmt.Errorf("the volume has %v", left)
			}
			return err
		})
	})
	l.writeWide(1)
	if restarts := joins() - joined; restarts > 0 {
		t.Errorf("the survivors have restarted %d times. The logs are in %s.", restarts, l.logs)
	}
}

func (l *load) countRequests(what string, partitions int, work func()) {
	slowestRead := l.timeReads(l.brokers[1])
	before := l.mdsRequests()
	began := l.now()
	work()
	took := l.now() - began
	slowest := slowestRead()
	l.must(context.Cause(l.ctx))
	after := l.mdsRequests()
	var total float64
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(after)) {
		each := (after[kind] - before[kind]) / float64(partitions)
		total += each
		if each >= 0.05 {
			kinds = append(kinds, fmt.Sprintf("%s %.1f", kind, each))
		}
	}
	l.say("%s of %d partitions: %.1f s, %.1f requests each (%s)",
		what, partitions, took.Seconds(), total, strings.Join(kinds, ", "))
	l.say("    the slowest read of a fence took %v", slowest.Round(time.Millisecond))
}

// timeReads reads a file on a broker's mount as the broker reads its fence, until stop is called.
func (l *load) timeReads(b *brokerService) (stop func() (slowest time.Duration)) {
	files, name := vfs.Volume{FS: vfs.OS}, fmt.Sprintf("%s/mount-%d/fence", l.dir, b.id)
	l.must(files.WriteSynced(name, vfs.Create, vfs.TextBlock("live")))
	reader, err := files.OpenBlock(name)
	l.must(err)
	ctx, cancel := context.WithCancel(l.ctx)
	result := make(chan time.Duration, 1)
	go func() {
		var slowest time.Duration
		for pause(ctx, 100*time.Millisecond) {
			began := time.Now()
			_, err := reader.Read(false)
			l.check(err)
			slowest = max(slowest, time.Since(began))
		}
		l.check(reader.Close())
		result <- slowest
	}()
	return func() time.Duration {
		cancel()
		return <-result
	}
}

// mdsRequests returns the requests that were answered so far, by kind.
func (l *load) mdsRequests() map[string]float64 {
	counts := map[string]float64{}
	for _, socket := range []string{"mds.a.asok", "mds.b.asok"} {
		text, err := l.askVolume("ceph", "--admin-daemon", filepath.Join(l.dir, "ceph", socket), "perf", "dump")
		l.must(err)
		var dump map[string]map[string]json.RawMessage
		l.must(json.Unmarshal([]byte(text), &dump))
		for name, value := range dump["mds_server"] {
			if kind, ok := strings.CutPrefix(name, "req_"); ok {
				var latency struct{ AvgCount float64 }
				l.must(json.Unmarshal(value, &latency))
				counts[strings.TrimSuffix(kind, "_latency")] += latency.AvgCount
			}
		}
	}
	return counts
}

// countServed asks for the end offsets, because Metadata names a leader before its log is open.
func (l *load) countServed(brokers []*brokerService) (served int) {
	topic := kmsg.ListOffsetsRequestTopic{Topic: wideTopic}
	for index := range int32(widePartitions) {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition, partition.Timestamp = index, -1
		topic.Partitions = append(topic.Partitions, partition)
	}
	for _, b := range brokers {
		request := kmsg.NewPtrListOffsetsRequest()
		request.Topics = append(request.Topics, topic)
		response, err := request.RequestWith(l.ctx, l.admin.SeedBrokers()[b.id])
		if err != nil {
			l.trace("ListOffsets to %s: %v", b.name, err)
			continue
		}
		for _, partition := range response.Topics[0].Partitions {
			if partition.ErrorCode == 0 {
				served++
			}
		}
	}
	return served
}

func (l *load) awaitServed(brokers []*brokerService, partitions int) {
	l.await(fmt.Sprint(partitions, " partitions are served"), func() error {
		if served := l.countServed(brokers); served < partitions {
			return fmt.Errorf("%d are served", served)
		}
		return nil
	})
}

// writeWide appends a record to each partition, and expects it at an offset.
func (l *load) writeWide(offset int64) {
	client := l.client("producer")
	defer client.Close()
	ctx, cancel := context.WithTimeout(l.ctx, patience)
	defer cancel()
	var records []*kgo.Record
	for index := range int32(widePartitions) {
		records = append(records, &kgo.Record{Topic: wideTopic, Partition: index, Value: make([]byte, 5000)})
	}
	l.must(client.ProduceSync(ctx, records...).FirstErr())
	for _, record := range records {
		if record.Offset != offset {
			l.t.Fatalf("partition %d went on at offset %d, want %d", record.Partition, record.Offset, offset)
		}
	}
}
