package server

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/registry/state"
)

// damageFirstSegment changes the last byte of a text in a stopped broker's partition.
func damageFirstSegment(t *testing.T, dir, topic, text string) {
	name := layout.SegmentFile(filepath.Join(dir, layout.PartitionDir(topic, 0)), 0, layout.LogSuffix)
	content, err := os.ReadFile(name)
	testutil.Must(t, err)
	content[bytes.Index(content, []byte(text))+len(text)-1] ^= 8
	testutil.Must(t, os.WriteFile(name, content, 0o600))
}

// damagedPayments returns a log directory whose topic pay has a changed record at offset 1.
func damagedPayments(t *testing.T, sealed bool) (dir string) {
	dir = t.TempDir()
	c := startIn(t, dir)
	c.fill("pay", 0, map[string]*string{"segment.bytes": new("1048576"), "compression.type": new("uncompressed")})
	for _, value := range []string{"before", "amount=1", "behind", "last"} {
		c.produce(c.client, &kgo.Record{Topic: "pay", Value: []byte(value)})
	}
	for i := 0; sealed && i < 2; i++ {
		c.produce(c.client, &kgo.Record{Topic: "pay", Value: make([]byte, 600_000)})
	}
	c.end()
	damageFirstSegment(t, dir, "pay", "amount=1")
	return dir
}

func (c *configured) refusesOffset(topic string, offset int64) bool {
	slice, err := c.store.Get(topic, 0).Reader().Read(logstore.ReadRequest{
		Offset:      offset,
		MaxBytes:    1,
		MinOneBatch: true,
		Isolation:   logstore.ReadUncommitted,
	})
	slice.Release()
	return errors.Is(err, logstore.ErrCorruptMessage)
}

func TestUploadReportsDamage(t *testing.T) {
	t.Parallel()
	for name, sealed := range map[string]bool{"sealed": true, "active": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startArchiving(t, damagedPayments(t, sealed), &membucket.Store{})
			testutil.Await(t, "the batch is refused", func() bool { return c.refusesOffset("pay", 1) })
			if c.refusesOffset("pay", 0) || c.refusesOffset("pay", 2) {
				t.Error("an intact batch is refused")
			}
		})
	}
}

func TestConsoleReportsDamageAndGoesOnBehindIt(t *testing.T) {
	t.Parallel()
	c := startIn(t, damagedPayments(t, false), browsing...)
	for range 2 { // the first look finds the damage, and the second knows it
		page := c.page(200, "/console/messages?name=pay")
		pageHas(t, page, "before", "Offsets 1 to 1 are not shown", "behind")
		if !c.refusesOffset("pay", 1) {
			t.Fatal("the batch is served")
		}
	}
	for offset, want := range []int16{0, kerr.CorruptMessage.Code, 0} {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.FetchOffset, partition.PartitionMaxBytes = int64(offset), 1<<20
		request := kmsg.NewPtrFetchRequest()
		request.MaxBytes = 1 << 20
		request.Topics = []kmsg.FetchRequestTopic{{
			Topic: "pay", TopicID: c.images.Load().Topic("pay").ID, Partitions: []kmsg.FetchRequestTopicPartition{partition},
		}}
		response, err := request.RequestWith(t.Context(), c.client.SeedBrokers()[0])
		testutil.Must(t, err)
		got := response.Topics[0].Partitions[0]
		if got.ErrorCode != want || (len(got.RecordBatches) > 0) != (want == 0) || bytes.Contains(got.RecordBatches, []byte("amount")) {
			t.Errorf("a fetch at %d gets the code %d and %q", offset, got.ErrorCode, got.RecordBatches)
		}
	}
}

func TestRegistryGoesOnBehindKnownDamage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir, plainSchemas)
	c.registers("damaged", 1)
	c.registers("intact", 2)
	c.end()
	damageFirstSegment(t, dir, schemaTopic, "damaged")
	c = startIn(t, dir)
	c.store.Get(schemaTopic, 0).InspectDamage(t.Context(), 0, 1)
	c.end()

	c = startIn(t, dir, plainSchemas)
	if !c.refusesOffset(schemaTopic, 0) {
		t.Fatal("the batch is served")
	}
	c.awaitSchemas()
	callerOf(t, c.Server).expect(200, "GET", "/schemas/ids/2", "")
	pageHas(t, callerOf(t, c.Server).register(state.CodeStorage, "b", `"int"`), "Registrations are stopped")
}
