package server

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// putACL gives a principal one ACL, and returns its resource's condition Ready once that is in force.
func putACL(t *testing.T, s *Server, user, permission string) (ready *meta.Condition) {
	t.Helper()
	name := meta.UserResourceName(user)
	patch := `{"spec":{"authorization":{"acls":[{"resource":{"type":"topic","name":"salaries"},"operation":"All","type":"` + permission + `"}]}}}`
	_, err := s.resources.Create(t.Context(), &meta.KafkaUser{
		APIVersion: meta.APIVersion, Kind: meta.KindUser,
		Metadata: meta.ObjectMeta{Name: name}, Spec: meta.KafkaUserSpec{UserName: user},
	})
	if !errors.Is(err, meta.ErrAlreadyExists) {
		testutil.Must(t, err)
	}
	stored, err := s.resources.Patch(t.Context(), meta.KindUser, name, []byte(patch))
	testutil.Must(t, err)
	testutil.Must(t, s.users.Await(t.Context(), stored.(*meta.KafkaUser)))
	testutil.Await(t, "the status of "+user, func() bool {
		object, err := s.resources.Get(t.Context(), meta.KindUser, name)
		testutil.Must(t, err)
		status := object.(*meta.KafkaUser).Status
		ready = meta.FindCondition(status.Conditions, meta.ConditionReady)
		return status.ObservedGeneration == stored.Meta().Generation
	})
	return ready
}

// startWithEveryLogin starts a broker without an authorizer. The user ann has the password pw.
func startWithEveryLogin(t *testing.T, jwks string, more ...string) (*Server, *tls.Config) {
	dir := t.TempDir()
	testutil.Must(t, os.Mkdir(filepath.Join(dir, "resources"), 0o700))
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "resources", "ann.yaml"), []byte(`
apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata: {name: ann}
spec:
  authentication: {type: scram-sha-512, password: {name: pw}}
---
{apiVersion: v1, kind: Secret, metadata: {name: pw}, stringData: {password: pw}}
`), 0o600))
	cfg, client := tlsTestConfig(t, append([]string{
		"log.dirs=" + dir, "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.2:0,SSL://127.0.0.3:0",
		"ssl.client.auth=required", "connection.failed.authentication.delay.ms=0", listedRoot,
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file:" + jwks,
		"sasl.oauthbearer.expected.issuer=idp", "sasl.oauthbearer.expected.audience=kaas",
	}, more...)...)
	return mustStart(t, cfg), client
}

func TestDenyWithoutAnAuthorizerEndsEveryLogin(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	jwks, token := tokenIssuer(t)
	s, certificate := startWithEveryLogin(t, jwks)
	logins := []struct {
		user, listener string
		option         kgo.Opt
	}{
		{"ann", "SASL_PLAINTEXT", kgo.SASL(scram.Auth{User: "ann", Pass: "pw"}.AsSha512Mechanism())},
		{"ann", "SASL_PLAINTEXT", kgo.SASL(scram.Auth{User: "ann", Pass: "pw"}.AsSha256Mechanism())},
		{"ann", "SASL_PLAINTEXT", kgo.SASL(plain.Auth{User: "ann", Pass: "pw"}.AsMechanism())},
		{"root", "SASL_PLAINTEXT", kgo.SASL(plain.Auth{User: "root", Pass: "listed"}.AsMechanism())},
		{"job", "SASL_PLAINTEXT", kgo.SASL(token("kaas"))},
		{"CN=localhost", "SSL", kgo.DialTLSConfig(certificate)},
		{"ANONYMOUS", "PLAINTEXT", kgo.ClientID("anonymous")},
	}
	for _, denied := range []string{"ann", "root", "job", "CN=localhost", "ANONYMOUS", "*"} {
		var open []*kgo.Client
		connect := func(i int) (*kgo.Client, error) {
			client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr(logins[i].listener).String()), logins[i].option, kgo.RequestRetries(0))
			testutil.Must(t, err)
			t.Cleanup(client.Close)
			return client, client.Ping(t.Context())
		}
		if ready := putACL(t, s, denied, "allow"); ready.Status != "True" {
			t.Errorf("with an allow ACL: %+v", ready)
		}
		for i := range logins {
			client, err := connect(i)
			testutil.Must(t, err)
			open = append(open, client)
		}
		ready := putACL(t, s, denied, "deny")
		if ready.Status != "False" || ready.Reason != "NoAuthorizer" || !strings.Contains(ready.Message, "set authorizer.class.name=org.") {
			t.Errorf("with a deny ACL: %+v", ready)
		}
		for i, login := range logins {
			refused := denied == login.user || denied == "*"
			expected := func(err error) bool {
				switch {
				case !refused:
					return err == nil
				case login.listener == "SASL_PLAINTEXT":
					return errors.Is(err, kerr.SaslAuthenticationFailed)
				}
				return isClosedByPeer(err)
			}
			if _, err := connect(i); !expected(err) {
				t.Errorf("%s is denied, and login %d gets %v", denied, i, err)
			}
			// The client notices the close, or it has connected again.
			if err := open[i].Ping(t.Context()); !expected(err) && (!refused || !isClosedByPeer(err)) {
				t.Errorf("%s is denied, and the open connection %d gets %v", denied, i, err)
			}
		}
		putACL(t, s, denied, "allow")
	}
}

func TestDenyWithoutAnAuthorizerClosesAnIdleConnection(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir())
	conn, err := net.Dial("tcp", c.Addr("PLAINTEXT").String())
	testutil.Must(t, err)
	defer conn.Close()
	putACL(t, c.Server, "ANONYMOUS", "deny")
	testutil.Must(t, conn.SetReadDeadline(time.Now().Add(patience)))
	if _, err := io.ReadAll(conn); err != nil && !isClosedByPeer(err) {
		t.Errorf("the connection is not closed: %v", err)
	}
}
