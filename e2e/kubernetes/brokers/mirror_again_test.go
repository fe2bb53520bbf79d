//go:build kubernetes

package brokers

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The second copy has the id of the first, and lacks the records that were written to that.
func TestTopicIsCopiedAgainWithTheSourcesID(t *testing.T) {
	c := newCluster(t)
	s := c.newSource()
	writer := s.client(kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, transact(t.Context(), writer, true))
	c.Start(0, 1)
	m := &mirror{fixture: c, here: c.client(), there: s.client()}
	m.awaitSameTopic()
	runKaas(t, "mirror", "promote", topic, "--force", "--bootstrap", c.Node(0).Address)
	m.acceptsWrites(true)

	_, err := kadm.NewClient(m.here).DeleteTopic(t.Context(), topic)
	must(t, err)
	m.awaitSameTopic()

	// The takeover replays the commit journal.
	c.Kill(m.other(m.controller()))
	m.awaitSameTopic()
}

// awaitSameTopic waits for the source's records and id. It asks as a client that creates topics.
func (m *mirror) awaitSameTopic() {
	m.t.Helper()
	originals := m.awaitStableSource()
	m.await("the copy has the source's id", func(ctx context.Context) error {
		var ids [2][16]byte
		for i, client := range []*kgo.Client{m.here, m.there} {
			request := kmsg.NewPtrMetadataRequest()
			request.Topics, request.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr(topic)}}, true
			response, err := request.RequestWith(ctx, client)
			if err != nil {
				return err
			}
			ids[i] = response.Topics[0].TopicID
		}
		if ids[0] != ids[1] {
			return fmt.Errorf("it has %x, want %x", ids[0], ids[1])
		}
		return nil
	})
	m.await("the copy has the source's records", func(context.Context) error {
		for partition, log := range m.readAll(m.here) {
			if err := log.PrefixOf(originals[partition]); err != nil || log.End != originals[partition].End {
				return fmt.Errorf("partition %d ends at %d, want %d: %v", partition, log.End, originals[partition].End, err)
			}
		}
		return nil
	})
}
