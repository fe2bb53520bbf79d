package kubeenv

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// Release has the service accounts of one installation of the Helm chart.
type Release struct{ Broker, Operator Account }

var (
	kindLine    = regexp.MustCompile(`(?m)^kind: (\w+)$`)
	accountLine = regexp.MustCompile(`(?m)^ +serviceAccountName: "?([\w.-]+)"?$`)
)

// InstallRBAC renders the Helm chart and applies its service accounts, roles and bindings, so that
// local processes can run with exactly the permissions of the chart's pods. clusterName is the
// chart's value of that name. It needs helm in [Env.Bin] or on the PATH.
func (e *Env) InstallRBAC(ctx context.Context, namespace, clusterName string) (release Release, err error) {
	rendered, err := e.RenderChart(ctx, namespace, clusterName, "{}")
	if err != nil {
		return release, err
	}
	var rbac []string
	accounts := map[string]string{}
	for document := range strings.SplitSeq(rendered, "\n---\n") {
		switch kind := firstGroup(kindLine, document); kind {
		case "ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding":
			rbac = append(rbac, document)
		case "StatefulSet", "Deployment":
			accounts[kind] = firstGroup(accountLine, document)
		}
	}
	if accounts["StatefulSet"] == "" || accounts["Deployment"] == "" {
		return release, fmt.Errorf("the chart must have a StatefulSet and a Deployment with a serviceAccountName; found %q", accounts)
	}
	if err := e.Apply(ctx, namespace, strings.Join(rbac, "\n---\n")); err != nil {
		return release, err
	}
	if release.Broker, err = e.issueToken(ctx, namespace, accounts["StatefulSet"]); err != nil {
		return release, err
	}
	release.Operator, err = e.issueToken(ctx, namespace, accounts["Deployment"])
	return release, err
}

// RenderChart returns the manifests of the Helm chart with further values, given as YAML.
func (e *Env) RenderChart(ctx context.Context, namespace, clusterName, values string) (string, error) {
	root, err := ModuleRoot()
	if err != nil {
		return "", err
	}
	helm, err := exec.LookPath(filepath.Join(e.Bin, "helm"))
	if err != nil {
		helm = "helm"
	}
	var stderr strings.Builder
	command := exec.CommandContext(ctx, helm, "template", cmp.Or(clusterName, "kaas"), filepath.Join(root, "deploy", "helm", "kaas"),
		"--namespace", namespace, "--set-string", "clusterName="+clusterName, "--values", "-")
	command.Stdin = strings.NewReader(values)
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("helm template: %w\n%s", err, stderr.String())
	}
	return string(out), nil
}

// Objects decodes those of the rendered manifests that have a kind.
func Objects[T any](t testing.TB, manifests, kind string) []T {
	t.Helper()
	var objects []T
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		if firstGroup(kindLine, document) != kind {
			continue
		}
		var object T
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			t.Fatalf("%v in\n%s", err, document)
		}
		objects = append(objects, object)
	}
	return objects
}

func firstGroup(pattern *regexp.Regexp, text string) string {
	if match := pattern.FindStringSubmatch(text); match != nil {
		return match[1]
	}
	return ""
}
