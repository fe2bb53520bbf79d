package mirror

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"kaas/auth/clientconfig"
	"kaas/codec/offsetgap"
	"kaas/internal/limits"
	"kaas/logstore/checkpoint"
)

const (
	dialTimeout = 5 * time.Second
	// requestTimeout bounds a request to the source or to this cluster. It is long because a fetch
	// of a large batch has to fit.
	requestTimeout = 30 * time.Second
	// metadataTimeout is how long a source may be silent before the status says so.
	metadataTimeout = 10 * time.Second
	// idleTimeout outlasts long throttle times, because each new connection costs a comparison of
	// all last batches.
	idleTimeout = 15 * time.Minute

	// Earlier versions of Metadata create the topics that they name.
	metadataWithoutCreation = 4
	// Later versions of OffsetFetch name topics by id.
	offsetFetchWithNames = 9

	timestampLatest   = -1
	timestampEarliest = -2
)

// connection identifies the newest connection to one broker of the source. No two are equal.
type connection int64

// unusedConnection is one on which nothing was compared.
const unusedConnection connection = -2

var connections atomic.Int64

// source is the client of the other cluster.
type source struct {
	address  string
	file     clientconfig.Config
	seeds    []string
	modified time.Time // of the client file
	memory   responseMemory
	// seedNode is set if the client is only for one broker, which is its seed.
	seedNode *int32

	client    *kgo.Client // set by connect
	intake    *intake     // set by connect
	connected sync.Map    // node id → connection
	throttles throttles
	roundTrip roundTrip
}

func loadSource(path string) (*source, error) {
	s, err := readClientFile(path)
	if err != nil {
		// The messages about client files are worded for the commands.
		text := strings.TrimPrefix(err.Error(), "--command-config: ")
		return nil, errors.New("mirror.source.config: " + strings.ReplaceAll(text, "--command-config", "that file"))
	}
	return s, nil
}

func readClientFile(path string) (*source, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	s := &source{modified: info.ModTime()}
	if s.file, err = clientconfig.Load(path); err != nil {
		return nil, err
	}
	if s.file.Bootstrap == "" {
		return nil, fmt.Errorf("%s has no bootstrap.servers; add the source's address", path)
	}
	if s.seeds, err = s.file.Seeds(s.file.Bootstrap); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := kgo.ValidateOpts(s.options()...); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	s.address = strings.Join(s.seeds, ",")
	return s, nil
}

func (s *source) options() []kgo.Opt {
	least, most := new(kversion.Versions), kversion.Stable()
	least.SetMaxKeyVersion(int16(kmsg.Metadata), metadataWithoutCreation)
	most.SetMaxKeyVersion(int16(kmsg.OffsetFetch), offsetFetchWithNames)
	return append([]kgo.Opt{
		kgo.SeedBrokers(s.seeds...), kgo.ClientID("kaas-mirror"), kgo.WithHooks(s, &s.throttles, &s.roundTrip),
		kgo.MinVersions(least), kgo.MaxVersions(most), kgo.DisableClientMetrics(),
		kgo.BrokerMaxReadBytes(limits.MirrorResponseBytes), kgo.RequestTimeoutOverhead(requestTimeout),
		kgo.RequestRetries(2), kgo.MetadataMinAge(100 * time.Millisecond), kgo.ConnIdleTimeout(idleTimeout),
	}, s.file.Options(dialTimeout)...)
}

// connect makes the client. Responses stop waiting for memory when ctx ends.
func (s *source) connect(ctx context.Context, more ...kgo.Opt) (err error) {
	s.intake = &intake{ctx: ctx, responseMemory: s.memory, byNode: map[int32]*received{}}
	s.client, err = kgo.NewClient(slices.Concat(s.options(), more, []kgo.Opt{kgo.Dialer(s.dial)})...)
	return err
}

func (s *source) broker(node int32) *kgo.Broker {
	if s.seedNode != nil {
		return s.client.SeedBrokers()[0]
	}
	return s.client.Broker(int(node))
}

func (s *source) dial(ctx context.Context, _, address string) (net.Conn, error) {
	conn, err := s.file.Dial(ctx, address, dialTimeout)
	if err != nil {
		return nil, err
	}
	return &meteredConn{Conn: conn, intake: s.intake}, nil
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (s *source) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, conn net.Conn, _ error) {
	node := broker.NodeID
	if s.seedNode != nil {
		node = *s.seedNode
	}
	if metered, ok := conn.(*meteredConn); ok {
		metered.node.Store(node)
	}
	s.connected.Store(node, connection(connections.Add(1)))
}

func (s *source) connectionTo(node int32) connection {
	value, _ := s.connected.Load(node)
	c, _ := value.(connection)
	return c
}

// explain says why a request has got no response, and what to do.
func (s *source) explain(err error) string {
	if errors.Is(err, errResponseTooLarge) {
		return err.Error()
	}
	advice := clientconfig.Advice{
		File:        "mirror.source.config",
		Protocol:    s.file.Protocol,
		Unreachable: "check that the source runs, and bootstrap.servers in mirror.source.config",
	}
	return advice.Explain(err)
}

// explainBroker is explain for a broker that the source's metadata has named.
func (s *source) explainBroker(node int32, err error) trouble {
	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" {
		return waiting("broker %d of the source: %v; check that it runs, and its advertised.listeners", node, dial)
	}
	return waiting("broker %d of the source: %s", node, s.explain(err))
}

// metadata describes the named topics, or all for nil.
func (s *source) metadata(ctx context.Context, topics []string) (sourceMetadata, error) {
	response, err := s.askMetadata(ctx, topics)
	if err != nil {
		return sourceMetadata{}, err
	}
	return indexMetadata(response), nil
}

func (s *source) askMetadata(ctx context.Context, topics []string) (*kmsg.MetadataResponse, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = false
	if topics != nil {
		request.Topics = make([]kmsg.MetadataRequestTopic, len(topics))
	}
	for i := range topics {
		request.Topics[i].Topic = &topics[i]
	}
	ctx, cancel := s.throttles.withTimeout(ctx, metadataTimeout)
	defer cancel()
	var sent kmsg.Request = request
	if topics == nil {
		// If the client knew the type, it would cache a copy of all the source's topics.
		sent = struct{ kmsg.Request }{request}
	}
	received, err := s.client.Request(ctx, sent)
	response, _ := received.(*kmsg.MetadataResponse) // nil after an error
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return response, err
}

// sourceMetadata is a Metadata response by topic and partition.
type sourceMetadata struct {
	cluster string
	// addresses has host:port by node id.
	addresses map[int32]string
	// hasTopics says that at least one of the topics exists.
	hasTopics  bool
	topics     map[string]*kmsg.MetadataResponseTopic
	partitions map[topicPartition]sourcePartition
}

type sourcePartition struct {
	kmsg.MetadataResponseTopicPartition
	topicID [16]byte // zero before Kafka 2.8
}

func indexMetadata(response *kmsg.MetadataResponse) sourceMetadata {
	m := sourceMetadata{
		addresses:  map[int32]string{},
		topics:     map[string]*kmsg.MetadataResponseTopic{},
		partitions: map[topicPartition]sourcePartition{},
	}
	for _, b := range response.Brokers {
		m.addresses[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	if response.ClusterID != nil {
		m.cluster = *response.ClusterID
	}
	for i := range response.Topics {
		if t := response.Topics[i]; t.Topic != nil {
			m.add(&t)
			m.hasTopics = m.hasTopics || t.ErrorCode == 0
		}
	}
	return m
}

func (m sourceMetadata) add(t *kmsg.MetadataResponseTopic) {
	m.topics[*t.Topic] = t
	for _, p := range t.Partitions {
		m.partitions[topicPartition{*t.Topic, p.Partition}] = sourcePartition{p, t.TopicID}
	}
}

type topicPartition struct {
	topic string
	index int32
}

func (p *partition) key() topicPartition { return topicPartition{p.log.Topic, p.log.ID} }

// listedOffset has lost and gaps only with the earliest offset of a source that is kaas.
type listedOffset struct {
	offset int64
	lost   checkpoint.Lost
	gaps   offsetgap.List
}

// listOffsets asks a leader for the earliest or the latest offsets. It leaves out the partitions
// for which the leader has an error.
func (s *source) listOffsets(ctx context.Context, node int32, routes []route, timestamp int64) (map[topicPartition]listedOffset, error) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.TimeoutMillis = int32(requestTimeout.Milliseconds())
	if timestamp == timestampEarliest {
		request.UnknownTags.Set(checkpoint.LostTag, nil)
	}
	topics := map[string]int{}
	for _, r := range routes {
		i, listed := topics[r.log.Topic]
		if !listed {
			i = len(request.Topics)
			topics[r.log.Topic] = i
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: r.log.Topic})
		}
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.CurrentLeaderEpoch, asked.Timestamp = r.log.ID, r.leaderEpoch, timestamp
		if timestamp == timestampEarliest {
			asked.UnknownTags.Set(offsetgap.Tag, nil)
		}
		request.Topics[i].Partitions = append(request.Topics[i].Partitions, asked)
	}
	response, err := request.RequestWith(ctx, s.broker(node))
	if err != nil {
		return nil, err
	}
	offsets := map[topicPartition]listedOffset{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			listed := listedOffset{offset: p.Offset}
			p.UnknownTags.Each(func(tag uint32, content []byte) {
				switch {
				case err != nil:
				case tag == checkpoint.LostTag:
					listed.lost, err = checkpoint.DecodeLost(content)
				case tag == offsetgap.Tag:
					listed.gaps, err = offsetgap.Decode(content)
				}
			})
			if err != nil {
				return nil, fmt.Errorf("the list of what %s-%d has lost: %w", t.Topic, p.Partition, err)
			}
			if p.ErrorCode == 0 && p.Offset >= 0 {
				offsets[topicPartition{t.Topic, p.Partition}] = listed
			}
		}
	}
	return offsets, nil
}

// missingACL words an authorization error of the source.
func missingACL(code *kerr.Error, operation, resource string) string {
	return fmt.Sprintf("the source denies access (%s); allow the login of mirror.source.config "+
		"the operation %s on the %s", code.Message, operation, resource)
}

// describeCode words an error code with the message that came with it, which may be nil.
func describeCode(code int16, message *string) string {
	err := kerr.TypedErrorForCode(code)
	if message != nil && *message != "" {
		return fmt.Sprintf("%s (%s)", strings.TrimRight(*message, ". "), err.Message)
	}
	return err.Message
}
