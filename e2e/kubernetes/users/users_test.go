//go:build kubernetes

package users

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

func TestPasswordsOfAUser(t *testing.T) {
	ns := newNamespace(t)
	c := newInstallation(t, "blue", ns)
	c.start()
	manifests := userManifest("blue", "alice", "") + "---\n" + userManifest("blue", "bob", "own")
	c.apply(ns, manifests)

	c.awaitReason(ns, "alice", "Reconciled")
	generated := c.password(ns, "alice")
	c.awaitLogin("alice", generated)

	c.awaitReason(ns, "bob", "SecretNotFound")
	c.setPassword(ns, "own", "first-of-bob")
	c.awaitReason(ns, "bob", "Reconciled")
	c.awaitLogin("bob", "first-of-bob")
	c.setPassword(ns, "own", "second-of-bob")
	c.awaitLogin("bob", "second-of-bob")
	c.refuses("bob", "first-of-bob")

	diff := c.Kubernetes.Command(t.Context(), "diff", "--namespace="+ns, "-f", "-")
	diff.Stdin = strings.NewReader(manifests)
	if output, err := diff.CombinedOutput(); err != nil {
		t.Errorf("kubectl diff: %v\n%s", err, output)
	}

	grantAndLimit(c, "alice", generated)
	checkNothingSecretIsVisible(c, generated, "first-of-bob", "second-of-bob")

	c.kubectl(ns, "patch", "secret", "alice", "-p", `{"stringData": {"password": "edited"}}`)
	c.awaitLogin("alice", "edited")
	line := c.kubectl(ns, "get", "secret", "alice", "-o", `go-template={{index .data "sasl.jaas.config" | base64decode}}`)
	if !strings.Contains(line, `username="alice" password="edited";`) {
		t.Errorf("after an edit of the password, the JAAS line is %s", line)
	}
	c.kubectl(ns, "patch", "secret", "alice", "-p", `{"stringData": {"password": "`+generated+`"}}`)
	c.awaitLogin("alice", generated)

	altered, err := c.admin().AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "bob", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "altered"}})
	must(t, errors.Join(err, altered.Error()))
	if !c.logsIn("bob", "altered") {
		t.Error("the answer to AlterUserScramCredentials came before the password was in force")
	}
	c.awaitReason(ns, "bob", "Reconciled")
	c.refuses("bob", "second-of-bob")
	c.setPassword(ns, "own", "third-of-bob")
	c.awaitLogin("bob", "third-of-bob")
	c.refuses("bob", "altered")

	c.kubectl(ns, "delete", "kafkausers", "alice", "bob")
	eventually(t, "the logins end", func() bool { return !c.logsIn("alice", generated) && !c.logsIn("bob", "third-of-bob") })
	c.apply(ns, userManifest("blue", "alice", ""))
	c.awaitReason(ns, "alice", "Reconciled") // after the garbage collector has deleted the old Secret
	c.awaitLogin("alice", c.password(ns, "alice"))
	c.refuses("alice", generated)
	if c.password(ns, "own") != "third-of-bob" {
		t.Error("the referenced Secret did not outlive its user")
	}
}

// grantAndLimit gives a user an ACL and a quota by Kafka requests, which rewrite its resource.
func grantAndLimit(c *installation, user, password string) {
	t, admin := c.t, c.admin()
	_, err := admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
	must(t, err)
	produce := func() error {
		return c.clientOf(user, password).ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
	}
	if err := produce(); !errors.Is(err, kerr.TopicAuthorizationFailed) && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		t.Errorf("producing without an ACL gave %v", err)
	}
	created, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:"+user).Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite))
	must(t, err)
	must(t, created[0].Err)
	must(t, produce())

	entity := kadm.ClientQuotaEntity{{Type: "user", Name: &user}}
	altered, err := admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 4096}}}})
	must(t, err)
	must(t, altered[0].Err)
	quotas, err := admin.DescribeClientQuotas(t.Context(), false, nil)
	if err != nil || len(quotas) != 1 || quotas[0].Values[0].Value != 4096 {
		t.Errorf("the quotas are %v, %v", quotas, err)
	}
	described, err := admin.DescribeUserSCRAMs(t.Context(), user)
	if err != nil || len(described[user].CredInfos) != 1 {
		t.Errorf("the credentials are %v, %v", described, err)
	}
}

func checkNothingSecretIsVisible(c *installation, passwords ...string) {
	t := c.t
	hidden := []string{"storedKey", "passwordCheck"}
	for _, password := range passwords {
		hidden = append(hidden, password, base64.StdEncoding.EncodeToString([]byte(password)))
	}
	var list struct {
		Items []struct{ Data map[string][]byte }
	}
	must(t, json.Unmarshal([]byte(c.kubectl(c.Namespace, "get", "secrets", "--field-selector=type=kaas.io/scram-keys", "-o", "json")), &list))
	if len(list.Items) == 0 {
		t.Fatal("there is no key Secret")
	}
	for _, secret := range list.Items {
		var keys struct {
			Users map[string]struct{ Salt, StoredKey, ServerKey string }
		}
		must(t, json.Unmarshal(secret.Data["keys.json"], &keys))
		for _, user := range keys.Users {
			hidden = append(hidden, user.Salt, user.StoredKey, user.ServerKey)
		}
	}
	visible := c.kubectl(c.Namespace, "get", "kafkausers,events", "-o", "yaml", "--show-managed-fields")
	visible += c.Operator.Said.String() + c.broker.Log()
	for _, text := range hidden {
		if strings.Contains(visible, text) {
			t.Errorf("%q is in the users, the Events or a log", text)
		}
	}
}

func TestTwoClustersAndAnotherNamespace(t *testing.T) {
	ns, team := newNamespace(t), newNamespace(t)
	blue, green := newInstallation(t, "blue", ns, team), newInstallation(t, "green", ns)
	blue.start()
	blue.setPassword(ns, "own", "of-the-cluster")
	blue.setPassword(team, "own", "of-the-team")
	blue.apply(team, userManifest("blue", "alice", "")+"---\n"+userManifest("blue", "bob", "own"))
	blue.apply(ns, userManifest("blue", "carol", "")+"---\n"+userManifest("green", "dave", ""))
	blue.awaitReason(team, "alice", "Reconciled")
	blue.awaitReason(ns, "carol", "Reconciled")
	carol := blue.password(ns, "carol")

	green.start()
	green.awaitReason(ns, "dave", "Reconciled")
	green.awaitLogin("dave", green.password(ns, "dave"))
	green.refuses("carol", carol)
	blue.refuses("dave", green.password(ns, "dave"))
	blue.awaitLogin("carol", carol)
	blue.awaitLogin("alice", blue.password(team, "alice"))
	blue.awaitLogin("bob", "of-the-team")
	blue.setPassword(team, "own", "rotated")
	blue.awaitLogin("bob", "rotated")

	blue.kubectl(team, "delete", "kafkauser", "alice")
	eventually(t, "the generated Secret is collected", func() bool { return blue.password(team, "alice") == "" })
}

func TestInitialUsersAreRefused(t *testing.T) {
	c := newInstallation(t, "blue", newNamespace(t))
	c.broker.Env = []string{"KAFKA_CLIENT_USERS=alice", "KAFKA_CLIENT_PASSWORDS=of-alice"}
	c.broker.Launch()
	code := c.broker.AwaitExit()
	if code == 0 || !strings.Contains(c.broker.Log(), "KAFKA_CLIENT_USERS is not supported in cluster mode") {
		t.Errorf("the broker ended with %d", code)
	}
}

// This test is the last, because the garbage collector takes a while to reconnect.
func TestLoginsWithoutAPIServer(t *testing.T) {
	testutil.Nightly(t, "a variant of TestAPIServerKilledUnderLoad")
	ns := newNamespace(t)
	c := newInstallation(t, "blue", ns)
	c.start()
	c.setPassword(ns, "own", "before")
	c.apply(ns, userManifest("blue", "bob", "own"))
	c.awaitLogin("bob", "before")
	eventually(t, "the broker has saved the user and its keys", func() bool { return c.saved("bob") })

	c.Kubernetes.KillAPIServer()
	c.broker.Kill()
	c.broker.Start()
	loggedIn := c.logsIn("bob", "before")
	must(t, c.Kubernetes.StartAPIServer())
	if !loggedIn {
		t.Error("bob cannot log in after a restart without the API server")
	}
	c.setPassword(ns, "own", "after")
	c.awaitLogin("bob", "after")
	c.refuses("bob", "before")
}
