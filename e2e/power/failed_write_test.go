//go:build power && kernels

package power

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/testkit/clouddisk"
	"kaas/internal/testkit/testutil"
)

const (
	trialTopic   = "records-of-the-trial"
	journalMagic = "kaasjrn"
	smallBytes   = 20_000 // few enough for the journal
)

// trial is one topic whose records are checked after a write has failed.
type trial struct {
	*machine
	guest    *guest
	producer *kgo.Client
	values   [][]byte // by offset
}

func newTrial(t *testing.T, g *guest, settings ...string) *trial {
	// Each checkpoint writes back what the journal holds.
	m := g.machine(t, append(settings, "log.flush.offset.checkpoint.interval.ms=500")...)
	m.start()
	r := &trial{machine: m, guest: g}
	r.producer = m.client(kgo.DefaultProduceTopic(trialTopic), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.AlwaysRetryEOF(), // QEMU accepts and closes connections while the broker is down
		kgo.RetryBackoffFn(func(int) time.Duration { return 200 * time.Millisecond }))
	t.Cleanup(r.producer.Close)
	return r
}

// marker is in the middle of the next record, and so in a block that the log does not have yet.
func (r *trial) marker() []byte { return fmt.Appendf(nil, "<record %d>", len(r.values)) }

// send returns a function that waits for the acknowledgement.
func (r *trial) send(sizeBytes int) (await func()) {
	value := bytes.Repeat([]byte{'x'}, sizeBytes)
	copy(value[sizeBytes/2:], r.marker())
	r.values = append(r.values, value)
	answer := make(chan error, 1)
	r.producer.Produce(r.t.Context(), kgo.SliceRecord(value), func(_ *kgo.Record, err error) {
		answer <- err
	})
	return func() {
		process.Eventually(r.t, "the record is answered", func() bool { return len(answer) > 0 })
		must(r.t, <-answer)
	}
}

func (r *trial) put(sizeBytes int) { r.send(sizeBytes)() }

func (r *trial) verify(when string) {
	t := r.t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	client := r.client(kgo.ConsumeTopics(trialTopic), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	var got [][]byte
	for len(got) < len(r.values) {
		fetches := client.PollFetches(ctx)
		for record := range fetches.RecordsAll() {
			got = append(got, record.Value)
		}
		if err := fetches.Err(); err != nil {
			t.Fatalf("%s: %d of %d records: %v", when, len(got), len(r.values), err)
		}
	}
	if !slices.EqualFunc(got, r.values, bytes.Equal) {
		t.Fatalf("%s: the %d records are not the %d acknowledged ones", when, len(got), len(r.values))
	}
}

func (r *trial) awaitLog(text string) {
	process.Eventually(r.t, "the broker logs "+text, func() bool { return r.guest.hasLogged(text) })
}

func (r *trial) hasFailed() bool {
	count, err := r.volume.FailedWrites()
	must(r.t, err)
	return count > 0
}

// prepare leaves a log that commits through the journal, and that a consumer has read.
func (r *trial) prepare() {
	r.createTopic(trialTopic, 1, "retention.ms", "-1")
	process.Eventually(r.t, "the journal is in use", func() bool {
		r.put(smallBytes)
		return r.metric("kaas_commit_journal_bytes_total") > 0
	})
	r.verify("before the fault")
}

// finish appends to the block in which the log ends, and reads all records from the disk.
func (r *trial) finish() {
	r.put(100)
	r.verify("before the remount")
	r.guest.stopBroker("TERM")
	r.guest.remount()
	r.start()
	r.verify("after the remount")
}

// failedWrite is a fault below one record.
type failedWrite struct {
	name      string
	sizeBytes int
	inJournal bool
	settings  []string
	// With a signal, the fault lasts until that has ended the broker. The next one finds the same
	// page cache.
	signal string
}

func (c failedWrite) run(t *testing.T, g *guest) {
	r := newTrial(t, g, c.settings...)
	r.prepare()
	fault := clouddisk.Fault{With: r.marker(), Without: []byte(journalMagic), Times: 1}
	if c.inJournal {
		fault = clouddisk.Fault{With: []byte(journalMagic), Times: 1}
	}
	if c.signal != "" {
		fault.Times = math.MaxInt
	}
	must(t, r.volume.SetFault(fault))
	await := r.send(c.sizeBytes)
	r.awaitLog("partition offline")
	if c.signal == "" {
		r.awaitLog("partition is back online")
	} else {
		g.stopBroker(c.signal)
		must(t, r.volume.SetFault(clouddisk.Fault{}))
		r.start()
	}
	await()
	t.Log("a file had to be replaced:", g.hasLogged("file replaced by a copy"))
	r.finish()
}

func TestKernelsKeepRecordsOverAFailedWrite(t *testing.T) {
	relaxed := []string{"log.flush.interval.messages=1000000", "log.flush.interval.ms=100"}
	cases := []failedWrite{
		{name: "write-back", sizeBytes: smallBytes},
		{name: "write-back and crash", sizeBytes: smallBytes, signal: "KILL"},
		{name: "write-back and stop", sizeBytes: smallBytes, signal: "TERM"},
		{name: "large", sizeBytes: largeBytes},
		{name: "large and crash", sizeBytes: largeBytes, signal: "KILL"},
		{name: "relaxed", sizeBytes: largeBytes, settings: relaxed},
		{name: "relaxed and crash", sizeBytes: largeBytes, settings: relaxed, signal: "KILL"},
		{name: "journal", sizeBytes: smallBytes, inJournal: true},
		{name: "journal and crash", sizeBytes: smallBytes, inJournal: true, signal: "KILL"},
	}
	if !testutil.IsNightly() {
		cases = cases[:1]
	}
	forEachKernel(t, func(t *testing.T, g *guest) {
		for _, c := range cases {
			t.Run(c.name, func(t *testing.T) { c.run(t, g) })
		}
	})
}
