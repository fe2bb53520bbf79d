package broker

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/console/records"
	"kaas/coord/share"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// movingShareStore fails some writes, as the store does while the share coordinator moves.
type movingShareStore struct {
	share.Store
	failures atomic.Int32
}

func (s *movingShareStore) Write(key share.Key, change share.State, done func(*kerr.Error)) {
	if s.failures.Add(-1) >= 0 {
		done(kerr.CoordinatorNotAvailable)
		return
	}
	s.Store.Write(key, change, done)
}

func TestFlushOutlastsAMoveOfTheShareCoordinator(t *testing.T) {
	t.Parallel()
	resources := newMemoryResources()
	for i, name := range []string{"t", meta.ConsumerOffsetsTopic, meta.ShareGroupStateTopic} {
		resources.put(name, byte(i+1), 1)
	}
	b := newStoppedBroker(t, withResources(resources))
	b.start()
	store := &movingShareStore{Store: b.coordinators.ShareState()}
	b.shares.UseStateStore(store)
	awaitCoordinators(t, b.Broker)
	testutil.Await(t, "the start offset is set", func() bool { return alterShareOffset(t, b.Broker) == 0 })
	f := &shareFixture{Broker: b.Broker, t: t, topic: b.Images.Load().Topic("t").ID}
	f.produce(0, 5, 1)

	client, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
	testutil.Must(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	testutil.Must(t, client.PollFetches(ctx).Err())
	f.produce(0, 1, 1)
	testutil.Await(t, "the client has fetched ahead", func() bool { return client.BufferedFetchRecords() > 0 })

	store.failures.Store(2) // the flush itself, and the client's timer
	client.MarkAcks(kgo.AckAccept)
	testutil.Must(t, records.FlushAcks(ctx, client))
	if lag := describeShareOffsets(t, b.Broker, 0).Topics[0].Partitions[0].Lag; lag != 1 {
		t.Errorf("the lag is %d, want only the record that was fetched ahead", lag)
	}
}
