//go:build kubernetes

package kubernetes

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"kaas/internal/testkit/harness"
)

// TestServiceAccountLogsIn gives the broker what a pod has, the cluster's CA and a token without
// any role, and logs in with tokens that the API server has signed.
func TestServiceAccountLogsIn(t *testing.T) {
	t.Parallel()
	env := sharedControlPlane(t).Env
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	namespace, err := env.Namespace(ctx)
	must(t, err)
	own, err := env.ServiceAccount(ctx, namespace, "broker")
	must(t, err)
	billing, err := env.ServiceAccount(ctx, namespace, "billing")
	must(t, err)
	ca, err := env.Kubectl(ctx, "config", "view", "-o", "jsonpath={.clusters[0].cluster.certificate-authority}")
	must(t, err)
	if ca = strings.TrimSpace(ca); !filepath.IsAbs(ca) {
		ca = filepath.Join(filepath.Dir(env.Kubeconfig), ca)
	}
	var discovery struct{ Issuer string }
	must(t, env.Do(ctx, http.MethodGet, "/.well-known/openid-configuration", nil, &discovery))

	tokenFile := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(tokenFile, []byte(own.Token), 0o600))
	b := harness.NewBroker(t, harness.Options{Settings: []string{
		"listeners=SASL_PLAINTEXT://{address}",
		"sasl.enabled.mechanisms=OAUTHBEARER",
		"sasl.oauthbearer.jwks.endpoint.url=" + env.URL + "/openid/v1/jwks",
		"sasl.oauthbearer.jwks.endpoint.ca.location=" + ca,
		"sasl.oauthbearer.jwks.endpoint.token.location=" + tokenFile,
		"sasl.oauthbearer.expected.issuer=" + discovery.Issuer, "sasl.oauthbearer.expected.audience=kaas",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:" + billing.User,
	}})
	b.Launch()

	tokenFor := func(account string) string {
		token, err := env.Kubectl(ctx, "-n", namespace, "create", "token", account, "--audience", "kaas")
		must(t, err)
		return strings.TrimSpace(token)
	}
	listACLs := func(token string) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Address), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()), kgo.RequestRetries(0))
		must(t, err)
		defer client.Close()
		described, err := kadm.NewClient(client).DescribeACLs(ctx, kadm.NewACLs().AnyResource().Allow().AllowHosts().Operations().ResourcePatternType(kadm.ACLPatternAny))
		if err != nil {
			return err
		}
		return described[0].Err
	}
	token := tokenFor("billing")
	eventually(t, "the super user's token logs in", func() bool { return listACLs(token) == nil })
	if err := listACLs(tokenFor("broker")); !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		t.Errorf("another account: got %v, want CLUSTER_AUTHORIZATION_FAILED", err)
	}
	if err := listACLs(billing.Token); err == nil || errors.Is(err, kerr.ClusterAuthorizationFailed) {
		t.Errorf("a token for the API server's audience logged in: %v", err)
	}
}
