package mirror

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/budget"
	"kaas/internal/clock"
)

// Kafka cannot be asked what has changed, and one topic's configuration is about 1.5 KB. Read in
// each round, that of 3,000 topics would be 80 GB a day. So each round has a budget, and what
// exceeds it is read in turns. At the default interval, 1 KiB a round is 18 MB a day.
const (
	// catalogBytes is for the syncer, of which the list of topics may take listBytes.
	catalogBytes = 96 << 10
	listBytes    = 64 << 10
	// routingBytes is for the watcher's look at partitions that have no trouble.
	routingBytes = 12 << 10

	// freshTime is how long AskFresh lasts.
	freshTime = 10 * time.Second
)

// roundsFor is the number of rounds over which a read has to be spread.
func roundsFor(sizeBytes, budgetBytes int) int { return 1 + sizeBytes/budgetBytes }

// metadataBytes estimates a topic's part of a Metadata request and its response.
func metadataBytes(t *kmsg.MetadataResponseTopic) int {
	const topicBytes, partitionBytes, replicaBytes = 45, 18, 4
	sizeBytes := topicBytes + 2*len(*t.Topic)
	for i := range t.Partitions {
		sizeBytes += partitionBytes + replicaBytes*(len(t.Partitions[i].Replicas)+len(t.Partitions[i].ISR))
	}
	return sizeBytes
}

func (m sourceMetadata) sizeBytes() (sum int) {
	for _, t := range m.topics {
		sum += metadataBytes(t)
	}
	return sum
}

// AskFresh lifts the budgets for a moment, because a promotion must not miss a late change.
func (c *Copier) AskFresh() { c.freshAsked.Store(clock.MonotonicMillis(time.Now())) }

func (c *Copier) wantsFresh() bool {
	return clock.MonotonicMillis(time.Now())-c.freshAsked.Load() < freshTime.Milliseconds()
}

// catalog is the syncer's view of the source's topics and their configuration.
type catalog struct {
	copier *Copier
	source *source

	round int
	began time.Time
	list  sourceMetadata
	// listedBytes is the size of the response from which list was selected.
	listedBytes int
	held        budget.Holding // for list

	configs      map[string]*cachedConfig
	configRounds int
	turns        int
}

type cachedConfig struct {
	described kmsg.DescribeConfigsResponseResource
	topicID   [16]byte
	sizeBytes int
	turn      int
	usedIn    int // a round
}

func newCatalog(c *Copier, s *source) *catalog {
	return &catalog{
		copier: c, source: s, configs: map[string]*cachedConfig{},
		held: budget.NewAllowance(c.o.Memory.Mirroring, budget.MirrorGroups).Hold(),
	}
}

// beginRound returns the source's topics that are selected or exist here. It fails whenever the
// source does not respond.
func (c *catalog) beginRound(ctx context.Context) (sourceMetadata, error) {
	resumed := time.Since(c.began) > 2*c.copier.syncInterval+time.Minute // another broker was in charge
	if resumed || c.copier.wantsFresh() {
		c.dropList()
	}
	c.round++
	c.began = time.Now()
	if err := c.updateList(ctx); err != nil {
		c.dropList()
		return c.list, err
	}
	image := c.copier.o.Images.Load()
	maps.DeleteFunc(c.configs, func(name string, cached *cachedConfig) bool {
		t := c.list.topics[name]
		return t == nil || t.TopicID != cached.topicID || cached.usedIn != c.round-1 || image.Topic(name) == nil
	})
	configBytes, listed := 0, c.listedBytes
	for _, cached := range c.configs {
		configBytes += cached.sizeBytes
	}
	c.configRounds = roundsFor(configBytes, catalogBytes-listed/roundsFor(listed, listBytes))
	return c.list, nil
}

func (c *catalog) updateList(ctx context.Context) error {
	if c.round%roundsFor(c.listedBytes, listBytes) != 0 {
		brief, err := c.source.metadata(ctx, []string{})
		if err != nil || brief.cluster == c.list.cluster {
			return err
		}
	}
	known, cluster := c.list.topics != nil, c.list.cluster
	c.dropList() // or there would be two
	response, err := c.source.askMetadata(ctx, nil)
	if err == nil {
		image := c.copier.o.Images.Load()
		err = c.setList(response, func(name string) bool {
			return c.copier.selects(name) || image.Topic(name) != nil
		})
	}
	if !known || cluster != c.list.cluster {
		clear(c.configs)
	}
	return err
}

// Request implements kmsg.Requestor for a DescribeConfigs of whole topics. It passes on only those
// that are new, have failed, or whose turn it is.
func (c *catalog) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	due := *request.(*kmsg.DescribeConfigsRequest)
	all := kmsg.NewPtrDescribeConfigsResponse()
	due.Resources = slices.DeleteFunc(slices.Clone(due.Resources), func(r kmsg.DescribeConfigsRequestResource) bool {
		cached := c.configs[r.ResourceName]
		if cached == nil || (c.round+cached.turn)%c.configRounds == 0 {
			return false
		}
		cached.usedIn = c.round
		all.Resources = append(all.Resources, cached.described)
		return true
	})
	if len(due.Resources) == 0 {
		return all, nil
	}
	response, err := due.RequestWith(ctx, c.source.client)
	if err != nil {
		return nil, err
	}
	for _, described := range response.Resources {
		c.remember(described)
	}
	all.Resources = append(all.Resources, response.Resources...)
	return all, nil
}

func (c *catalog) remember(described kmsg.DescribeConfigsResponseResource) {
	name := described.ResourceName
	topic := c.list.topics[name]
	if described.ErrorCode != 0 || topic == nil {
		return
	}
	cached := c.configs[name]
	if cached == nil {
		c.turns++
		cached = &cachedConfig{topicID: topic.TopicID, turn: c.turns}
		c.configs[name] = cached
	}
	alone := kmsg.DescribeConfigsResponse{Version: 1, Resources: []kmsg.DescribeConfigsResponseResource{described}}
	cached.described, cached.usedIn, cached.sizeBytes = described, c.round, len(alone.AppendTo(nil))
	cached.described.Configs = neededEntries(described.Configs)
}
