package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"syscall"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
)

// TopicDeletion says how topics are deleted.
type TopicDeletion struct {
	IfExists bool
	Internal bool // internal topics may be among them
	DryRun   bool
}

// internalTopics has what each of Kafka's internal topics holds.
var internalTopics = map[string]string{
	"__consumer_offsets":  "the offsets of all groups",
	"__transaction_state": "the state of all transactions",
	"__share_group_state": "the state of all share groups",
}

// isInternal also goes by the name, because a broker flags only the internal topics that its release knows.
func isInternal(t kadm.TopicDetail) bool { return t.IsInternal || internalTopics[t.Topic] != "" }

// Check refuses internal topics unless they are allowed.
func (d TopicDeletion) Check(names []string) error {
	for _, name := range names {
		if holds, internal := internalTopics[name]; internal && !d.Internal {
			return fmt.Errorf("nothing was deleted: topic %s is internal and holds %s; add --internal to delete it", name, holds)
		}
	}
	return nil
}

// Contents says what is lost with these topics.
func Contents(names []string) string {
	contents := "all records"
	for _, name := range distinct(names) {
		if holds, internal := internalTopics[name]; internal {
			contents += " and " + holds
		}
	}
	return contents
}

// DeleteTopics deletes topics by their exact names.
func (s *Session) DeleteTopics(ctx context.Context, names []string, d TopicDeletion) error {
	var responses kadm.DeleteTopicResponses
	var err error
	result := "deleted"
	if d.DryRun {
		result = "would be deleted"
		if responses, err = s.validateDeletion(ctx, distinct(names)); err != nil {
			return fmt.Errorf("nothing was deleted: %w", err)
		}
	} else {
		responses, err = s.admin.DeleteTopics(ctx, distinct(names)...)
	}
	return s.changeEach("topic", names, func(name string) (string, error) {
		r, found := responses[name]
		if d.IfExists && errors.Is(r.Err, kerr.UnknownTopicOrPartition) {
			return "unchanged", nil
		}
		return result, failure("topic", name, cmp.Or(r.Err, err, answered(found)), r.ErrMessage)
	})
}

// validateDeletionRequest is kaas's DeleteTopics v7 with validate_only: v6 with a boolean before the
// tagged fields. Its version is fixed, because any lower one would delete the topics.
type validateDeletionRequest struct{ v6 kmsg.DeleteTopicsRequest }

const validateDeletionVersion = 7

func (*validateDeletionRequest) Key() int16            { return kmsg.DeleteTopics.Int16() }
func (*validateDeletionRequest) MaxVersion() int16     { return validateDeletionVersion }
func (*validateDeletionRequest) GetVersion() int16     { return validateDeletionVersion }
func (*validateDeletionRequest) SetVersion(int16)      {}
func (*validateDeletionRequest) IsFlexible() bool      { return true }
func (*validateDeletionRequest) ReadFrom([]byte) error { return errors.ErrUnsupported }

func (r *validateDeletionRequest) ResponseKind() kmsg.Response { return r.v6.ResponseKind() }

// AppendTo writes a body that is malformed as v6: the boolean reads as one tagged field, which is cut off.
func (r *validateDeletionRequest) AppendTo(dst []byte) []byte {
	dst = r.v6.AppendTo(dst)
	if dst == nil { // a name is too long, which the client reports
		return nil
	}
	return slices.Insert(dst, len(dst)-1, 1)
}

var errNoDryRun = errors.New("the broker does not support --dry-run; Apache Kafka and earlier releases of kaas do not")

// validateDeletion asks one broker whether it would delete the topics. A broker that does not know v7
// closes the connection.
func (s *Session) validateDeletion(ctx context.Context, names []string) (kadm.DeleteTopicResponses, error) {
	cluster, err := s.admin.BrokerMetadata(ctx)
	if err != nil || len(cluster.Brokers) == 0 {
		return nil, cmp.Or(err, errors.New("the cluster lists no broker"))
	}
	id := cluster.Brokers[0].NodeID
	if slices.Contains(cluster.Brokers.NodeIDs(), cluster.Controller) {
		id = cluster.Controller
	}
	if err := s.checkMeaningOfV7(ctx, id); err != nil {
		return nil, err
	}
	request := &validateDeletionRequest{kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: int32(min(s.Timeout.Milliseconds(), 1<<30))}}
	for _, name := range names {
		request.v6.Topics = append(request.v6.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	response, err := s.client.Broker(int(id)).Request(ctx, request)
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || isA[*kgo.ErrFirstReadEOF](err) {
		return nil, fmt.Errorf("broker %d closed the connection, so %w", id, errNoDryRun)
	} else if err != nil {
		return nil, err
	}
	responses := kadm.DeleteTopicResponses{}
	for _, t := range response.(*kmsg.DeleteTopicsResponse).Topics {
		if t.Topic != nil {
			responses[*t.Topic] = kadm.DeleteTopicResponse{Err: kerr.ErrorForCode(t.ErrorCode), ErrMessage: *cmp.Or(t.ErrorMessage, new(""))}
		}
	}
	return responses, nil
}

// checkMeaningOfV7 refuses a broker that advertises v7, which may then mean something else, unless it
// has a configuration key that only kaas has.
func (s *Session) checkMeaningOfV7(ctx context.Context, id int32) error {
	broker := s.client.Broker(int(id))
	hello := kmsg.NewPtrApiVersionsRequest()
	hello.ClientSoftwareName, hello.ClientSoftwareVersion = codec.CommandsClientName, "1"
	versions, err := hello.RequestWith(ctx, broker)
	if err != nil {
		return err
	} else if err := kerr.ErrorForCode(versions.ErrorCode); err != nil {
		return err
	}
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.DeleteTopics.Int16() && k.MaxVersion >= validateDeletionVersion
	}) {
		return nil
	}
	const ownKey = "delete.topic.policy"
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id)), ConfigNames: []string{ownKey}}}
	described, err := request.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	for _, r := range described.Resources {
		if err := codeFailure("configs of broker", r.ResourceName, r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
		if slices.ContainsFunc(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return c.Name == ownKey }) {
			return nil
		}
	}
	return errNoDryRun
}
