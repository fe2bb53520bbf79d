//go:build compat

package compat

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/internal/testkit/testutil"
)

func denialFrom(host, topic string) *kadm.ACLBuilder {
	return kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).
		Operations(kadm.OpAll).Deny("User:billing").DenyHosts(host)
}

// TestReleasedACLHostsApply begins with the last release that stored any text as a host.
func TestReleasedACLHostsApply(t *testing.T) {
	testutil.Nightly(t, "builds an older release")
	const malformed = "127.0.0.0/33"
	binary := program(t, "KAAS_BIN")
	released := build(t, fourthRelease)
	dir := dirWithManifests(t)
	b := startBroker(t, released, dir)
	b.writeUsers()
	b.createTopic("ordinary", nil)
	for host, topic := range map[string]string{malformed: "orders", "localhost": "orders", "127.0.0.0/8": "ordinary"} {
		testutil.Must(t, value(b.admin.CreateACLs(b.ctx, denialFrom(host, topic)))(t)[0].Err)
	}
	team := filepath.Join(dir, "data/resources/team.yaml")
	restart := func(meanwhile ...func()) {
		b.stop(syscall.SIGTERM)
		for _, step := range meanwhile {
			step()
		}
		b = startBroker(t, binary, dir)
	}
	expect := func(topic string, want error) {
		t.Helper()
		login := scram.Auth{User: "billing", Pass: testPassword}.AsSha512Mechanism()
		user := kadm.NewClient(b.client(kgo.SeedBrokers(b.SASLAddress), kgo.SASL(login)))
		defer user.Close()
		if _, err := user.ListEndOffsets(b.ctx, topic); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", topic, err, want)
		}
	}
	edit := func(old, replacement string) func() {
		return func() {
			text := strings.Replace(string(value(os.ReadFile(team))(t)), old, replacement, 1)
			testutil.Must(t, os.WriteFile(team, []byte(text), 0o644))
		}
	}
	restore := func() {
		run(t, dir, released, "backup", "backup", "--override", "log.dirs=data")
		testutil.Must(t, os.RemoveAll(filepath.Join(dir, "data")))
		run(t, dir, binary, "restore", "backup", "--override", "log.dirs=data")
	}
	awaitStatus := func(text string) {
		testutil.Await(t, "the status has "+text, func() bool {
			return strings.Contains(string(value(os.ReadFile(team))(t)), text)
		})
	}
	awaitStatus("observedGeneration: 6") // the manifest, two changes in writeUsers and three denials
	for _, meanwhile := range []func(){restore, edit("10485760", "20971520")} {
		restart(meanwhile)
		awaitStatus("InvalidACLHost")
		b.writeUsers() // the user can still be changed
		expect("orders", nil)
		expect("ordinary", kerr.TopicAuthorizationFailed)
		testutil.Await(t, "both hosts get a warning", func() bool {
			_, warning, _ := strings.Cut(b.Log(), "an ACL matches no client")
			return strings.Contains(warning, malformed) && strings.Contains(warning, "localhost")
		})
	}

	if got := value(b.admin.DeleteACLs(b.ctx, denialFrom(malformed, "orders")))(t)[0]; len(got.Deleted) != 1 {
		t.Errorf("deleting the malformed ACL: %+v", got)
	}
	if got := value(b.admin.CreateACLs(b.ctx, denialFrom(malformed, "orders")))(t)[0]; !errors.Is(got.Err, kerr.InvalidRequest) {
		t.Errorf("creating it again: %+v", got)
	}

	// In a new manifest it denies every host, and a restart does not make it a stored one.
	manifest := filepath.Join(dir, "data/resources/everyone.yaml")
	testutil.Must(t, os.WriteFile(manifest, []byte(`apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata: {name: everyone}
spec:
  userName: "*"
  authorization:
    acls: [{resource: {type: topic, name: orders}, operation: All, type: deny, host: `+malformed+"}]\n"), 0o644))
	testutil.Await(t, "the manifest is refused", func() bool {
		return strings.Contains(string(value(os.ReadFile(manifest))(t)), "InvalidSpec")
	})
	restart()
	expect("orders", kerr.TopicAuthorizationFailed)

	restart(edit("127.0.0.0/8", "127.0.0.0/88"))
	awaitStatus("InvalidSpec")
}
