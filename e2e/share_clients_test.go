//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/workqueue"
	"kaas/internal/testkit/testutil"
)

// quickShareGroups give a member its assignment soon, and allow a short lock.
var quickShareGroups = []string{
	"group.share.min.heartbeat.interval.ms=200", "group.share.heartbeat.interval.ms=200", "group.share.assignment.interval.ms=0",
	"group.share.min.record.lock.duration.ms=1000", "share.coordinator.state.topic.num.partitions=2", "offsets.topic.num.partitions=2",
	"transaction.state.log.num.partitions=1",
}

const (
	shareDeliveryLimit = 3
	shareRenewLock     = 5 * time.Second
	sharePollLimit     = 3
)

// shareJob is the work of one share consumer. Its group has the name of its topic.
type shareJob struct {
	Topic      string            `json:"topic"`
	Properties map[string]string `json:"properties"`
	Explicit   bool              `json:"explicit"`
	Deliveries int               `json:"deliveries"` // after which the consumer ends
	RenewMs    int64             `json:"renewMs"`    // for how long it renews a record

	login         clientLogin
	keys          string // of one batch: accept, release (once), reject, poison (always released) or renew
	valueBytes    int
	acquireMode   string // with sharePollLimit
	readCommitted bool
	denied        bool     // the user may read the topic, but not the group
	want          []string // "offset count value" of each delivery
}

type shareOutcome struct {
	Deliveries  []string
	LargestPoll int
	Error       string
}

// TestShareConsumers runs the share consumers of three clients, with no more rights than Read on topic and group.
func TestShareConsumers(t *testing.T) {
	t.Parallel()
	s := startSecureBroker(t, quickShareGroups...)
	anonymous := s.login("PLAINTEXT", credentials{User: "ANONYMOUS"})
	secure := s.login("SASL_SSL", credentials{Mechanism: "SCRAM-SHA-512", User: "scram512", Password: "scram512-secret"})
	plain, mixed := strings.Repeat("accept ", 10), "accept release reject accept poison release accept reject"
	jobs := map[string]shareJob{
		"implicit":        {login: anonymous, keys: plain},
		"explicit":        {login: anonymous, keys: mixed, Explicit: true},
		"tls":             {login: secure, keys: mixed, Explicit: true, valueBytes: 40_000},
		"read-committed":  {login: anonymous, keys: "accept accept", readCommitted: true},
		"denied":          {login: secure, keys: "accept", denied: true},
		"batch-optimized": {login: anonymous, keys: plain, acquireMode: "batch_optimized"},
		"record-limit":    {login: anonymous, keys: plain, acquireMode: "record_limit"},
		"renew":           {login: anonymous, keys: "accept renew accept", Explicit: true, RenewMs: (shareRenewLock + time.Second).Milliseconds()},
	}
	for _, client := range []struct {
		name    string
		run     func(*secureBroker, *testing.T, []*shareJob) map[string]shareOutcome
		without []string
	}{
		{"java", (*secureBroker).shareWithJava, nil},
		{"franz-go", (*secureBroker).shareWithFranz, nil},
		{"confluent-kafka", (*secureBroker).shareWithConfluent, []string{"batch-optimized", "record-limit", "renew"}}, // it has no way to ask for these
	} {
		t.Run(client.name, func(t *testing.T) {
			t.Parallel()
			var own []*shareJob
			for name, job := range jobs {
				if job.Topic = client.name + "-" + name; !slices.Contains(client.without, name) {
					s.prepareShareJob(t, &job)
					own = append(own, &job)
				}
			}
			outcomes := client.run(s, t, own)
			for _, job := range own {
				s.checkShareJob(t, job, outcomes[job.Topic])
			}
		})
	}
	if targetIsKafka() {
		return // it leaves the records of a throttled fetch out of the response, and keeps them locked
	}
	t.Run("quota", func(t *testing.T) {
		t.Parallel()
		s.shareUnderQuota(t)
	})
}

// setGroupConfigs returns when the broker shows the values.
func setGroupConfigs(t *testing.T, client *kgo.Client, group string, values map[string]string) {
	t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for key, value := range values {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	altered, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(testContext(t), client)
	must(t, err)
	must(t, kerr.ErrorForCode(altered.Resources[0].ErrorCode))
	eventually(t, time.Minute, func() error {
		described, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: resource.ResourceType, ResourceName: group, ConfigNames: slices.Collect(maps.Keys(values))}}}).RequestWith(testContext(t), client)
		must(t, err)
		shown := map[string]string{}
		for _, config := range described.Resources[0].Configs {
			shown[config.Name] = *config.Value
		}
		if !maps.Equal(shown, values) {
			return fmt.Errorf("%s has %v", group, shown)
		}
		return nil
	})
}

func (s *secureBroker) adminClient(t *testing.T, options ...kgo.Opt) *kgo.Client {
	return s.connect(t, s.login("SASL_PLAINTEXT", credentials{Mechanism: "PLAIN", User: "admin", Password: "admin-secret"}), options...)
}

func (s *secureBroker) prepareShareJob(t *testing.T, job *shareJob) {
	rights := kadm.NewACLs().Allow("User:" + job.login.User).AllowHosts("*").Topics(job.Topic).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	if !job.denied {
		rights.Groups(job.Topic)
	}
	acls, err := s.superUser.CreateACLs(testContext(t), rights)
	must(t, err)
	for _, acl := range acls {
		must(t, acl.Err)
	}
	_, err = s.superUser.CreateTopic(testContext(t), 1, 1, nil, job.Topic)
	must(t, err)
	configs := map[string]string{"share.auto.offset.reset": "earliest", "share.delivery.count.limit": fmt.Sprint(shareDeliveryLimit)}
	if job.RenewMs > 0 {
		configs["share.record.lock.duration.ms"] = fmt.Sprint(shareRenewLock.Milliseconds())
	}
	if job.readCommitted {
		configs["share.isolation.level"] = "read_committed"
		producer := s.adminClient(t, kgo.ManualFlushing(), kgo.TransactionalID(job.Topic))
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort, kgo.TryAbort, kgo.TryCommit} {
			must(t, producer.BeginTransaction())
			if deliveries := job.produce(t, producer); end == kgo.TryCommit {
				job.want = append(job.want, deliveries...)
			}
			must(t, producer.EndTransaction(testContext(t), end))
		}
	}
	client := s.adminClient(t, kgo.ManualFlushing())
	setGroupConfigs(t, client, job.Topic, configs)
	job.want = append(job.want, job.produce(t, client)...)
	job.Deliveries = len(job.want)
	job.Properties = map[string]string{"group.id": job.Topic, "share.acknowledgement.mode": map[bool]string{false: "implicit", true: "explicit"}[job.Explicit]}
}

// produce writes the job's records, and returns the deliveries that they cause.
func (job *shareJob) produce(t *testing.T, client *kgo.Client) (deliveries []string) {
	var records []*kgo.Record
	promise := kgo.AbortingFirstErrPromise(client)
	source := testutil.Source(t)
	for key := range strings.FieldsSeq(job.keys) {
		value := make([]byte, max(job.valueBytes, 20))
		_, _ = source.Read(value) // it never fails
		records = append(records, &kgo.Record{Topic: job.Topic, Key: []byte(key), Value: []byte(base64URL(value)[:len(value)])})
		client.Produce(testContext(t), records[len(records)-1], promise.Promise())
	}
	must(t, client.Flush(testContext(t)))
	must(t, promise.Err())
	for _, record := range records {
		for count := range max(1, map[string]int{"release": 2, "poison": shareDeliveryLimit}[string(record.Key)]) {
			deliveries = append(deliveries, fmt.Sprint(record.Offset, count+1, " ", string(record.Value)))
		}
	}
	return deliveries
}

func (s *secureBroker) checkShareJob(t *testing.T, job *shareJob, got shareOutcome) {
	if job.denied {
		if len(got.Deliveries) > 0 || !regexp.MustCompile(`(?i)group.?authorization`).MatchString(got.Error) {
			t.Errorf("%s: got %+v, want GROUP_AUTHORIZATION_FAILED", job.Topic, got)
		}
		return
	}
	slices.Sort(got.Deliveries)
	slices.Sort(job.want)
	if got.Error != "" || !slices.Equal(got.Deliveries, job.want) {
		t.Errorf("%s: %s\n got %.30q\nwant %.30q", job.Topic, got.Error, got.Deliveries, job.want)
		return
	}
	if want, limited := map[string]int{"batch_optimized": len(job.want), "record_limit": sharePollLimit}[job.acquireMode]; limited && got.LargestPoll != want {
		t.Errorf("%s: the largest poll had %d records, want %d", job.Topic, got.LargestPoll, want)
	}
	client := s.adminClient(t)
	eventually(t, 30*time.Second, func() error { return workqueue.Drained(testContext(t), client, job.Topic, job.Topic, 1) })
}

func runShareProgram(t *testing.T, jobs []*shareJob, command ...string) (outcomes map[string]shareOutcome) {
	input, err := json.Marshal(jobs)
	must(t, err)
	must(t, json.Unmarshal([]byte(run(t, input, command[0], command[1:]...)), &outcomes))
	return outcomes
}

func (s *secureBroker) shareWithJava(t *testing.T, jobs []*shareJob) map[string]shareOutcome {
	for _, job := range jobs {
		maps.Copy(job.Properties, javaProperties(t, job.login))
		if job.acquireMode != "" {
			job.Properties["share.acquire.mode"], job.Properties["max.poll.records"] = job.acquireMode, fmt.Sprint(sharePollLimit)
		}
	}
	return runShareProgram(t, jobs, javaCommand(t, javaClassPath(t), "-Xmx256m", "ShareClients").Args...)
}

func (s *secureBroker) shareWithConfluent(t *testing.T, jobs []*shareJob) map[string]shareOutcome {
	for _, job := range jobs {
		maps.Copy(job.Properties, librdkafkaProperties(job.login))
	}
	return runShareProgram(t, jobs, installedClients(t)+"/venv/bin/python", fromRoot(t, "e2e/clients/confluent_share.py"))
}

func (s *secureBroker) shareWithFranz(t *testing.T, jobs []*shareJob) map[string]shareOutcome {
	outcomes := make([]shareOutcome, len(jobs))
	var running sync.WaitGroup
	for i, job := range jobs {
		running.Go(func() { outcomes[i] = s.franzShareJob(t, job) })
	}
	running.Wait()
	byTopic := map[string]shareOutcome{}
	for i, job := range jobs {
		byTopic[job.Topic] = outcomes[i]
	}
	return byTopic
}

func (s *secureBroker) franzShareJob(t *testing.T, job *shareJob, options ...kgo.Opt) (outcome shareOutcome) {
	ctx, fail := context.WithCancelCause(testContext(t))
	defer fail(nil)
	defer time.AfterFunc(time.Minute, func() { fail(errors.New("timed out")) }).Stop()
	options = append(options, kgo.ShareGroup(job.Topic), kgo.ConsumeTopics(job.Topic), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				fail(results.Error())
			}
		}))
	if job.acquireMode != "" {
		options = append(options, kgo.ShareMaxRecords(sharePollLimit))
	}
	if job.acquireMode == "record_limit" {
		options = append(options, kgo.ShareMaxRecordsStrict())
	}
	client := s.connect(t, job.login, options...)
	defer client.Close()
	for len(outcome.Deliveries) < job.Deliveries && ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			fail(err)
		}
		outcome.LargestPoll = max(outcome.LargestPoll, fetches.NumRecords())
		var renewed []*kgo.Record
		for record := range fetches.RecordsAll() {
			outcome.Deliveries = append(outcome.Deliveries, fmt.Sprint(record.Offset, record.DeliveryCount(), " ", string(record.Value)))
			switch key := string(record.Key); {
			case key == "poison", key == "release" && record.DeliveryCount() == 1:
				record.Ack(kgo.AckRelease)
			case key == "reject":
				record.Ack(kgo.AckReject)
			case key == "renew":
				renewed = append(renewed, record)
			case job.Explicit:
				record.Ack(kgo.AckAccept)
			}
		}
		for since := time.Now(); len(renewed) > 0 && time.Since(since).Milliseconds() < job.RenewMs && ctx.Err() == nil; {
			time.Sleep(100 * time.Millisecond) // the work that takes longer than the lock
			client.MarkAcks(kgo.AckRenew, renewed...)
			_ = client.FlushAcks(ctx) // it fails only with ctx
		}
	}
	client.MarkAcks(kgo.AckAccept)
	if err := errors.Join(client.FlushAcks(ctx), context.Cause(ctx)); err != nil {
		outcome.Error = err.Error()
	}
	return outcome
}

type shareThrottles struct{ atomic.Int32 }

func (n *shareThrottles) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) { n.Add(1) }

// shareUnderQuota reads what the quota allows in 8 s. In one response, its throttle would cost franz-go the session.
func (s *secureBroker) shareUnderQuota(t *testing.T) {
	job := &shareJob{Topic: "quota", keys: "accept accept", valueBytes: 20_000,
		login: s.login("SASL_SSL", credentials{Mechanism: "SCRAM-SHA-256", User: "scram256", Password: "scram256-secret"})}
	altered, err := s.superUser.AlterClientQuotas(testContext(t), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &job.login.User}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 45_000}}}})
	must(t, err)
	must(t, altered[0].Err)
	s.prepareShareJob(t, job)
	for producer := s.adminClient(t, kgo.ManualFlushing()); job.Deliveries < 18; job.Deliveries = len(job.want) {
		job.want = append(job.want, job.produce(t, producer)...)
	}
	var throttles shareThrottles
	s.checkShareJob(t, job, s.franzShareJob(t, job, kgo.WithHooks(&throttles)))
	if throttles.Load() == 0 {
		t.Error("the consumer was not throttled")
	}
}
