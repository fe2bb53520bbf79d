package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/archive/backup"
	"kaas/archive/undo"
	"kaas/cluster/trash"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/kube"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

// cutNow returns the time of a cut with everything that was acknowledged.
func (c *configured) cutNow() time.Time {
	c.t.Helper()
	c.awaitBackup("Current")
	testutil.Must(c.t, c.archiver.Load().Flush(c.t.Context()))
	at := c.archiver.Load().Status().LastCut // the next cut may already have begun
	testutil.Await(c.t, "later cuts have a later time", func() bool { return time.Now().UnixMilli() > at.UnixMilli() })
	return at
}

// gapEnd is the offset of the first record after the restore of a topic.
func (c *configured) gapEnd(topic string) int64 {
	c.t.Helper()
	gaps := c.store.Get(topic, 0).Gaps().List()
	if len(gaps) != 1 {
		c.t.Fatalf("%s has the gaps %v, want one", topic, gaps)
	}
	return gaps[0].To
}

// mustReadCommitted reads a topic up to a record that it adds.
func (c *configured) mustReadCommitted(topic, want string) {
	c.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	testutil.Must(c.t, err)
	defer client.Close()
	if p := c.store.Get(topic, 0); p.LastStableOffset() != p.LogEndOffset() {
		c.t.Fatalf("a transaction hangs at offset %d", p.LastStableOffset())
	}
	testutil.Must(c.t, client.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: []byte("end")}).FirstErr())
	for got, ended := "", false; !ended; {
		fetches := client.PollFetches(c.t.Context())
		testutil.Must(c.t, fetches.Err())
		for _, r := range fetches.Records() {
			got, ended = got+fmt.Sprintf("%d:%s ", r.Offset, r.Value), string(r.Value) == "end"
		}
		if ended && got != want {
			c.t.Errorf("read %q, want %q", got, want)
		}
	}
}

// archivingModes has, for each mode, what prepares a volume and returns the start of a broker on it.
func archivingModes(overrides []string) map[string]func(*testing.T, objstore.Store) func() *configured {
	return map[string]func(*testing.T, objstore.Store) func() *configured{
		"standalone": func(t *testing.T, store objstore.Store) func() *configured {
			t.Parallel()
			dir := t.TempDir()
			return func() *configured { return startArchiving(t, dir, store, overrides...) }
		},
		"cluster": func(t *testing.T, store objstore.Store) func() *configured {
			f := newFakeCluster(t)
			f.stopOperator() // it needs the brokers' settings to accept a tiered topic
			cfg, _, err := config.LoadBroker(nil, nil, overrides)
			testutil.Must(t, err)
			f.operator = NewReconcilers(f.api, cfg, obs.Discard(), kube.ReconcilerHooks{})
			testutil.Must(t, f.operator.Start(t.Context()))
			return func() *configured {
				s := f.newBroker(overrides...)
				s.bucket = store
				return f.start(s)
			}
		},
	}
}

func TestUndoOfOneTopic(t *testing.T) {
	t.Parallel()
	overrides := append([]string{"topic.trash.retention.ms=0", "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1"}, withBucket...)
	for mode, prepare := range archivingModes(overrides) {
		t.Run(mode, func(t *testing.T) {
			store := new(membucket.Store)
			start := prepare(t, store)
			c := start()
			otherID := c.fill("other", 1, keptForEver)
			oldID := c.fill("orders", 3, keptForEver)
			c.commit("orders", 2)
			c.commit("other", 1)
			producer, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()), kgo.TransactionalID("writer"))
			testutil.Must(t, err)
			defer producer.Close()
			testutil.Must(t, producer.BeginTransaction())
			testutil.Must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("open")}).FirstErr())
			o := backup.Options{Bucket: store, LogDirs: c.config.LogDirs, Progress: t.Output()}
			o.At = c.cutNow()
			testutil.Must(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
			_, err = kadm.NewClient(c.client).DeleteTopic(t.Context(), "orders")
			testutil.Must(t, err)
			testutil.Await(t, "the records are gone", func() bool { return c.directoriesOf("orders") == 0 && c.committed("orders") == -1 })

			bringBack := func(action trash.Action) meta.UUID {
				t.Helper()
				r, err := undo.Topic(t.Context(), o, "orders")
				testutil.Must(t, err)
				c.cutNow() // the backup goes on beside the entry
				testutil.Must(t, c.askTrash(action, r.Entry.ID().String()))
				c.awaitTopic("orders", r.Entry.ID(), 5)
				c.mustHaveCommitted("orders", 2)
				c.mustReadCommitted("orders", fmt.Sprintf("0:x 1:x 2:x %d:end ", c.gapEnd("orders")))
				if retentionMs := c.store.Get("orders", 0).Config().RetentionMs; retentionMs != -1 || r.Entry.ID() == oldID {
					t.Errorf("the topic has retention.ms %d and the id %s", retentionMs, r.Entry.ID())
				}
				return r.Entry.ID()
			}
			bringBack(trash.Restore)
			c.commit("orders", 6)
			id := bringBack(trash.Replace)

			end := c.gapEnd("orders") + 1
			c.cutNow()
			c.end()
			c = start()
			c.awaitTopic("orders", id, end)
			c.mustHaveCommitted("orders", 2)
			c.awaitTopic("other", otherID, 1)
			c.mustHaveCommitted("other", 1)

			r, err := undo.Topic(t.Context(), o, "orders")
			testutil.Must(t, err)
			testutil.Must(t, c.askTrash(trash.Purge, r.Entry.ID().String()))
			(&subject{configured: c}).awaitRows()
			if c.cutNow(); backedUpEnd(t, store, "orders-0") != end || len(c.archiver.Load().Status().Stale) > 0 {
				t.Errorf("the backup ends at %d with the status %+v", backedUpEnd(t, store, "orders-0"), c.archiver.Load().Status())
			}
		})
	}
}

func TestUndoOfATieredTopicDownloadsNoClosedSegment(t *testing.T) {
	t.Parallel()
	overrides := append([]string{
		"topic.trash.retention.ms=0", "offsets.topic.num.partitions=1", "remote.log.storage.system.enable=true",
		"log.retention.check.interval.ms=20", "log.initial.task.delay.ms=1",
	}, withBucket...)
	for mode, prepare := range archivingModes(overrides) {
		t.Run(mode, func(t *testing.T) {
			store := new(membucket.Store)
			c := prepare(t, store)()
			awaitEviction := func(end int64) {
				testutil.Await(t, "all records are evicted", func() bool {
					p := c.store.Get("orders", 0)
					return p != nil && p.Tier.Tiers().LocalStartOffset == end
				})
			}
			c.fill("orders", 3, map[string]*string{"remote.storage.enable": new("true"), "retention.ms": new("-1"), "local.retention.ms": new("1")})
			awaitEviction(3)
			o := backup.Options{Bucket: store, LogDirs: c.config.LogDirs, Progress: t.Output()}
			o.At = c.cutNow()
			_, err := kadm.NewClient(c.client).DeleteTopic(t.Context(), "orders")
			testutil.Must(t, err)
			testutil.Await(t, "the records are gone", func() bool { return c.directoriesOf("orders") == 0 })
			c.cutNow()

			for _, action := range []trash.Action{trash.Restore, trash.Replace} {
				r, err := undo.Topic(t.Context(), o, "orders")
				testutil.Must(t, err)
				c.cutNow()
				if stale := c.archiver.Load().Status().Stale; r.CopiedBytes != 0 || r.Entry.SizeBytes != 0 || len(stale) > 0 {
					t.Fatalf("downloaded %d bytes, the trash has %d, and %v are stale", r.CopiedBytes, r.Entry.SizeBytes, stale)
				}
				testutil.Must(t, c.askTrash(action, r.Entry.ID().String()))
				c.awaitTopic("orders", r.Entry.ID(), 3)
				c.mustReadCommitted("orders", fmt.Sprintf("0:x 1:x 2:x %d:end ", c.gapEnd("orders")))
				awaitEviction(c.gapEnd("orders") + 1)
			}
			c.cutNow()
			_, err = backup.Verify(t.Context(), backup.Options{Bucket: store})
			testutil.Must(t, err)
		})
	}
}

func TestUndoFromADirectoryIntoAStoppedBroker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir)
	c.fill("orders", 3, keptForEver)
	c.commit("orders", 2)
	_, err := kadm.NewClient(c.client).UpdatePartitions(t.Context(), 3, "orders")
	testutil.Must(t, err)
	cut := kadm.Offsets{}
	cut.Add(kadm.Offset{Topic: "orders", At: 1})
	_, err = kadm.NewClient(c.client).DeleteRecords(t.Context(), cut)
	testutil.Must(t, err)
	o := backup.Options{Dir: t.TempDir(), LogDirs: []string{dir}}
	_, err = backup.Take(t.Context(), o)
	testutil.Must(t, err)
	_, err = kadm.NewClient(c.client).DeleteTopic(t.Context(), "orders")
	testutil.Must(t, err)
	c.end()

	r, err := undo.Topic(t.Context(), o, "orders")
	testutil.Must(t, err)
	c = startIn(t, dir)
	testutil.Must(t, c.askTrash(trash.Restore, "orders"))
	c.awaitTopic("orders", r.Entry.ID(), 2)
	if c.mustHaveCommitted("orders", 2); c.store.Get("orders", 2) == nil {
		t.Error("partition 2 is missing")
	}
}
