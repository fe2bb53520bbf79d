//go:build kubernetes

package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
)

// patience bounds every wait. It covers client-go's longest backoff and its detection of a dead
// connection, on a busy machine.
const patience = 3 * time.Minute

// deployment is a cluster with one broker and an operator, which reach the API server through a
// proxy each.
type deployment struct {
	*harness.Cluster
	*controlPlane
	namespace string
	// first is the deployment's own broker, and addBroker adds others.
	first *harness.Broker
	admin *kadm.Client
}

// firstNode is the id of a deployment's own broker.
const firstNode = 1

// deploy starts a cluster in a new namespace. Each setting is one more line of server.properties.
func (c *controlPlane) deploy(settings ...string) *deployment {
	c.t.Helper()
	return c.deployIn(c.newNamespace(), "", settings...)
}

func (c *controlPlane) deployIn(namespace, name string, settings ...string) *deployment {
	c.t.Helper()
	d := &deployment{controlPlane: c, namespace: namespace}
	d.Cluster = harness.NewCluster(c.t, c.Env, harness.ClusterOptions{
		Namespace: namespace,
		Name:      name,
		Brokers: harness.Options{
			SASL:         true,
			Settings:     slices.Concat(baseSettings, []string{"auto.create.topics.enable=false"}, settings),
			StartTimeout: patience,
		},
	})
	d.first = d.Node(firstNode)
	d.connect()
	d.admin = kadm.NewClient(d.client(kgo.MetadataMinAge(10 * time.Millisecond)))
	d.startOperator()
	d.startBroker()
	return d
}

// installRBAC applies the chart's roles. Processes that start afterwards get new tokens and proxies.
func (d *deployment) installRBAC() {
	d.t.Helper()
	d.InstallAccounts()
	d.connect()
}

// connect makes proxies for the current accounts, and waits until those have their permissions.
func (d *deployment) connect() {
	d.t.Helper()
	d.BrokerProxy = d.NewProxy(d.Accounts.Broker)
	d.OperatorProxy = d.NewProxy(d.Accounts.Operator)
	d.awaitPermission(true)
}

// awaitPermission waits until the API server's authorizer has seen a change of the role bindings.
func (d *deployment) awaitPermission(allowed bool) {
	d.t.Helper()
	for _, account := range []kubeenv.Account{d.Accounts.Broker, d.Accounts.Operator} {
		d.await("the authorizer follows the role bindings", func() error {
			attributes := map[string]any{"namespace": d.namespace, "verb": "list", "group": "kaas.io", "resource": "kafkatopics"}
			var review object
			err := d.Do(d.t.Context(), http.MethodPost, "/apis/authorization.k8s.io/v1/subjectaccessreviews",
				map[string]any{"spec": map[string]any{"user": account.User, "resourceAttributes": attributes}}, &review)
			return cmp.Or(err, expect("allowed", review.part("status")["allowed"], any(allowed)))
		})
	}
}

func (d *deployment) startOperator() { d.StartOperator(d.first.ConfigFile()) }

// replaceOperator kills the operator and starts another, which need not wait for the Lease to expire.
func (d *deployment) replaceOperator() {
	d.t.Helper()
	d.removeOperator()
	d.startOperator()
}

func (d *deployment) removeOperator() {
	d.t.Helper()
	d.Operator.Kill()
	err := d.Do(d.t.Context(), http.MethodDelete, d.operatorLease(), nil, nil)
	if !isNotFound(err) {
		must(d.t, err)
	}
}

func (d *deployment) operatorLease() string {
	return "/apis/coordination.k8s.io/v1/namespaces/" + d.namespace + "/leases/" + cmp.Or(d.Name, "kaas") + "-operator"
}

// restartOperatorIfEnded does what the kubelet does for an operator that has lost its Lease.
func (d *deployment) restartOperatorIfEnded() {
	if hasEnded(d.Operator) {
		d.startOperator()
	}
}

func (d *deployment) startBroker() {
	d.t.Helper()
	d.Start(firstNode)
}

func (d *deployment) crashBroker() {
	d.t.Helper()
	d.first.Kill()
	d.startBroker()
}

func hasEnded(p *process.Process) bool {
	select {
	case <-p.Ended():
		return true
	default:
		return false
	}
}

// await polls until check returns nil. It fails at once if the broker exits.
func (d *deployment) await(what string, check func() error) {
	d.t.Helper()
	deadline := time.Now().Add(patience)
	for err := check(); err != nil; err = check() {
		if d.Running[firstNode] != nil && d.first.Exited() {
			d.t.Fatalf("the broker has exited while waiting until %s: %v", what, err)
		}
		if time.Now().After(deadline) {
			d.t.Fatalf("waited %v until %s: %v", patience, what, err)
		}
		time.Sleep(50 * time.Millisecond) // a poll of other processes
	}
}

func (d *deployment) context() context.Context {
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	d.t.Cleanup(cancel)
	return ctx
}

func (d *deployment) client(options ...kgo.Opt) *kgo.Client {
	d.t.Helper()
	return d.first.Client(d.t, options...)
}

// visibleTo logs in as a user and returns the topics that its ACLs let it see.
func (d *deployment) visibleTo(user, password string) (string, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(d.first.SASLAddress), kgo.RequestRetries(0), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	must(d.t, err)
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(d.context())
	return strings.Join(topics.Names(), ","), err
}

// kaas runs a command of the binary with the broker's configuration.
func (d *deployment) kaas(arguments ...string) string {
	d.t.Helper()
	out, err := exec.CommandContext(d.context(), harness.Binary(d.t), append(arguments, "--config", d.first.ConfigFile())...).CombinedOutput()
	if err != nil {
		d.t.Fatalf("kaas %s: %v\n%s", strings.Join(arguments, " "), err, out)
	}
	return string(out)
}

func (d *deployment) kubectl(arguments ...string) string {
	d.t.Helper()
	return d.run(append([]string{"--namespace", d.namespace}, arguments...)...)
}

func (d *deployment) apply(manifests ...string) {
	d.t.Helper()
	must(d.t, d.Apply(d.t.Context(), d.namespace, strings.Join(manifests, "\n---\n")))
}

func topicManifest(name string, partitions int) string {
	return fmt.Sprintf("{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: %s}, spec: {partitions: %d}}", name, partitions)
}

// userManifest is a user that may read one topic. Without a Secret its password is generated.
func userManifest(name, topic, secret string) string {
	password := ""
	if secret != "" {
		password = ", password: {name: " + secret + ", key: password}"
	}
	return fmt.Sprintf(`apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata: {name: %s}
spec:
  authentication: {type: scram-sha-512%s}
  authorization: {acls: [{resource: {type: topic, name: %s}, operations: [Read]}]}`, name, password, topic)
}

func secretManifest(name, password string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: %s}, stringData: {password: %q}}", name, password)
}

func (d *deployment) path(resource, name string) string {
	group := "/apis/kaas.io/v1alpha1"
	if resource == "secrets" {
		group = "/api/v1"
	}
	return strings.TrimSuffix(group+"/namespaces/"+d.namespace+"/"+resource+"/"+name, "/")
}

// get returns a custom resource or a Secret, or nil if there is none.
func (d *deployment) get(resource, name string) object {
	d.t.Helper()
	var found object
	if err := d.Do(d.t.Context(), http.MethodGet, d.path(resource, name), nil, &found); !isNotFound(err) {
		must(d.t, err)
	}
	return found
}

func isNotFound(err error) bool {
	status, ok := errors.AsType[*kubeenv.StatusError](err)
	return ok && status.Code == http.StatusNotFound
}

// createTopic sends CreateTopics and returns the topic's id.
func (d *deployment) createTopic(name string, partitions int) kadm.TopicID {
	d.t.Helper()
	// A retention that is not the default shows whether the configuration survives.
	_, err := d.admin.CreateTopic(d.context(), int32(partitions), 1, map[string]*string{"retention.ms": new(retention)}, name)
	must(d.t, err)
	return d.awaitTopic(name, partitions)
}

const retention = "2592000000"

// topic asks the broker for a topic's metadata.
func (d *deployment) topic(name string) (kadm.TopicDetail, error) {
	topics, err := d.admin.ListTopicsWithInternal(d.context())
	if err == nil && !topics.Has(name) {
		err = kerr.UnknownTopicOrPartition
	}
	return topics[name], cmp.Or(err, topics[name].Err)
}

func (d *deployment) awaitTopic(name string, partitions int) (id kadm.TopicID) {
	d.t.Helper()
	d.await("the broker serves "+name, func() error {
		topic, err := d.topic(name)
		id = topic.ID
		for _, p := range topic.Partitions {
			err = cmp.Or(err, p.Err)
		}
		if err = cmp.Or(err, expect("partitions", len(topic.Partitions), partitions)); err != nil {
			return err
		}
		return d.allBrokersList(name, id)
	})
	return id
}

// allBrokersList asks each broker, because the next request may go to any of them.
func (d *deployment) allBrokersList(name string, id kadm.TopicID) error {
	brokers, err := d.admin.ListBrokers(d.context())
	if err != nil || len(brokers) == 1 {
		return err
	}
	for _, b := range brokers {
		client := d.client(kgo.SeedBrokers(fmt.Sprint(b.Host, ":", b.Port)))
		response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).RequestWith(d.context(), client.SeedBrokers()[0])
		if client.Close(); err != nil {
			return err
		}
		if topic := response.Topics[0]; topic.TopicID != id || slices.ContainsFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }) {
			return fmt.Errorf("broker %d lists %+v", b.NodeID, topic)
		}
	}
	return nil
}

// awaitTrashed waits until the broker has stopped serving the topic and lists it in the trash.
func (d *deployment) awaitTrashed(name string, id kadm.TopicID) {
	d.t.Helper()
	d.await(name+" is not served", func() error {
		topic, err := d.topic(name)
		if errors.Is(err, kerr.UnknownTopicOrPartition) || err == nil && topic.ID != id {
			return nil
		}
		return cmp.Or(err, errors.New("it is served"))
	})
	d.await(name+" is in the trash", func() error {
		if trash := d.kaas("trash", "list"); !strings.Contains(trash, idText(id)) {
			return fmt.Errorf("the trash lacks %s:\n%s", idText(id), trash)
		}
		return nil
	})
}

// idText is a topic id as Kafka prints it.
func idText(id kadm.TopicID) string {
	return strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(id.String())
}

func (d *deployment) checkTrashIsEmpty() {
	d.t.Helper()
	if trash := d.kaas("trash", "list"); strings.Count(trash, "\n") != 1 { // the heading
		d.t.Errorf("the trash is not empty:\n%s", trash)
	}
}

// served describes all topics with their ids, partition counts and retention, and all ACLs.
func (d *deployment) served() string {
	d.t.Helper()
	var text strings.Builder
	topics, err := d.admin.ListTopicsWithInternal(d.context())
	must(d.t, err)
	for _, topic := range topics.Sorted() {
		fmt.Fprintln(&text, topic.Topic, idText(topic.ID), len(topic.Partitions), topic.Err, d.retentionOf(topic.Topic))
	}
	acls, err := d.admin.DescribeACLs(d.context(), kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Operations())
	must(d.t, err)
	for _, result := range acls {
		fmt.Fprintln(&text, result.Described, result.Err)
	}
	return text.String()
}

func (d *deployment) checkServed(when, want string) {
	d.t.Helper()
	if got := d.served(); got != want {
		d.t.Fatalf("%s the broker serves\n%swant\n%s", when, got, want)
	}
}

func (d *deployment) retentionOf(topic string) string {
	d.t.Helper()
	described, err := d.admin.DescribeTopicConfigs(d.context(), topic)
	must(d.t, err)
	must(d.t, described[0].Err)
	for _, config := range described[0].Configs {
		if config.Key == "retention.ms" {
			return config.MaybeValue()
		}
	}
	return ""
}

func expect[T comparable](what string, got, want T) error {
	if got != want {
		return fmt.Errorf("%s is %v, want %v", what, got, want)
	}
	return nil
}
