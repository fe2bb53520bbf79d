//go:build pods

package pods

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

const (
	bootstrap = "kaas.streams.svc.cluster.local:9092"
	lineCount = 100_000
	// The test plays the cloud that gives a load balancer this address.
	balancerIP = "10.202.0.250"
)

const namespaces = `
apiVersion: v1
kind: Namespace
metadata:
  name: streams
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
`

const values = `
image: {tag: test, pullPolicy: Never}
storage: {className: local, accessModes: [ReadWriteMany]}
watchNamespaces: [shop]
namespacePrefixes: {shop: [carts, checkout]}
authorization: {superUsers: ["User:ANONYMOUS"]}
argocd: {enabled: true}
schemaRegistry: {enabled: true}
broker: {readinessProbe: {periodSeconds: 1}, env: [{name: AWS_EC2_METADATA_DISABLED, value: "true"}]}
operator: {readinessProbe: {periodSeconds: 1}}
listeners:
  - {name: plain, port: 9092}
  - {name: login, port: 9093, authentication: scram-sha-512}
  - {name: via-node, port: 9094, type: nodePort, nodePort: 30094, authentication: none}
  - {name: via-balancer, port: 9095, type: loadBalancer, loadBalancerIP: ` + balancerIP + `, advertisedPort: 19095, authentication: none}
config:
  auto.create.topics.enable: false
  log.retention.ms: 2592000000
`

// resources is what a team would keep in git.
const resources = `
apiVersion: kaas.io/v1alpha1
kind: KafkaTopic
metadata: {name: payments, namespace: streams}
spec:
  partitions: 2
  config: {retention.ms: 2592000000, cleanup.policy: delete}
---
apiVersion: kaas.io/v1alpha1
kind: KafkaTopic
metadata: {name: carts, namespace: shop}
spec: {}
---
apiVersion: kaas.io/v1alpha1
kind: KafkaSchema
metadata: {name: carts-value, namespace: shop}
spec:
  schema: '{"type": "record", "name": "Cart", "fields": []}'
---
apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata: {name: checkout, namespace: shop}
spec:
  authentication: {type: scram-sha-512}
  authorization:
    type: simple
    acls: [{resource: {type: topic, name: carts}, operations: [Read, Write]}]
---
apiVersion: kaas.io/v1alpha1
kind: KafkaBrokerConfig
metadata: {name: all-brokers, namespace: streams}
spec:
  config: {message.max.bytes: 2000000}
---
apiVersion: kaas.io/v1alpha1
kind: KafkaGroupConfig
metadata: {name: billing, namespace: streams}
spec:
  config: {consumer.session.timeout.ms: 50000}
---
apiVersion: kaas.io/v1alpha1
kind: KafkaClientMetrics
metadata: {name: producers, namespace: streams}
spec:
  config: {interval.ms: 60000}
`

// TestRelease follows one release from its installation to its removal. Each step needs those before it.
func TestRelease(t *testing.T) {
	startBucket(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"install", install},
		{"kafka-topics and kubectl change the same resources", changeTopics},
		{"kcat moves the lines", func(t *testing.T) { moveLines(t, bootstrap) }},
		{"every listener advertises an address that works", useListeners},
		{"a user logs in with the generated Secret", logIn},
		{"kubectl diff is empty", diffIsEmpty},
		{"the chart's RBAC suffices", nothingWasDenied},
		{"a topic that kubectl deleted comes back from the trash", restoreFromTrash},
		{"both pods are deleted", deletePods},
		{"an upgrade repairs a bad configuration", upgrade},
		{"the chart's RBAC suffices after a restart", nothingWasDenied},
		{"uninstall keeps the data", reinstall},
		{"a standalone broker moves in", moveIn},
		{"it grows to three brokers", growToThree},
		{"Kafka Streams counts right over a rolling restart and scaling", countWordsOverChanges},
		{"the bucket replaces a lost volume", restoreFromBucket},
	} {
		if !t.Run(step.name, step.run) {
			describeRelease(t)
			return
		}
	}
}

func install(t *testing.T) {
	apply(t, namespaces)
	createVolume(t, "volume")
	notes := helm(t, "install", values)
	awaitRelease(t)
	command := regexp.MustCompile(`kcat .*`).FindString(notes)
	if out := run(t, "", "sh", "-c", command); !strings.Contains(out, "1 brokers") {
		t.Errorf("the first command of the notes, %q, prints:\n%s", command, out)
	}
	kubectl(t, "get", "--raw", "/api/v1/namespaces/"+namespace+"/pods/kaas-0:8080/proxy/readyz")
	kubectl(t, "wait", "kafkacluster/kaas", "--for", "create", "--timeout", patience.String())
	kubectl(t, "wait", "kafkacluster/kaas", "--for", "condition=Ready", "--timeout", patience.String())
	if status := field(t, "kafkacluster/kaas", ".status"); !strings.Contains(status, os.Getenv("NODE_IP")+":30094") {
		t.Errorf("the KafkaCluster lacks the address of the node port: %s", status)
	}
}

func changeTopics(t *testing.T) {
	kafkaTool(t, "kafka-topics", "--create", "--topic", "orders", "--partitions", "3")
	if out := kubectl(t, "get", "kt"); !regexp.MustCompile(`(?m)^orders\s`).MatchString(out) {
		t.Errorf("kubectl get kt does not show orders:\n%s", out)
	}
	if got := field(t, "kt/orders", ".metadata.annotations"); !strings.Contains(got, "Prune=false,Delete=false") {
		t.Errorf("Argo CD would prune the topic; its annotations are %s", got)
	}
	apply(t, resources)
	run(t, resources, "kubectl", "wait", "-f", "-", "--for", "condition=Ready", "--timeout", patience.String())
	awaitOutput(t, `topic "payments" with 2 partitions`, "kcat", "-b", bootstrap, "-L")
	awaitOutput(t, `topic "carts" with 1 partitions`, "kcat", "-b", bootstrap, "-L")

	kafkaTool(t, "kafka-topics", "--create", "--topic", "scratch")
	kafkaTool(t, "kafka-topics", "--alter", "--topic", "scratch", "--partitions", "4")
	if got := field(t, "kt/scratch", ".spec.partitions"); got != "4" {
		t.Errorf("spec.partitions is %q after kafka-topics --alter, want 4", got)
	}
	kafkaTool(t, "kafka-topics", "--delete", "--topic", "scratch")
	if out := kubectl(t, "get", "kt/scratch", "--ignore-not-found"); out != "" {
		t.Errorf("the resource of a deleted topic remains:\n%s", out)
	}
}

func lines() []string {
	all := make([]string, lineCount)
	for i := range all {
		all[i] = fmt.Sprintf("line %06d", i)
	}
	return all
}

func moveLines(t *testing.T, address string) {
	run(t, strings.Join(lines(), "\n")+"\n", "kcat", "-b", address, "-P", "-t", "orders", "-X", "enable.idempotence=true")
	checkLines(t, address)
	run(t, "", "../kafka/tool", "kafka-consumer-groups", "--bootstrap-server", address,
		"--group", "readers", "--topic", "orders", "--reset-offsets", "--to-latest", "--execute")
}

func checkLines(t *testing.T, address string) {
	t.Helper()
	checkLinesOf(t, address, "orders")
}

func checkLinesOf(t *testing.T, address, topic string) {
	t.Helper()
	got := strings.Split(strings.TrimSuffix(run(t, "", "kcat", "-b", address, "-C", "-t", topic, "-e", "-q"), "\n"), "\n")
	slices.Sort(got)
	if !slices.Equal(got, lines()) {
		t.Fatalf("read %d lines of %s from %s, which are not the %d that were written", len(got), topic, address, lineCount)
	}
}

func checkCommittedOffsets(t *testing.T) {
	t.Helper()
	out, sum := kafkaTool(t, "kafka-consumer-groups", "--group", "readers", "--describe"), 0
	for _, row := range regexp.MustCompile(`(?m)^readers\s+orders\s+\d+\s+(\d+)`).FindAllStringSubmatch(out, -1) {
		offset, err := strconv.Atoi(row[1])
		process.Must(t, err)
		sum += offset
	}
	if sum != lineCount {
		t.Errorf("the committed offsets add up to %d, want %d:\n%s", sum, lineCount, out)
	}
}

func useListeners(t *testing.T) {
	kubectl(t, "patch", "service/kaas-via-balancer-0", "--subresource", "status", "--type", "merge",
		"--patch", `{"status": {"loadBalancer": {"ingress": [{"ip": "`+balancerIP+`"}]}}}`)
	nodePort, balancer := os.Getenv("NODE_IP")+":30094", balancerIP+":19095"
	for address, advertised := range map[string]string{
		bootstrap: "kaas-0.kaas-headless.streams.svc.cluster.local:9092",
		nodePort:  nodePort,
		balancer:  balancer,
	} {
		awaitOutput(t, " at "+advertised, "kcat", "-b", address, "-L", "-m", "2")
		checkLines(t, address)
	}
}

// logIn uses Kafka's client, because SCRAM needs a newer librdkafka than Debian's kcat has.
func logIn(t *testing.T) {
	jaas, err := base64.StdEncoding.DecodeString(
		kubectl(t, "--namespace", "shop", "get", "secret/checkout", "-o", `jsonpath={.data.sasl\.jaas\.config}`))
	process.Must(t, err)
	file := filepath.Join(t.TempDir(), "client.properties")
	process.Must(t, os.WriteFile(file,
		fmt.Appendf(nil, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=%s\n", jaas), 0o600))
	awaitOutput(t, "carts", "../kafka/tool", "kafka-topics", "--bootstrap-server", "kaas.streams.svc.cluster.local:9093",
		"--command-config", file, "--list")

	const schema = "http://kaas.streams.svc.cluster.local:8081/subjects/carts-value/versions/1/schema"
	password := kubectl(t, "--namespace", "shop", "get", "secret/checkout", "-o", "go-template={{.data.password | base64decode}}")
	awaitOutput(t, `"name":"Cart"`, "curl", "--silent", "--noproxy", "*", "--user", "checkout:"+password, schema)
	awaitOutput(t, `"error_code":40101`, "curl", "--silent", "--noproxy", "*", schema)
}

// diffIsEmpty relies on the exit status of kubectl diff, which is 1 for any difference.
func diffIsEmpty(t *testing.T) {
	run(t, resources, "kubectl", "diff", "-f", "-")
	run(t, resources, "kubectl", "diff", "--server-side", "--field-manager", "gitops", "-f", "-")
	run(t, "", "kubectl", "diff", "--server-side", "-f", chart+"/crds")
	// Client-side, as Argo CD compares by default.
	run(t, helm(t, "template", values), "kubectl", "diff", "-f", "-")
}

// nothingWasDenied also finds a missing right whose failure the pods only log, such as that to write Events.
func nothingWasDenied(t *testing.T) {
	logs := kubectl(t, "logs", "--selector", "app.kubernetes.io/name=kaas", "--prefix", "--tail", "-1")
	if !strings.Contains(logs, "/broker]") || !strings.Contains(logs, "/operator]") {
		t.Fatalf("the logs of broker or operator are missing:\n%s", logs)
	}
	for line := range strings.Lines(logs) {
		if strings.Contains(strings.ToLower(line), "forbidden") || strings.Contains(line, `"level":"ERROR"`) {
			t.Error(line)
		}
	}
	if restarts := field(t, "pods", ".items[*].status.containerStatuses[*].restartCount"); strings.Trim(restarts, "0 ") != "" {
		t.Errorf("containers were restarted: %s", restarts)
	}
}

func restoreFromTrash(t *testing.T) {
	trash := []string{"--namespace", namespace, "exec", "kaas-0", "--", "kaas", "trash", "--config", "/etc/kaas/server.properties"}
	kubectl(t, "delete", "kt/orders")
	awaitOutput(t, "orders", "kubectl", append(trash, "list")...)
	run(t, "", "kubectl", append(trash, "restore", "orders")...)
	awaitOutput(t, `topic "orders" with 3 partitions`, "kcat", "-b", bootstrap, "-L")
	checkLines(t, bootstrap)
}

func podIDs(t *testing.T) []string {
	return strings.Fields(field(t, "pods", ".items[*].metadata.uid"))
}

// awaitReplacement waits until none of the old pods is left and the new ones serve.
func awaitReplacement(t *testing.T, old []string) {
	t.Helper()
	eventually(t, func() error {
		now := podIDs(t)
		if len(now) != 2 || slices.ContainsFunc(now, func(id string) bool { return slices.Contains(old, id) }) {
			return fmt.Errorf("the pods %v have not replaced %v", now, old)
		}
		return nil
	})
	kubectl(t, "wait", "pods", "--all", "--for", "condition=Ready", "--timeout", patience.String())
	awaitRelease(t)
}

// deletePods evicts the broker as a node drain does, which the PodDisruptionBudget must allow.
func deletePods(t *testing.T) {
	old, topicID := podIDs(t), field(t, "kt/orders", ".status.topicId")
	run(t, `{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "kaas-0"}}`,
		"kubectl", "create", "--raw", "/api/v1/namespaces/"+namespace+"/pods/kaas-0/eviction", "-f", "-")
	kubectl(t, "delete", "pods", "--selector", "app.kubernetes.io/component=operator")
	awaitReplacement(t, old)
	checkLines(t, bootstrap)
	if got := field(t, "kt/orders", ".status.topicId"); got != topicID || got == "" {
		t.Errorf("the topic id changed from %q to %q", topicID, got)
	}
}

func upgrade(t *testing.T) {
	helm(t, "upgrade", values+"  num.partitions: several\n")
	awaitOutput(t, "several", "kubectl", "--namespace", namespace, "logs", "kaas-0")

	old := podIDs(t)
	helm(t, "upgrade", values+"  num.partitions: 5\n")
	awaitReplacement(t, old)
	checkLines(t, bootstrap)
	// The new operator is elected and has the new configuration.
	apply(t, "{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: later, namespace: streams}, spec: {}}")
	awaitOutput(t, `topic "later" with 5 partitions`, "kcat", "-b", bootstrap, "-L")
	awaitOutput(t, `topic "carts" with 1 partitions`, "kcat", "-b", bootstrap, "-L")
}

func uninstall(t *testing.T) {
	run(t, "", "helm", "uninstall", "kaas", "--namespace", namespace)
	eventually(t, func() error {
		if left := podIDs(t); len(left) > 0 {
			return fmt.Errorf("the pods %v remain", left)
		}
		return nil
	})
}

func reinstall(t *testing.T) {
	claim := field(t, "pvc/kaas-data", ".metadata.uid")
	uninstall(t)
	helm(t, "install", values)
	awaitRelease(t)
	if got := field(t, "pvc/kaas-data", ".metadata.uid"); got != claim {
		t.Errorf("the claim %s was replaced by %s", claim, got)
	}
	checkLines(t, bootstrap)
	checkCommittedOffsets(t)
	logIn(t)
}

// moveIn follows docs/kubernetes.md. It copies from the host, because no image here has tar.
func moveIn(t *testing.T) {
	testutil.Nightly(t, "repeats make move-in in pods")
	uninstall(t)
	kubectl(t, "delete", "lease", "--selector", "kaas.io/broker-of=kaas")
	kubectl(t, "delete", "kaas", "--all")
	kubectl(t, "delete", "kaas", "--all", "--namespace", "shop")

	const address = "127.0.0.1:9092"
	data := filepath.Join(t.TempDir(), "kaas-data")
	standalone := exec.CommandContext(t.Context(), os.Getenv("KAAS_BIN"), "broker", "--override", "log.dirs="+data)
	process.Must(t, standalone.Start())
	awaitOutput(t, "1 brokers", "kcat", "-b", address, "-L", "-m", "2")
	run(t, "", "../kafka/tool", "kafka-topics", "--bootstrap-server", address, "--create", "--topic", "orders", "--partitions", "3")
	moveLines(t, address)
	process.Must(t, standalone.Process.Signal(syscall.SIGTERM))
	process.Must(t, standalone.Wait())

	target := filepath.Join(createVolume(t, "moved"), "kaas")
	apply(t, `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: moved, namespace: streams},
  spec: {accessModes: [ReadWriteMany], storageClassName: local, resources: {requests: {storage: 10Gi}}}}`)
	run(t, "", "cp", "-a", data, target)
	run(t, "", "chown", "-R", "65532:65532", target)
	helm(t, "install", values, "--set", "storage.existingClaim=moved")
	kubectl(t, "apply", "-R", "-f", filepath.Join(data, "resources"), "--selector", "!kaas.io/internal")
	awaitRelease(t)
	awaitOutput(t, `topic "orders" with 3 partitions`, "kcat", "-b", bootstrap, "-L")
	checkLines(t, bootstrap)
	checkCommittedOffsets(t)

	manifest, err := os.ReadFile(filepath.Join(data, "resources", "kafkatopic-orders.yaml"))
	process.Must(t, err)
	if id := field(t, "kt/orders", ".status.topicId"); id == "" || !strings.Contains(string(manifest), id) {
		t.Errorf("the topic has the id %q, but its manifest was:\n%s", id, manifest)
	}
}
