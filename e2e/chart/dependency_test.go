//go:build kubernetes

package chart

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"kaas/e2e/process"
	"kaas/internal/testkit/kubeenv"
)

// parentChart returns a chart that depends on kaas once for each argument, which has the further
// fields of that dependency.
func parentChart(t *testing.T, dependencies ...string) string {
	t.Helper()
	dir := t.TempDir()
	text := "apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies:\n"
	for _, fields := range dependencies {
		text += "  - {name: kaas, version: '*', " + fields + "}\n"
	}
	process.Must(t, os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte(text), 0o600))
	process.Must(t, os.CopyFS(filepath.Join(dir, "charts", "kaas"), os.DirFS(chart)))
	return dir
}

func TestParentSwitchesTheChart(t *testing.T) {
	const (
		condition = "condition: kaas.enabled"
		alias     = "alias: kafka, condition: kafka.enabled"
	)
	for _, c := range []struct {
		dependency, values string
		installed          bool
	}{
		{condition, "{}", true},
		{condition, "{kaas: {enabled: true}, global: {region: west}, other: 1}", true},
		{condition, "kaas: {enabled: false}", false},
		{alias, "kafka: {enabled: true}", true},
		{alias, "kafka: {enabled: false}", false},
		{condition + ", tags: [streams]", "tags: {streams: false}", false},
	} {
		text, err := helm(t, c.values, "template", "shop", parentChart(t, c.dependency), "--include-crds")
		process.Must(t, err)
		brokers := kubeenv.Objects[appsv1.StatefulSet](t, text, "StatefulSet")
		if c.installed && (len(brokers) != 1 || brokers[0].Name != "shop-kaas") {
			t.Errorf("%+v: the StatefulSets are %v", c, brokers)
		}
		if !c.installed && strings.TrimSpace(text) != "" {
			t.Errorf("%+v: the release has\n%s", c, text)
		}
	}
}

func TestRefusedValuesOfAParent(t *testing.T) {
	checkRefusals(t, parentChart(t, "alias: kafka"), map[string]string{
		"kafka: {enabled: false}": `needs "condition: kafka.enabled"`,
		"kafka: {enabled: 'no'}":  "/enabled",
		"kafka: {enable: true}":   "'enable' not allowed",
	})
}

func TestTwoCopiesSelectTheirOwnPods(t *testing.T) {
	const values = `
blue: {nameOverride: blue, clusterName: blue}
green: {nameOverride: green, clusterName: green}
`
	text, err := helm(t, values, "template", "shop", parentChart(t, "alias: blue", "alias: green"))
	process.Must(t, err)
	var got []string
	for _, brokers := range kubeenv.Objects[appsv1.StatefulSet](t, text, "StatefulSet") {
		got = append(got, brokers.Name+":")
		for _, service := range kubeenv.Objects[corev1.Service](t, text, "Service") {
			if labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(brokers.Spec.Template.Labels)) {
				got = append(got, service.Name)
			}
		}
	}
	checkLines(t, "the Services of the brokers", got,
		"shop-blue:", "shop-blue-headless", "shop-blue",
		"shop-green:", "shop-green-headless", "shop-green")
}

// checkDependency installs a parent chart, and switches kaas off and on again. The claim must stay.
func checkDependency(t *testing.T, env *kubeenv.Env) {
	namespace, err := env.Namespace(t.Context())
	process.Must(t, err)
	parent := parentChart(t, "condition: kaas.enabled")
	for _, step := range []struct{ enabled, want string }{
		{"true", "shop-kaas shop-kaas-data"},
		{"false", "shop-kaas-data"},
		{"true", "shop-kaas shop-kaas-data"},
	} {
		_, err := helm(t, "kaas: {enabled: "+step.enabled+"}", "upgrade", "--install", "shop", parent,
			"--namespace", namespace, "--kubeconfig", env.Kubeconfig)
		process.Must(t, err)
		got, err := env.Kubectl(t.Context(), "get", "statefulsets,pvc", "--namespace", namespace,
			"--output", "jsonpath={.items[*].metadata.name}{.items[*].metadata.deletionTimestamp}")
		process.Must(t, err)
		if got != step.want {
			t.Errorf("with enabled: %s the release has %q, want %q", step.enabled, got, step.want)
		}
	}
}
