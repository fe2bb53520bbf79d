//go:build kubernetes

package brokers

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	corev1 "k8s.io/api/core/v1"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
)

// TestServiceMonitorSeesEverySeries takes the part of Prometheus, with the login that the chart
// gives it. No listener has passwords, as in a cluster that uses only certificates.
func TestServiceMonitorSeesEverySeries(t *testing.T) {
	env, err := shared.Get()
	must(t, err)
	c := harness.NewCluster(t, env, harness.ClusterOptions{Brokers: harness.Options{
		HTTP: true,
		Settings: []string{
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:ANONYMOUS",
			"offsets.topic.num.partitions=1",
		},
	}})
	b := c.Node(0)
	c.StartOperator(b.ConfigFile())
	c.Start(0)
	b.CreateTopic(t, "salaries", 1, nil)
	var offsets kadm.Offsets
	offsets.AddOffset("salaries", 0, 0, -1)
	must(t, b.Admin(t).CommitAllOffsets(t.Context(), "payroll", offsets))

	manifests, err := env.RenderChart(t.Context(), c.Namespace, "",
		"{authorization: {enabled: true}, serviceMonitor: {enabled: true}}")
	must(t, err)
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		if strings.Contains(document, "servicemonitor.yaml") && !strings.Contains(document, "kind: ServiceMonitor") {
			must(t, env.Apply(t.Context(), c.Namespace, document))
		}
	}
	type monitor struct {
		Spec struct {
			Endpoints []struct {
				BasicAuth struct{ Username, Password corev1.SecretKeySelector }
			}
		}
	}
	login := kubeenv.Objects[monitor](t, manifests, "ServiceMonitor")[0].Spec.Endpoints[0].BasicAuth
	read := func(from corev1.SecretKeySelector) string {
		var secret corev1.Secret
		eventually(t, "the Secret "+from.Name+" exists", func() bool {
			path := "/api/v1/namespaces/" + c.Namespace + "/secrets/" + from.Name
			return env.Do(t.Context(), http.MethodGet, path, nil, &secret) == nil
		})
		return string(secret.Data[from.Key])
	}
	user, password := read(login.Username), read(login.Password)

	eventually(t, "the login gets the series that a local caller gets", func() bool {
		local := seriesOf(b.Get("/metrics"))
		remote := seriesOf(scrapeRemotely(t, b, user, password))
		named := slices.ContainsFunc(remote, func(series string) bool {
			return strings.Contains(series, `"payroll"`) && strings.Contains(series, `"salaries"`)
		})
		return named && slices.Equal(local, remote)
	})
	if text := scrapeRemotely(t, b, user, "wrong"); strings.Contains(text, "salaries") {
		t.Error("a wrong password gets the topic's name")
	}
}

func scrapeRemotely(t *testing.T, b *harness.Broker, user, password string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.HTTPAddress+"/metrics", nil)
	must(t, err)
	request.Header.Set("X-Forwarded-For", "192.0.2.7")
	request.SetBasicAuth(user, password)
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	must(t, err)
	return string(body)
}

// seriesOf returns the names and labels of a scrape, sorted and without the values.
func seriesOf(metrics string) []string {
	var series []string
	for line := range strings.Lines(metrics) {
		if end := strings.LastIndexByte(line, ' '); end > 0 && line[0] != '#' {
			series = append(series, line[:end])
		}
	}
	slices.Sort(series)
	return series
}
