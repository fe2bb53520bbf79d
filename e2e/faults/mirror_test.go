//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/faults/history"
	"kaas/e2e/logcopy"
)

// tornID is the transactional id whose transaction the standby never sees end.
const tornID = "torn"

// TestStandby lets a standalone broker mirror the cluster through faults of both sides and of the
// link. It then destroys the cluster's volume, and forces the promotion.
func TestStandby(t *testing.T) {
	p := readPlan(t)
	t.Logf("FAULTS_SEED=%d FAULTS_DURATION=%v", p.seed, p.duration)
	// Each comparison reads whole logs, with a fetch for each segment.
	r := prepareCluster(t, os.Getenv("KAAS_BIN"), 512+int(p.duration.Seconds())/2, "log.roll.ms=60000\n")
	link := r.openStandbyLink()
	s := r.startBrokers().startLoad(p.seed).startStandby(link)
	s.awaitCopy()
	stopComparing := s.keepComparing()
	s.injectFaults(p)
	s.say("compared %d partitions beside the faults", stopComparing())

	s.stopWriting()
	s.writers.Wait()
	s.stopReading()
	s.readers.Wait()
	s.awaitEquality()
	s.awaitGroupOffsets()

	torn := s.tearTransaction()
	copied := s.readAll(s.reader)
	for partition, original := range s.readAll(s.admin) {
		s.must(checkPrefix(partition, copied[partition], original))
	}
	s.destroySource()
	s.promote(copied, torn)
	s.acceptsWrites()
	s.mustGoOn()
}

// injectFaults has one fault of each side and of the link. For a quarter of the plan's duration,
// a fault of the cluster then overlaps one of the standby or of the link.
func (s *standby) injectFaults(p plan) {
	own := []fault{{name: "kill-standby", inject: s.killStandby}, {name: "cut-link", inject: s.cutLink}}
	first := append(own, fault{name: "kill-controller", inject: (*injection).killControllerInMove})
	random := s.random(0)
	for _, f := range first {
		s.inject(random, []fault{f}, false, p.volumePause)
		s.awaitCopy()
	}
	for end := s.now() + p.duration/4; s.now() < end; {
		chosen := []fault{p.faults[random.IntN(len(p.faults))]}
		if !chosen[0].solitary {
			chosen = append(chosen, own[random.IntN(len(own))])
		}
		s.inject(random, chosen, true, p.volumePause)
		s.awaitCopy()
	}
}

// awaitEquality needs a source without clients. Its retention goes on, and the copy's start follows.
func (s *standby) awaitEquality() {
	s.awaitEach("the copy equals the source", func(partition history.Partition) error {
		copied, original, err := s.compare(partition)
		if err == nil && (copied.Start != original.Start || copied.Stable != original.End) {
			err = fmt.Errorf("%v is stable from %d to %d, and the source has %d to %d",
				partition, copied.Start, copied.Stable, original.Start, original.End)
		}
		return err
	})
}

func (s *standby) awaitGroupOffsets() {
	s.await("the standby has the pipeline's offsets", func() error {
		var both [2]map[int32]int64
		for i, client := range []*kgo.Client{s.reader, s.admin} {
			fetched, err := kadm.NewClient(client).FetchOffsets(s.ctx, pipelineGroup)
			if err = errors.Join(err, fetched.Error()); err != nil {
				return err
			}
			both[i] = map[int32]int64{}
			fetched.Each(func(o kadm.OffsetResponse) { both[i][o.Partition] = o.At })
		}
		if len(both[0]) == 0 || !maps.Equal(both[0], both[1]) {
			return fmt.Errorf("it has %v, and the source %v", both[0], both[1])
		}
		return nil
	})
	s.mustGoOn()
}

// tearTransaction commits a transaction of which the standby gets the records, but not the markers.
func (s *standby) tearTransaction() []*kgo.Record {
	client := s.client(tornID, kgo.TransactionalID(tornID), kgo.TransactionTimeout(2*patience))
	defer client.Close()
	records := s.beginTransaction(client, partitionsOf(copies))
	s.awaitCopy()
	s.link.set(refusing)
	s.must(client.EndTransaction(s.ctx, kgo.TryCommit))
	return records
}

func (s *standby) beginTransaction(client *kgo.Client, partitions []history.Partition) (records []*kgo.Record) {
	s.t.Helper()
	for _, p := range partitions {
		records = append(records, &kgo.Record{Topic: p.Topic, Partition: p.Index, Key: []byte(tornID)})
	}
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	s.must(client.BeginTransaction())
	s.must(client.ProduceSync(ctx, records...).FirstErr())
	return records
}

func (s *standby) destroySource() {
	for _, b := range s.brokers {
		b.awaitExit(b.end("KILL"))
	}
	_, err := s.machine.run(fmt.Sprintf("rm -r '%s/export/data'", s.dir))
	s.must(err)
	s.link.set(passing)
	s.mustGoOn()
	s.say("the source's volume is destroyed")
}

// promote requires that the promotion keeps what was copied, and adds only the aborts.
func (s *standby) promote(copied map[history.Partition]*logcopy.Log, torn []*kgo.Record) {
	out, err := s.command("promote --all --timeout 10s")
	if err == nil || !strings.Contains(err.Error(), "nothing was promoted") {
		s.t.Fatalf("a promotion without the source and without --force was not refused: %v\n%s", err, out)
	}
	out, err = s.command("promote --all --force")
	s.must(err)
	s.say("%s", out)
	markers := map[history.Partition]int64{}
	for _, r := range torn {
		markers[history.Partition{Topic: r.Topic, Index: r.Partition}]++
		row := fmt.Sprintf(`(?m)^%s +%d +%d +%d$`, r.Topic, r.Partition, r.ProducerID, r.Offset)
		if !regexp.MustCompile(row).MatchString(out) {
			s.t.Errorf("the command does not list the aborted transaction %s", row)
		}
	}
	for partition, log := range s.readAll(s.reader) {
		before := copied[partition]
		s.must(checkPrefix(partition, before, log))
		if want := before.End + markers[partition]; log.Stable != want || log.End != want {
			s.t.Errorf("%v is stable up to %d and ends at %d, want %d", partition, log.Stable, log.End, want)
		}
		if slices.ContainsFunc(log.Committed, func(r *kgo.Record) bool { return string(r.Key) == tornID }) {
			s.t.Errorf("%v shows a record of the aborted transaction", partition)
		}
	}
	s.mustGoOn()
}

// acceptsWrites runs the torn transaction's application again, and reads what it writes with an
// ordinary read_committed consumer that begins at the start.
func (s *standby) acceptsWrites() {
	before := s.readAll(s.reader)
	writer := s.standbyClient("promoted-writer", kgo.TransactionalID(tornID))
	// The records of window could expire before a slow consumer has them.
	kept := partitionsOf(ledger, copies, table, direct)
	s.beginTransaction(writer, mirrored)
	s.must(writer.EndTransaction(s.ctx, kgo.TryCommit))

	consumer := s.standbyClient("promoted-consumer", kgo.ConsumeTopics(ledger, copies, table, direct),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	found := 0
	s.await("a consumer has read the new records", func() error {
		ctx, cancel := context.WithTimeout(s.ctx, time.Second)
		defer cancel()
		for r := range consumer.PollFetches(ctx).RecordsAll() {
			partition := history.Partition{Topic: r.Topic, Index: r.Partition}
			isNew := string(r.Key) == tornID
			if end := before[partition].End; isNew && r.Offset <= end || !isNew && r.Offset >= end {
				s.t.Errorf("%v has the key %q at offset %d, and ended at %d", partition, r.Key, r.Offset, before[partition].End)
			}
			if isNew {
				found++
			}
		}
		if found < len(kept) {
			return fmt.Errorf("it has %d of %d", found, len(kept))
		}
		return nil
	})
}
