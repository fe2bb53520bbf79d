package driver

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Router asks the brokers of a cluster, one request at a time. It retries after a few milliseconds, so
// a pause that it sees is the cluster's and not a client's backoff.
type Router struct {
	// callers are indexed by node id. That of a forgotten broker is nil.
	callers []*Caller
	batch   []byte
}

// retryPause is the wait before a Router asks again.
const retryPause = 2 * time.Millisecond

// NewRouter connects to brokers whose node ids are the indexes of their addresses.
func NewRouter(addresses []string) (*Router, error) {
	r := &Router{}
	r.batch, _ = MakeBatch(rand.New(rand.NewPCG(1, 2)), 200, 100)
	for _, address := range addresses {
		caller, err := Dial(address)
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		r.callers = append(r.callers, caller)
	}
	return r, nil
}

// BatchLen is the size of the batch that Produce sends.
func (r *Router) BatchLen() int { return len(r.batch) }

// Forget closes the connection to a broker, which is not asked again.
func (r *Router) Forget(node int32) (err error) {
	if r.callers[node] != nil {
		err, r.callers[node] = r.callers[node].Close(), nil
	}
	return err
}

// Close ends all connections.
func (r *Router) Close() (err error) {
	for node := range r.callers {
		err = errors.Join(err, r.Forget(int32(node)))
	}
	return err
}

func (r *Router) askAny(request kmsg.Request) (kmsg.Response, error) {
	return r.callers[slices.IndexFunc(r.callers, func(c *Caller) bool { return c != nil })].Ask(request, 0)
}

// retry calls try until it is done or fails, for at most Patience.
func retry(what string, try func() (done bool, err error)) error {
	for deadline := time.Now().Add(Patience); time.Now().Before(deadline); time.Sleep(retryPause) {
		if done, err := try(); done || err != nil {
			return err
		}
	}
	return fmt.Errorf("%s: not within %v", what, Patience)
}

// Controller returns the node that DescribeQuorum names.
func (r *Router) Controller() (int32, error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	answer, err := r.askAny(request)
	if err != nil {
		return 0, err
	}
	response := answer.(*kmsg.DescribeQuorumResponse)
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 || response.Topics[0].Partitions[0].LeaderID < 0 {
		return 0, fmt.Errorf("DescribeQuorum names no controller: %+v", response)
	}
	return response.Topics[0].Partitions[0].LeaderID, nil
}

// Leaders returns the leader of each partition of a topic, or -1. It is empty for an unknown topic.
func (r *Router) Leaders(topic string) ([]int32, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Version, request.Topics = 7, []kmsg.MetadataRequestTopic{{Topic: &topic}}
	answer, err := r.askAny(request)
	if err != nil {
		return nil, err
	}
	partitions := answer.(*kmsg.MetadataResponse).Topics[0].Partitions
	leaders := make([]int32, len(partitions))
	for _, p := range partitions {
		leaders[p.Partition] = p.Leader
	}
	return leaders, nil
}

// AwaitLeaders returns when the topic exists and its leaders are as wanted.
func (r *Router) AwaitLeaders(topic string, wanted func(leader int32) bool) error {
	return retry("the leaders of "+topic, func() (bool, error) {
		leaders, err := r.Leaders(topic)
		time.Sleep(time.Duration(len(leaders)) * 5 * time.Microsecond) // a large response costs the broker CPU
		return len(leaders) > 0 && !slices.ContainsFunc(leaders, func(leader int32) bool { return !wanted(leader) }), err
	})
}

// CreateTopic creates a topic without retention and waits for its leaders.
func (r *Router) CreateTopic(topic string, partitions int) error {
	if err := r.create(kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: int32(partitions)}); err != nil {
		return err
	}
	return r.AwaitLeaders(topic, func(leader int32) bool { return leader >= 0 })
}

// CreateTopicOn is CreateTopic with the same replicas for each partition. It waits until the first one serves them.
func (r *Router) CreateTopicOn(topic string, partitions int, replicas []int32) error {
	wanted := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1}
	for p := range int32(partitions) {
		wanted.ReplicaAssignment = append(wanted.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}
	if err := r.create(wanted); err != nil {
		return err
	}
	return retry("the leader serves "+topic, func() (bool, error) { return r.serves(replicas[0], topic, partitions) })
}

func (r *Router) create(topic kmsg.CreateTopicsRequestTopic) error {
	topic.ReplicationFactor, topic.Configs = -1, []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: kmsg.StringPtr("-1")}}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Version, request.Topics = 4, []kmsg.CreateTopicsRequestTopic{topic}
	answer, err := r.askAny(request)
	if err == nil {
		err = kerr.ErrorForCode(answer.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("create topic %s: %w", topic.Topic, err)
	}
	return nil
}

// Reassign moves all partitions of a topic to a node and waits until it leads them.
func (r *Router) Reassign(topic string, partitions int, node int32) error {
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topic}}
	for p := range int32(partitions) {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p, Replicas: []int32{node}})
	}
	answer, err := r.askAny(request)
	if err != nil {
		return err
	}
	response := answer.(*kmsg.AlterPartitionAssignmentsResponse)
	code := response.ErrorCode
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			code = max(code, p.ErrorCode)
		}
	}
	if code != 0 {
		return fmt.Errorf("reassign %s to node %d: %w", topic, node, kerr.ErrorForCode(code))
	}
	if err := r.AwaitLeaders(topic, func(leader int32) bool { return leader == node }); err != nil {
		return err
	}
	return retry("the new leader serves "+topic, func() (bool, error) { return r.serves(node, topic, partitions) })
}

// serves reports whether a node answers ListOffsets for all partitions.
func (r *Router) serves(node int32, topic string, partitions int) (bool, error) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.Version, request.Topics = 1, []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	for p := range int32(partitions) {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, Timestamp: -1})
	}
	answer, err := r.callers[node].Ask(request, 0)
	if err != nil {
		return false, err
	}
	failed := func(p kmsg.ListOffsetsResponseTopicPartition) bool { return p.ErrorCode != 0 }
	return !slices.ContainsFunc(answer.(*kmsg.ListOffsetsResponse).Topics[0].Partitions, failed), nil
}

// Produce returns when each of the partitions has acknowledged a small batch with acks=all. acknowledged,
// if set, is called after each response that has acknowledged any.
func (r *Router) Produce(topic string, partitions []int32, acknowledged func()) error {
	return retry("produce to "+topic, func() (bool, error) {
		leaders, err := r.Leaders(topic)
		if err != nil || len(leaders) == 0 {
			return false, err
		}
		byLeader := map[int32][]int32{}
		for _, p := range partitions {
			byLeader[leaders[p]] = append(byLeader[leaders[p]], p)
		}
		partitions = nil
		for leader, led := range byLeader {
			left := led
			if leader >= 0 && r.callers[leader] != nil {
				if left, err = r.produceTo(leader, topic, led); err != nil {
					return false, err
				}
			}
			if partitions = append(partitions, left...); len(left) < len(led) && acknowledged != nil {
				acknowledged()
			}
		}
		time.Sleep(time.Duration(len(partitions)) * 10 * time.Microsecond) // as in AwaitLeaders
		return len(partitions) == 0, nil
	})
}

// produceTo sends one request with acks=all and returns the partitions that have a retriable error.
func (r *Router) produceTo(node int32, topic string, partitions []int32) (left []int32, err error) {
	request := kmsg.NewPtrProduceRequest()
	request.Version, request.Acks, request.TimeoutMillis, request.Topics = 8, -1, 30_000, []kmsg.ProduceRequestTopic{{Topic: topic}}
	for _, p := range partitions {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: r.batch})
	}
	answer, err := r.callers[node].Ask(request, 0)
	if err != nil {
		return nil, err
	}
	for _, p := range answer.(*kmsg.ProduceResponse).Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); kerr.IsRetriable(err) {
			left = append(left, p.Partition)
		} else if err != nil {
			return nil, fmt.Errorf("produce to %s-%d: %w", topic, p.Partition, err)
		}
	}
	return left, nil
}
