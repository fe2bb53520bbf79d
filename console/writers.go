package console

import (
	"context"
	"slices"
	"time"

	"kaas/broker/traffic"
)

// consoleWritersWait is how long a page of messages waits for brokers to name the writers. It is
// short, because the page is useful without them.
const consoleWritersWait = 700 * time.Millisecond

// batchProducer is from the header of a record's batch.
type batchProducer struct {
	ID    int64
	Epoch int16
}

func (c *Console) listProducers(ctx context.Context, query traffic.Query) ([]traffic.Producer, error) {
	result, err := c.Clients.Clients(ctx, query)
	return result.Producers, err
}

// findWriters sets the writers of the messages whose producer id has recently written to the topic.
// It asks all brokers, because a partition may have moved since.
func (c *Console) findWriters(p *page, topic string, messages []message) {
	query := traffic.Query{Topic: topic}
	for _, m := range messages {
		if m.Producer != nil && !slices.Contains(query.ProducerIDs, m.Producer.ID) {
			query.ProducerIDs = append(query.ProducerIDs, m.Producer.ID)
		}
	}
	if len(query.ProducerIDs) == 0 {
		return
	}
	nodes := c.nodes()
	replies := make(chan reply, len(nodes))
	for _, node := range nodes {
		go func() { replies <- c.ask(node, question{Kind: "producers", Producers: &query}) }()
	}
	ctx, cancel := context.WithTimeout(c.ctx, max(consoleWritersWait, c.ScanTime))
	defer cancel()
	var known []traffic.Producer
	for range nodes {
		select {
		case r := <-replies:
			known = append(known, r.Producers...)
		case <-ctx.Done():
		}
	}
	slices.SortFunc(known, func(a, b traffic.Producer) int { return a.Since.Compare(b.Since) })
	viewer := p.ofClients()
	for i, m := range messages {
		if m.Producer != nil {
			messages[i].writers = writersOf(*m.Producer, known, viewer)
		}
	}
}

// writersOf returns the clients that may have written a batch.
//
// A transactional id passes its producer id to each new instance, with a higher epoch. So a client
// did not write a batch from before its own first epoch. If the viewer may not see one of the others,
// nobody is named, because the rest would look certain.
func writersOf(batch batchProducer, known []traffic.Producer, viewer traffic.Viewer) (writers []traffic.Identity) {
	for _, p := range known {
		if p.ProducerID != batch.ID || p.Epoch > batch.Epoch || slices.Contains(writers, p.Identity) {
			continue
		}
		if !viewer.Sees(p.Principal) {
			return nil
		}
		writers = append(writers, p.Identity)
	}
	return writers
}
