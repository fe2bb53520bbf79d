package coordinators

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/obs"
)

const (
	// streamsTopicCreations is how many batches of internal topics are being created at once. Each
	// occupies an admin worker. Other groups try again with a later heartbeat.
	streamsTopicCreations = 4
	// streamsTopicAttempts is how many recent attempts to create internal topics are remembered, one
	// for each group and principal. A forgotten one is retried early.
	streamsTopicAttempts = 1_000
	// streamsTopicCreationMs is how long one attempt waits for its topics, which is the default of
	// request.timeout.ms that Kafka uses for it.
	streamsTopicCreationMs = 30_000
	// streamsRefusalBytes is the maximum length of one topic's reason in a heartbeat's status. The
	// reason can quote a config value of the client.
	streamsRefusalBytes = 1_000
)

// checkTopologyTopics returns the error of a heartbeat whose topology names a topic that is internal
// to the broker, has an invalid name or is hidden from the client. t may be nil.
func (c *Coordinators) checkTopologyTopics(r *codec.Request, t *kmsg.StreamsGroupHeartbeatRequestTopology) (code int16, message string) {
	if t == nil {
		return 0, ""
	}
	var names []string
	for _, s := range t.Subtopologies {
		names = append(append(names, s.SourceTopics...), s.RepartitionSinkTopics...)
		for _, topic := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			names = append(names, topic.Topic)
		}
		if len(names) > limits.TopologyEntries {
			return kerr.StreamsInvalidTopology.Code, fmt.Sprintf("The topology lists more than %d topics. Split the application.", limits.TopologyEntries)
		}
	}
	for _, name := range names {
		if meta.IsInternalTopicName(name) {
			return kerr.StreamsInvalidTopology.Code, "A topology must not use the broker's internal topic " + name + "."
		}
		if err := meta.ValidateTopicName(name); err != nil {
			return kerr.StreamsInvalidTopology.Code, err.Error()
		}
	}
	for _, name := range names {
		if !c.allowed(r, auth.OperationDescribe, auth.ResourceTopic, name) {
			return kerr.TopicAuthorizationFailed.Code, "not authorised to describe " + name
		}
	}
	return 0, ""
}

// missingInternalTopics is the code of the status that tells why topics were not created.
const missingInternalTopics = 3

// topicAttempts are the running and the recently refused attempts to create the internal topics of
// streams groups. The zero value is ready for use.
type topicAttempts struct {
	refusals obs.Limited

	mu sync.Mutex
	// +checklocks:mu
	latest map[attemptKey]topicAttempt
	// +checklocks:mu
	running int
}

// attemptKey has the principal, so that a member without rights does not hold up the others.
type attemptKey struct{ group, principal string }

type topicAttempt struct {
	running bool
	// reason is shown, and no attempt starts before retryAt, as long as refusedTopic is missing.
	refusedTopic, reason string
	retryAt              time.Time
}

// createInternalTopics has the missing topics of a group created by a CreateTopics request in the
// name of the heartbeat's client, and does not wait for it. The reason of the last refusal is added
// to the response's status. As in Kafka, the next attempt comes two heartbeat intervals later.
// missing is sorted by name.
func (c *Coordinators) createInternalTopics(r *codec.Request, groupID string, missing []kmsg.TopicInfo, response *kmsg.StreamsGroupHeartbeatResponse) {
	if len(missing) == 0 {
		return
	}
	key := attemptKey{groupID, r.Session.Principal}
	if c.topicAttempts.begin(key, missing, c.clock()) {
		c.attemptTopics(r, key, missing, 2*clock.FromMillis(response.HeartbeatIntervalMillis))
	}
	if reason := c.topicAttempts.reason(key); reason != "" {
		for i := range response.Status {
			if response.Status[i].StatusCode == missingInternalTopics {
				response.Status[i].StatusDetail += "; " + reason
			}
		}
	}
}

func (c *Coordinators) attemptTopics(r *codec.Request, key attemptKey, missing []kmsg.TopicInfo, backoff time.Duration) {
	end := func(refusedTopic, reason string) {
		if reason != "" {
			c.topicAttempts.refusals.Warn(c.logger, "internal topics of a streams group were not created", "group", key.group, "principal", key.principal, "reason", reason)
		}
		c.topicAttempts.end(key, topicAttempt{refusedTopic: refusedTopic, reason: reason, retryAt: c.clock().Add(backoff)})
	}
	// The response has waited for a commit, so an earlier attempt may have finished since.
	request := creationRequest(c.images.Load(), missing)
	if len(request.Topics) == 0 {
		end("", "")
		return
	}
	if denied := c.deniedCreations(r, request); len(denied) > 0 { // Kafka then creates none of them
		end(denied[0], "Unauthorized to CREATE on topics "+firstFew(denied)+".")
		return
	}
	c.createTopicsAs(r, request, func(response *kmsg.CreateTopicsResponse, err error) {
		if err != nil {
			end(request.Topics[0].Topic, "Creation failed: "+err.Error()+".")
			return
		}
		end(creationRefusal(response))
	})
}

func creationRequest(image *meta.Image, missing []kmsg.TopicInfo) *kmsg.CreateTopicsRequest {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.TimeoutMillis = streamsTopicCreationMs
	for _, info := range missing {
		if image.Topic(info.Topic) != nil {
			continue
		}
		topic := kmsg.CreateTopicsRequestTopic{Topic: info.Topic, NumPartitions: info.NumPartitions, ReplicationFactor: info.ReplicationFactor}
		topic.ReplicationFactor = cmp.Or(topic.ReplicationFactor, -1)
		for _, config := range info.Configs {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config.Key, Value: &config.Value})
		}
		request.Topics = append(request.Topics, topic)
	}
	return request
}

func (c *Coordinators) deniedCreations(r *codec.Request, request *kmsg.CreateTopicsRequest) (denied []string) {
	if c.visible(r, auth.OperationCreate, auth.ResourceCluster, auth.ClusterName) {
		return nil
	}
	for _, topic := range request.Topics {
		if !c.allowed(r, auth.OperationCreate, auth.ResourceTopic, topic.Topic) {
			denied = append(denied, topic.Topic)
		}
	}
	return denied
}

// creationRefusal returns empty strings if all topics were created.
func creationRefusal(response *kmsg.CreateTopicsResponse) (firstTopic, reason string) {
	var reasons []string
	for _, topic := range response.Topics {
		if topic.ErrorCode == 0 {
			continue
		}
		firstTopic = cmp.Or(firstTopic, topic.Topic)
		why := kerr.TypedErrorForCode(topic.ErrorCode).Message
		if message := topic.ErrorMessage; message != nil {
			why += ": " + strings.ToValidUTF8((*message)[:min(len(*message), streamsRefusalBytes)], "")
		}
		reasons = append(reasons, topic.Topic+" ("+why+")")
	}
	if len(reasons) == 0 {
		return "", ""
	}
	return firstTopic, "Creation failed: " + firstFew(reasons) + "."
}

func firstFew(items []string) string {
	const shown = 3
	if len(items) <= shown {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:shown], ", "), len(items)-shown)
}

// begin reports whether an attempt is due. The caller must then call end.
func (a *topicAttempts) begin(key attemptKey, missing []kmsg.TopicInfo, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	last := a.latest[key]
	if last.running {
		return false
	}
	if _, applies := slices.BinarySearchFunc(missing, last.refusedTopic, func(t kmsg.TopicInfo, name string) int { return strings.Compare(t.Topic, name) }); !applies {
		delete(a.latest, key)
		last = topicAttempt{}
	}
	if now.Before(last.retryAt) || a.running >= streamsTopicCreations {
		return false
	}
	if a.latest == nil {
		a.latest = map[attemptKey]topicAttempt{}
	}
	last.running = true // its reason is shown until there is a new one
	a.latest[key] = last
	a.running++
	for other, attempt := range a.latest {
		if len(a.latest) <= streamsTopicAttempts {
			break
		}
		if !attempt.running {
			delete(a.latest, other)
		}
	}
	return true
}

func (a *topicAttempts) end(key attemptKey, result topicAttempt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running--
	if a.latest[key] = result; result.reason == "" {
		delete(a.latest, key)
	}
}

func (a *topicAttempts) reason(key attemptKey) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.latest[key].reason
}
