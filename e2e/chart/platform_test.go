//go:build kubernetes

package chart

import (
	"fmt"
	"strings"
	"testing"

	"kaas/e2e/process"
)

func TestKubernetesMustHaveThePodIndexLabel(t *testing.T) {
	template(t, "{}", "--kube-version", "1.28.0-eks-1")
	if _, err := helm(t, "{}", "template", "kaas", chart, "--kube-version", "1.27.16"); err == nil || !strings.Contains(err.Error(), "1.28") {
		t.Errorf("Kubernetes 1.27: %v", err)
	}
}

func TestOpenShiftAssignsTheIDs(t *testing.T) {
	const openShift, other = "security.openshift.io/v1", "example.test/v1"
	for _, c := range []struct {
		values, api string
		fixed, own  int // lines with ids, in both pods
	}{
		{"{}", other, 6, 0},
		{"{}", openShift, 0, 0},
		{"openShift: true", other, 0, 0},
		{"openShift: false", openShift, 6, 0},
		{"podSecurityContext: {runAsUser: 1000680000}", openShift, 0, 2},
	} {
		all := template(t, c.values, "--api-versions", c.api)
		fixed, own := strings.Count(all, ": 65532\n"), strings.Count(all, "runAsUser: 1000680000\n")
		if fixed != c.fixed || own != c.own || strings.Count(all, "runAsNonRoot: true\n") != 2 {
			t.Errorf("%+v: %d fixed ids and %d own ones", c, fixed, own)
		}
	}
}

func TestAdminArgoCDValues(t *testing.T) {
	for values, want := range map[string]string{
		"admin: {argocd: {enabled: true}}": "true kaas [Prune=false Delete=false] [IgnoreExtraneous]",
		"{argocd: {applicationName: a, syncOptions: x}, admin: {argocd: {enabled: true, applicationName: b, compareOptions: ''}}}": "true b [x] []",
		"{argocd: {enabled: true}, admin: {argocd: {enabled: false}}}":                                                             "false kaas [Prune=false Delete=false] [IgnoreExtraneous]",
	} {
		b := loadBroker(t, values, "192.0.2.1")
		if got := fmt.Sprintf("%t %s %v %v", b.AdminArgoCDEnabled, b.AdminArgoCDApplication, b.AdminArgoCDSyncOptions, b.AdminArgoCDCompareOptions); got != want {
			t.Errorf("%s: %s, want %s", values, got, want)
		}
	}
	if _, err := helm(t, "admin: {argocd: {enable: true}}", "template", "kaas", chart); err == nil || !strings.Contains(err.Error(), "'enable' not allowed") {
		t.Errorf("a misspelt value: %v", err)
	}
}

func TestAStoppedClusterRaisesNoAlert(t *testing.T) {
	rules := template(t, "{serviceMonitor: {enabled: true}, prometheusRule: {enabled: true}, broker: {replicas: 0}}", "--show-only", "templates/monitoring.yaml")
	if strings.Contains(rules, "KaasNoBrokers") || !strings.Contains(rules, "KaasNoOperator") {
		t.Errorf("the rules are\n%s", rules)
	}
}

func TestNotesSayWhoSeesTheConsole(t *testing.T) {
	for values, want := range map[string]string{
		"{}":                                   "Every pod that reaches port 8080",
		"authorization: {enabled: true}":       "Callers must log in",
		"config: {http.console.enable: false}": "",

		"listeners: [{name: a, port: 9092, authentication: plain}]": "Callers must log in",
	} {
		notes, err := helm(t, values, "install", "kaas", chart, "--dry-run=client")
		process.Must(t, err)
		if !strings.Contains(notes, want) || strings.Contains(notes, "port-forward kaas-0 8080") != (want != "") {
			t.Errorf("%s: %s", values, notes[strings.LastIndex(notes, "NOTES:"):])
		}
	}
}
