//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// TestPipelinedAsOneByOne runs each random script twice, on names of its own. The answers must not
// depend on whether the client waits for them. A script ends with reads of all its state.
func TestPipelinedAsOneByOne(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"group.consumer.assignment.interval.ms=0",
		"auto.create.topics.enable=false", "admin.compatibility=kafka", "super.users=User:ANONYMOUS",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	awaitInternalTopics(t, b)
	for _, seed := range testutil.Seeds(t, testutil.Size(3, 40)) {
		want := runOrderScript(t, b, seed, false)
		got := runOrderScript(t, b, seed, true)
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("seed %d, request %d, after\n%s\none by one: %s\nat once:    %s",
					seed, i, strings.Join(want[max(i-6, 0):i], "\n"), want[i], got[i])
			}
		}
	}
}

// A change is answered without its effect while the operator is away. The next request must wait.
func TestSlowOperatorKeepsTheOrder(t *testing.T) {
	if !clusterMode() {
		t.Skip("make kubernetes-admin runs it")
	}
	t.Parallel()
	b := startBroker(t, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
	b.CreateTopic(t, "slow", 1, nil)
	conn, err := net.Dial("tcp", b.Address)
	must(t, err)
	defer conn.Close()
	s := &orderScript{random: testutil.Rand(t), topic: "slow"}
	s.set(kmsg.ConfigResourceTypeTopic, s.topic, "max.message.bytes", "1")
	s.produce()
	alter, produce := s.requests[0], s.requests[1]

	must(t, b.Cluster.Operator.Signal(syscall.SIGSTOP))
	altered := exchange(t, conn, alter).(*kmsg.IncrementalAlterConfigsResponse)
	must(t, kerr.ErrorForCode(altered.Resources[0].ErrorCode))
	must(t, write(conn, produce))
	if end := endOffsets(t, b, s.topic)[0]; end != 0 { // another connection does not wait
		t.Errorf("the log ends at %d", end)
	}
	must(t, b.Cluster.Operator.Signal(syscall.SIGCONT))
	produced := receive(t, conn, produce).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if produced.ErrorCode != kerr.MessageTooLarge.Code {
		t.Errorf("the Produce did not meet the new limit: %+v", produced)
	}
}

// runOrderScript returns a line for each answer.
func runOrderScript(t *testing.T, b *harness.Broker, seed uint64, atOnce bool) []string {
	conn, err := net.Dial("tcp", b.Address)
	must(t, err)
	defer conn.Close()
	prefix := fmt.Sprintf("%d-%t-", seed, atOnce)
	script := newOrderScript(seed, prefix, awaitOrderCoordinators(t, conn, prefix))
	var answers []kmsg.Response
	if atOnce {
		answers = exchangeAtOnce(t, conn, script.requests)
	} else {
		for _, request := range script.requests {
			answers = append(answers, exchange(t, conn, request))
			time.Sleep(2 * time.Millisecond) // so that an effect that trails its answer shows
		}
	}
	var lines []string
	for _, answer := range answers {
		lines = append(lines, strings.ReplaceAll(comparableAnswer(t, answer), prefix, ""))
	}
	return lines
}

// awaitOrderCoordinators returns the producer id for the script's transactions.
func awaitOrderCoordinators(t *testing.T, conn net.Conn, prefix string) (producerID int64) {
	eventually(t, time.Minute, func() error {
		groups := exchange(t, conn, &kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse)
		if groups.ErrorCode != 0 {
			return kerr.ErrorForCode(groups.ErrorCode)
		}
		request := &kmsg.InitProducerIDRequest{
			TransactionalID: ptr(prefix + "txn"), TransactionTimeoutMillis: 600_000,
		}
		producer := exchange(t, conn, request).(*kmsg.InitProducerIDResponse)
		producerID = producer.ProducerID
		return kerr.ErrorForCode(producer.ErrorCode)
	})
	return producerID
}

func exchangeAtOnce(t *testing.T, conn net.Conn, requests []kmsg.Request) []kmsg.Response {
	var frames []byte
	for _, request := range requests {
		frames = append(frames, kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)...)
	}
	written := make(chan error, 1)
	go func() {
		_, err := conn.Write(frames)
		written <- err
	}()
	var answers []kmsg.Response
	for _, request := range requests {
		must(t, conn.SetDeadline(time.Now().Add(30*time.Second)))
		answers = append(answers, receive(t, conn, request))
	}
	must(t, <-written)
	return answers
}

// chosenByTheBroker matches the ids and times that differ between two runs.
var chosenByTheBroker = regexp.MustCompile(`"(TopicID|ProducerID|StartTimestamp)":(\[.*?\]|\d+),`)

func comparableAnswer(t *testing.T, answer kmsg.Response) string {
	var batches []string
	if fetched, ok := answer.(*kmsg.FetchResponse); ok {
		partition := &fetched.Topics[0].Partitions[0]
		for _, h := range headersOf(partition.RecordBatches) {
			batches = append(batches, fmt.Sprintf("%d:%x:%x", h.baseOffset, h.attributes, sumOf(h.payload)))
		}
		partition.RecordBatches = nil
	}
	text, err := json.Marshal(answer)
	must(t, err)
	return fmt.Sprintf("%s %s %s",
		kmsg.NameForKey(answer.Key()), chosenByTheBroker.ReplaceAll(text, nil), batches)
}
