//go:build kubernetes

package strimzi

import (
	"strings"
	"testing"

	"kaas/internal/testkit/kubeenv"
)

func TestAPIServerAcceptsOutput(t *testing.T) {
	env, err := kubeenv.Start(kubeenv.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer env.Stop()
	result, err := Convert([]string{"testdata"}, nil, Options{Namespace: "default", ClusterLabel: true})
	if err != nil {
		t.Fatal(err, result.Findings)
	}
	// diff exits with 1 if the server changed or dropped a field.
	for _, arguments := range [][]string{{"apply", "--validate=strict", "-f", "-"}, {"diff", "-f", "-"}} {
		command := env.Command(t.Context(), arguments...)
		command.Stdin = strings.NewReader(result.Manifests)
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("kubectl %s: %v\n%s", arguments[0], err, out)
		}
	}
	out, err := env.Kubectl(t.Context(), "get", "kafkatopics.kaas.io/orders", "-o", "json")
	if err != nil || !strings.Contains(out, `"retention.ms": 9223372036854775807`) {
		t.Errorf("%v\n%s", err, out)
	}
}
