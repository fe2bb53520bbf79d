//go:build kubernetes

package users

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/e2e/process"
	"kaas/internal/limits"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
	"kaas/meta"
)

var (
	shared     = kubeenv.Shared{Options: kubeenv.Options{ControllerManager: true}}
	must       = process.Must
	eventually = process.Eventually
)

func TestMain(m *testing.M) {
	defer shared.Stop()
	m.Run()
}

// installation is a cluster with one broker. The service accounts of its processes have no more
// rights to Secrets and KafkaUsers than docs/security.md says.
type installation struct {
	*harness.Cluster
	t *testing.T
	// broker has a plaintext listener for the administrator, and a SASL listener for users.
	broker *harness.Broker
}

func newNamespace(t *testing.T) string {
	t.Helper()
	env, err := shared.Get()
	must(t, err)
	namespace, err := env.Namespace(t.Context())
	must(t, err)
	return namespace
}

func rule(group, resources, verbs string, names ...string) kubeenv.Rule {
	return kubeenv.Rule{APIGroups: []string{group}, Resources: strings.Fields(resources), Verbs: strings.Fields(verbs), ResourceNames: names}
}

// newInstallation starts nothing. The cluster also takes users from the other namespaces.
func newInstallation(t *testing.T, name, namespace string, others ...string) *installation {
	t.Helper()
	env, err := shared.Get()
	must(t, err)
	return newInstallationIn(t, env, name, namespace, others...)
}

func newInstallationIn(t *testing.T, env *kubeenv.Env, name, namespace string, others ...string) *installation {
	t.Helper()
	var keySecrets []string
	for i := range limits.KeySecrets {
		keySecrets = append(keySecrets, fmt.Sprintf("%s-scram-keys-%d", name, i))
	}
	const kinds = "kafkatopics kafkausers kafkabrokerconfigs kafkagroupconfigs kafkaclientmetrics kafkaquotas kafkaschemas kafkaclusters"
	leases := rule("coordination.k8s.io", "leases", "get list watch create update patch delete")
	accounts := map[string]kubeenv.Account{}
	for command, rules := range map[string][]kubeenv.Rule{
		"broker": {rule("", "secrets", "get list watch", keySecrets...), leases, rule("kaas.io", kinds, "get list watch create patch delete")},
		"operator": {
			rule("", "secrets", "update", keySecrets...), leases, rule("", "secrets", "get list watch create patch"),
			rule("kaas.io", kinds, "get list watch"), rule("kaas.io", strings.ReplaceAll(kinds+" ", " ", "/status "), "update patch"),
			rule("kaas.io", "kafkaclusters", "create patch"), rule("", "events", "create patch"), rule("events.k8s.io", "events", "create patch"),
		},
	} {
		account := name + "-" + command
		var err error
		accounts[command], err = env.ServiceAccount(t.Context(), namespace, account, rules...)
		must(t, err)
		elsewhere, err := json.Marshal(rules[2:])
		must(t, err)
		for _, other := range others {
			role := fmt.Sprintf(`{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: %s}, rules: %s}`, account, elsewhere)
			must(t, env.Apply(t.Context(), other, "---\n"+role))
			_, err := env.Kubectl(t.Context(), "create", "rolebinding", account, "--namespace="+other,
				"--role="+account, "--serviceaccount="+namespace+":"+account)
			must(t, err)
		}
	}
	cluster := harness.NewCluster(t, env, harness.ClusterOptions{
		Namespace: namespace,
		Name:      name,
		Accounts:  kubeenv.Release{Broker: accounts["broker"], Operator: accounts["operator"]},
		Brokers: harness.Options{
			SASL: true,
			Settings: []string{
				"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
				"super.users=User:ANONYMOUS", "connection.failed.authentication.delay.ms=0",
				"kubernetes.watch.namespaces=" + strings.Join(others, ","), "kubernetes.namespace.prefixes=*:alice,*:bob",
			},
			Probe: (*harness.Broker).Listens,
		},
	})
	return &installation{Cluster: cluster, t: t, broker: cluster.Node(1)}
}

// start starts the operator and the broker.
func (c *installation) start() {
	c.t.Helper()
	c.StartOperator(c.broker.ConfigFile())
	c.broker.Start()
}

func (c *installation) apply(namespace, manifest string) {
	c.t.Helper()
	must(c.t, c.Kubernetes.Apply(c.t.Context(), namespace, "---\n"+manifest))
}

func (c *installation) kubectl(namespace string, arguments ...string) string {
	c.t.Helper()
	output, err := c.Kubernetes.Kubectl(c.t.Context(), append(arguments, "--namespace="+namespace)...)
	must(c.t, err)
	return output
}

// userManifest is a SCRAM user of a cluster. With a reference, the password is in that Secret.
func userManifest(cluster, name, reference string) string {
	if reference != "" {
		reference = fmt.Sprintf(", password: {valueFrom: {secretKeyRef: {name: %s, key: password}}}", reference)
	}
	return fmt.Sprintf("apiVersion: kaas.io/v1alpha1\nkind: KafkaUser\nmetadata: {name: %s, labels: {kaas.io/cluster: %s}}\n"+
		"spec: {authentication: {type: scram-sha-512%s}}\n", name, cluster, reference)
}

func (c *installation) setPassword(namespace, secret, password string) {
	c.t.Helper()
	c.apply(namespace, fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: %s}, stringData: {password: %s}}", secret, password))
}

// password returns "" if there is no such Secret.
func (c *installation) password(namespace, name string) string {
	c.t.Helper()
	var secret struct{ Data map[string][]byte }
	err := c.Kubernetes.Do(c.t.Context(), http.MethodGet, "/api/v1/namespaces/"+namespace+"/secrets/"+name, nil, &secret)
	if status := new(kubeenv.StatusError); !errors.As(err, &status) || status.Code != http.StatusNotFound {
		must(c.t, err)
	}
	return string(secret.Data["password"])
}

func (c *installation) awaitReason(namespace, name, reason string) {
	c.t.Helper()
	eventually(c.t, name+" has the reason "+reason, func() bool {
		var user meta.KafkaUser
		must(c.t, c.Kubernetes.Do(c.t.Context(), http.MethodGet, "/apis/kaas.io/v1alpha1/namespaces/"+namespace+"/kafkausers/"+name, nil, &user))
		ready := meta.FindCondition(user.Status.Conditions, meta.ConditionReady)
		return ready != nil && ready.Reason == reason && user.Status.ObservedGeneration == user.Metadata.Generation
	})
}

func (c *installation) admin() *kadm.Client { return c.broker.Admin(c.t) }

func (c *installation) clientOf(user, password string) *kgo.Client {
	login := scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	return c.broker.Client(c.t, kgo.SeedBrokers(c.broker.SASLAddress), kgo.SASL(login))
}

// logsIn fails the test for any error but SASL_AUTHENTICATION_FAILED.
func (c *installation) logsIn(user, password string) bool {
	c.t.Helper()
	client := c.clientOf(user, password)
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), 30*time.Second)
	defer cancel()
	err := client.Ping(ctx)
	if !errors.Is(err, kerr.SaslAuthenticationFailed) {
		must(c.t, err)
	}
	return err == nil
}

func (c *installation) awaitLogin(user, password string) {
	c.t.Helper()
	eventually(c.t, user+" logs in with "+password, func() bool { return c.logsIn(user, password) })
}

func (c *installation) refuses(user, password string) {
	c.t.Helper()
	if c.logsIn(user, password) {
		c.t.Errorf("%s logs in with %s", user, password)
	}
}

// saved reports whether the broker's volume has a user's resource and its keys.
func (c *installation) saved(user string) bool {
	c.t.Helper()
	uid := c.kubectl(c.Namespace, "get", "kafkauser", user, "-o", "jsonpath={.metadata.uid}")
	var resource, keys bool
	must(c.t, filepath.WalkDir(c.broker.Dir, func(path string, _ fs.DirEntry, _ error) error {
		// Directories, and files that are replaced meanwhile, cannot be read.
		if text, err := os.ReadFile(path); err == nil && strings.Contains(string(text), uid) && filepath.Ext(path) != ".tmp" {
			isKeys := filepath.Base(path) == "scram-keys.json"
			resource, keys = resource || !isKeys, keys || isKeys
		}
		return nil
	}))
	return resource && keys
}
