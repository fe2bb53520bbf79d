//go:build kubernetes

package users

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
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
	"kaas/internal/base/limits"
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

// cluster is an operator and a broker. Their service accounts have no more rights to Secrets and
// KafkaUsers than docs/security.md says.
type cluster struct {
	t         *testing.T
	env       *kubeenv.Env
	namespace string
	// plain is the listener for the administrator, and sasl the one for users.
	plain, sasl string
	properties  string
	accounts    map[string]kubeenv.Account // by command
	running     map[string]*process.Process
	logs        []*process.Tail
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

// newCluster starts nothing. The cluster also takes users from the other namespaces.
func newCluster(t *testing.T, name, namespace string, others ...string) *cluster {
	t.Helper()
	env, err := shared.Get()
	must(t, err)
	return newClusterIn(t, env, name, namespace, others...)
}

func newClusterIn(t *testing.T, env *kubeenv.Env, name, namespace string, others ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, env: env, namespace: namespace, accounts: map[string]kubeenv.Account{}, running: map[string]*process.Process{}}
	var err error
	var keySecrets []string
	for i := range limits.KeySecrets {
		keySecrets = append(keySecrets, fmt.Sprintf("%s-scram-keys-%d", name, i))
	}
	const kinds = "kafkatopics kafkausers kafkabrokerconfigs kafkagroupconfigs kafkaclientmetrics kafkaquotas kafkaclusters"
	leases := rule("coordination.k8s.io", "leases", "get list watch create update patch delete")
	for command, rules := range map[string][]kubeenv.Rule{
		"broker": {rule("", "secrets", "get list watch", keySecrets...), leases, rule("kaas.io", kinds, "get list watch create patch delete")},
		"operator": {
			rule("", "secrets", "update", keySecrets...), leases, rule("", "secrets", "get list watch create"),
			rule("kaas.io", kinds, "get list watch"), rule("kaas.io", strings.ReplaceAll(kinds+" ", " ", "/status "), "update patch"),
			rule("kaas.io", "kafkaclusters", "create patch"), rule("", "events", "create patch"), rule("events.k8s.io", "events", "create patch"),
		},
	} {
		account := name + "-" + command
		c.accounts[command], err = c.env.ServiceAccount(t.Context(), namespace, account, rules...)
		must(t, err)
		elsewhere, err := json.Marshal(rules[2:])
		must(t, err)
		for _, other := range others {
			c.apply(other, fmt.Sprintf(`{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: %s}, rules: %s}`, account, elsewhere))
			c.kubectl(other, "create", "rolebinding", account, "--role="+account, "--serviceaccount="+namespace+":"+account)
		}
	}
	c.plain, err = process.FreeAddress()
	must(t, err)
	c.sasl, err = process.FreeAddress()
	must(t, err)
	dir := t.TempDir()
	c.properties = filepath.Join(dir, "server.properties")
	settings := []string{
		"listeners=PLAINTEXT://" + c.plain + ",SASL_PLAINTEXT://" + c.sasl, "log.dirs=" + filepath.Join(dir, "data"), "http.address=",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"connection.failed.authentication.delay.ms=0", "kubernetes.cluster.name=" + name, "kubernetes.watch.namespaces=" + strings.Join(others, ","),
	}
	must(t, os.WriteFile(c.properties, []byte(strings.Join(settings, "\n")+"\n"), 0o644))
	return c
}

func (c *cluster) start(commands ...string) {
	c.t.Helper()
	for _, command := range commands {
		p, err := process.Start("", os.Getenv("KAAS_BIN"), command, c.properties, "--kubeconfig", c.accounts[command].Kubeconfig)
		must(c.t, err)
		c.running[command], c.logs = p, append(c.logs, p.Said)
		c.t.Cleanup(func() {
			if p.Kill(); c.t.Failed() {
				c.t.Logf("the %s's log:\n%s", command, p.Said)
			}
		})
		if command == "broker" {
			eventually(c.t, "the broker listens", func() bool {
				connection, err := net.Dial("tcp", c.sasl)
				return err == nil && connection.Close() == nil
			})
		}
	}
}

func (c *cluster) apply(namespace, manifest string) {
	c.t.Helper()
	must(c.t, c.env.Apply(c.t.Context(), namespace, "---\n"+manifest))
}

func (c *cluster) kubectl(namespace string, arguments ...string) string {
	c.t.Helper()
	output, err := c.env.Kubectl(c.t.Context(), append(arguments, "--namespace="+namespace)...)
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

func (c *cluster) setPassword(namespace, secret, password string) {
	c.t.Helper()
	c.apply(namespace, fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: %s}, stringData: {password: %s}}", secret, password))
}

// password returns "" if there is no such Secret.
func (c *cluster) password(namespace, name string) string {
	c.t.Helper()
	var secret struct{ Data map[string][]byte }
	err := c.env.Do(c.t.Context(), http.MethodGet, "/api/v1/namespaces/"+namespace+"/secrets/"+name, nil, &secret)
	if status := new(kubeenv.StatusError); !errors.As(err, &status) || status.Code != http.StatusNotFound {
		must(c.t, err)
	}
	return string(secret.Data["password"])
}

func (c *cluster) awaitReason(namespace, name, reason string) {
	c.t.Helper()
	eventually(c.t, name+" has the reason "+reason, func() bool {
		var user meta.KafkaUser
		must(c.t, c.env.Do(c.t.Context(), http.MethodGet, "/apis/kaas.io/v1alpha1/namespaces/"+namespace+"/kafkausers/"+name, nil, &user))
		ready := meta.FindCondition(user.Status.Conditions, meta.ConditionReady)
		return ready != nil && ready.Reason == reason && user.Status.ObservedGeneration == user.Metadata.Generation
	})
}

func (c *cluster) client(address string, options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(address))...)
	must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

func (c *cluster) admin() *kadm.Client { return kadm.NewClient(c.client(c.plain)) }

func (c *cluster) clientOf(user, password string) *kgo.Client {
	return c.client(c.sasl, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
}

// logsIn fails the test for any error but SASL_AUTHENTICATION_FAILED.
func (c *cluster) logsIn(user, password string) bool {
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

func (c *cluster) awaitLogin(user, password string) {
	c.t.Helper()
	eventually(c.t, user+" logs in with "+password, func() bool { return c.logsIn(user, password) })
}

func (c *cluster) refuses(user, password string) {
	c.t.Helper()
	if c.logsIn(user, password) {
		c.t.Errorf("%s logs in with %s", user, password)
	}
}

// saved reports whether the broker's volume has a user's resource and its keys.
func (c *cluster) saved(user string) bool {
	c.t.Helper()
	uid := c.kubectl(c.namespace, "get", "kafkauser", user, "-o", "jsonpath={.metadata.uid}")
	var resource, keys bool
	must(c.t, filepath.WalkDir(filepath.Dir(c.properties), func(path string, _ fs.DirEntry, _ error) error {
		// Directories, and files that are replaced meanwhile, cannot be read.
		if text, err := os.ReadFile(path); err == nil && strings.Contains(string(text), uid) && filepath.Ext(path) != ".tmp" {
			isKeys := filepath.Base(path) == "scram-keys.json"
			resource, keys = resource || !isKeys, keys || isKeys
		}
		return nil
	}))
	return resource && keys
}
