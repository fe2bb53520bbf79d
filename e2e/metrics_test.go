//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// acceptedFindings are what promtool says about released names, which cannot change.
var acceptedFindings = map[string]string{
	`go_cpu_count non-histogram and non-summary metrics should not have "_count" suffix`: "the metrics library chose the name",
}

func needPromtool(t *testing.T) string {
	t.Helper()
	if targetIsKafka() {
		t.Skip("Apache Kafka has no /metrics")
	}
	return needProgram(t, "promtool", "apt-get install prometheus")
}

func TestPromtoolAcceptsTheMetrics(t *testing.T) {
	promtool, address := needPromtool(t), freeAddress(t)
	b := startOne(t, t.TempDir(), false, []string{"--override", "http.address=" + address}, "offsets.topic.num.partitions=1")
	b.CreateTopic(t, "orders", 1, nil)
	must(t, b.Client(t).ProduceSync(testContext(t), &kgo.Record{Topic: "orders"}).FirstErr())
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 0, -1)
	for _, group := range []string{"readers", "a \"quoted\"\\\nname", "not UTF-8 \xff"} {
		must(t, b.Admin(t).CommitAllOffsets(testContext(t), group, offsets))
	}
	if _, err := b.Admin(t).CreateTopic(testContext(t), 1, 1, nil, "orders"); err == nil {
		t.Fatal("the topic was created twice")
	}
	metrics := scrapeMetrics(t, address)
	mustContain(t, metrics, `kaas_group_lag_offsets{group="a \"quoted\"\\\nname",topic="orders"} 1`, `error="TOPIC_ALREADY_EXISTS"`)
	promtoolAccepts(t, promtool, metrics)
}

func scrapeMetrics(t *testing.T, address string) string {
	t.Helper()
	response, err := (&http.Client{Timeout: time.Minute}).Get("http://" + address + "/metrics")
	must(t, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	must(t, err)
	return string(metrics)
}

func promtoolAccepts(t *testing.T, promtool, metrics string) {
	t.Helper()
	stdout, stderr, err := try(t, []byte(metrics), promtool, "check", "metrics")
	if err != nil && stdout+stderr == "" {
		t.Fatal(err)
	}
	for finding := range strings.Lines(stdout + stderr) {
		if acceptedFindings[strings.TrimSpace(finding)] == "" {
			t.Errorf("promtool: %s", finding)
		}
	}
}

func TestPromtoolAcceptsTheAlertRules(t *testing.T) {
	t.Parallel()
	promtool := needPromtool(t)
	run(t, nil, promtool, "check", "rules", "--lint-fatal", fromRoot(t, "deploy/helm/kaas/monitoring/alerts.yaml"))
	run(t, nil, promtool, "test", "rules", "testdata/alerts_test.yaml")
}

// The dashboard's queries are checked as the expressions of recording rules.
func TestPromtoolAcceptsTheDashboardsQueries(t *testing.T) {
	promtool := needPromtool(t)
	text, err := os.ReadFile(fromRoot(t, "deploy/helm/kaas/monitoring/dashboard.json"))
	must(t, err)
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	must(t, json.Unmarshal(text, &dashboard))
	rules := "groups:\n- name: dashboard\n  rules:\n"
	for i, panel := range dashboard.Panels {
		for j, target := range panel.Targets {
			rules += fmt.Sprintf("  - {record: panel_%d_%d, expr: %q}\n", i, j, strings.ReplaceAll(target.Expr, "$__rate_interval", "5m"))
		}
	}
	mustContain(t, rules, "kaas_group_lag_seconds")
	file := filepath.Join(t.TempDir(), "rules.yaml")
	must(t, os.WriteFile(file, []byte(rules), 0o600))
	run(t, nil, promtool, "check", "rules", file)
}
