package obs

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
)

const monitoring = "../deploy/helm/kaas/monitoring/"

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestDashboardAndAlertsNameMetricsThatExist(t *testing.T) {
	t.Parallel()
	labels := map[string]string{} // of each metric, between spaces
	for _, f := range Families {
		name := f.Name
		if f.Kind == KindHistogram {
			name += "_bucket"
		}
		labels[name] = " " + strings.Join(f.Labels, " ") + " job namespace "
	}
	var library strings.Builder
	NewRegistry().Write(&library)
	for _, name := range regexp.MustCompile(`(?m)^\w+`).FindAllString(library.String(), -1) {
		labels[name] = " job namespace "
	}
	if !json.Valid([]byte(readText(t, monitoring+"dashboard.json"))) {
		t.Error("dashboard.json is not JSON")
	}
	for _, file := range []string{"alerts.yaml", "dashboard.json"} {
		selectors := regexp.MustCompile(`\b((?:kaas|process|go)_\w+)(\{[^}]*\})?`).FindAllStringSubmatch(readText(t, monitoring+file), -1)
		if len(selectors) < 20 {
			t.Errorf("%s has only %d selectors", file, len(selectors))
		}
		for _, s := range selectors {
			known, ok := labels[s[1]]
			if !ok {
				t.Errorf("%s: there is no metric %s", file, s[1])
				continue
			}
			for _, matcher := range regexp.MustCompile(`(\w+)(?:=|!~|!=)`).FindAllStringSubmatch(s[2], -1) {
				if !strings.Contains(known, " "+matcher[1]+" ") {
					t.Errorf("%s: %s has no label %s", file, s[1], matcher[1])
				}
			}
			if file == "alerts.yaml" && !strings.HasPrefix(s[2], `{job!=""`) {
				t.Errorf("%s lacks the matcher that the chart narrows to its release", s[0])
			}
		}
	}
}

func TestEveryAlertIsDocumentedAndTested(t *testing.T) {
	t.Parallel()
	page, tests := readText(t, "../docs/alerts.md"), readText(t, "../e2e/testdata/alerts_test.yaml")
	alerts := regexp.MustCompile(`(?s)- alert: (\w+).*?severity: (\w+)`).FindAllStringSubmatch(readText(t, monitoring+"alerts.yaml"), -1)
	for _, alert := range alerts {
		if !strings.Contains(page, "\n**"+alert[1]+"** ("+alert[2]+"). ") {
			t.Errorf("docs/alerts.md has no paragraph on %s as %s", alert[1], alert[2])
		}
		if strings.Count(tests, "alertname: "+alert[1]+"\n") < 2 {
			t.Errorf("%s needs a test in which it fires and one in which it does not", alert[1])
		}
	}
	if documented := strings.Count(page, "\n**Kaas"); documented != len(alerts) {
		t.Errorf("%d alerts are documented, and %d exist", documented, len(alerts))
	}
}
