//go:build e2e && objectstorage

package e2e

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"kaas/internal/testkit/s3env"
)

// TestExamplesOfTheProductionGuide runs the page's commands, and then checks what the page claims
// of the broker that they set up.
func TestExamplesOfTheProductionGuide(t *testing.T) {
	t.Parallel()
	g := newGuideShell(t)
	server, err := s3env.Start(s3env.MinIO, t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	kafka, registry, web := freeAddress(t), freeAddress(t), freeAddress(t)
	host, _, err := net.SplitHostPort(kafka)
	must(t, err)
	bucket := server.URL("shop")
	g.servers = []string{kafka, registry, web}
	g.ours = strings.NewReplacer(
		"0.0.0.0:9093", kafka, "kaas.example.com:9093", kafka,
		"0.0.0.0:8081", registry, "kaas.example.com:8081", registry,
		"0.0.0.0:8080", web,
		"DNS:kaas.example.com", "IP:"+host,
		"s3://backups/shop", bucket,
	)
	g.env = append(g.env, s3env.Variables(server.Endpoint)...)
	g.brokerFlags = func(string) string {
		return " --override object.storage.interval.ms=200 --override group.initial.rebalance.delay.ms=0"
	}

	// The shell's trace has the record too, but never on a line of its own.
	const record = "\n{\"id\":7}\n"
	if out := g.runPage("docs/production.md"); !strings.Contains(out, record) {
		t.Errorf("the decoded record was not printed:\n%s", out)
	}

	const get = "curl --fail --silent --show-error --cacert ca.crt https://"
	for script, want := range map[string]string{
		"kaas topics create payments --command-config billing.properties":                     "TOPIC_AUTHORIZATION_FAILED",
		"kaas schemas register payments-value order.avsc --command-config billing.properties": "40301",
		"sed 's/password=\"/&x/' admin.properties > wrong.properties\n" +
			"kaas topics list --command-config wrong.properties": "SASL_AUTHENTICATION_FAILED",
		get + registry + "/subjects": "error: 401",
		get + web + "/console/":      "error: 401",
	} {
		if out, err := g.run(script); err == nil || !strings.Contains(out, want) {
			t.Errorf("want a failure with %q, got %v:\n%s", want, err, out)
		}
	}

	// The backup holds the record and its schema as soon as a cut has followed them.
	restore := "rm -rf copy\nkaas restore " + bucket + " --override log.dirs=copy\n" +
		"test -n \"$(find copy/orders-* -name '*.log' -size +0)\"\n" +
		"grep -rq Order copy/_schemas-0"
	eventually(t, readyTimeout, func() error {
		if out, err := g.run(restore); err != nil {
			return fmt.Errorf("%w:\n%s", err, out)
		}
		return nil
	})
}
