//go:build kubernetes

package chart

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"kaas/internal/testkit/kubeenv"
)

// checkRefusals requires that the chart in dir refuses each of the values with its message.
func checkRefusals(t *testing.T, dir string, messages map[string]string) {
	t.Helper()
	for values, want := range messages {
		_, err := helm(t, values, "template", "kaas", dir)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func checkLines(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\ngot  %q\nwant %q", what, got, want)
	}
}

// podOf returns the pod of the only StatefulSet, Deployment or Job.
func podOf(t *testing.T, manifests, kind string) corev1.PodTemplateSpec {
	t.Helper()
	type owner struct {
		Spec struct{ Template corev1.PodTemplateSpec }
	}
	owners := kubeenv.Objects[owner](t, manifests, kind)
	if len(owners) != 1 {
		t.Fatalf("the release has %d objects of the kind %s, want 1", len(owners), kind)
	}
	return owners[0].Spec.Template
}
